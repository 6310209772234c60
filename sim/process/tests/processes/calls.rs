//! Emulated calls return what Linux returns. Each test runs a function of `calls.c` in both places.

use crate::run::on_both;

macro_rules! as_on_linux {
    ($($name:ident: $wanted:literal,)*) => {$(
        #[test]
        fn $name() {
            assert_eq!(on_both(concat!("cd $TMPDIR; $CALLS ", stringify!($name))), concat!($wanted, ", "));
        }
    )*};
}

as_on_linux! {
    shared_port: "1, Address already in use, Operation now in progress, 1",
    write_after_close: "1, 1, Broken pipe",
    close_with_unread_bytes: "Connection reset by peer",
    whole_file: "1000000",
    refused_datagram: "1, Connection refused",
    unix_messages: "0, 1, 1, 2",
    passed_file: "2",
    orphan: "1, 15",
    robust_mutex: "1",
    file_times: "100, 200, 1",
    pipes: "8192, 8192, Invalid argument, Bad file descriptor",
}

#[test]
fn link_to_standard_output_can_be_written() {
    assert_eq!(on_both("cd $TMPDIR; ln -s /dev/stdout log; echo a > log"), "a\n");
}
