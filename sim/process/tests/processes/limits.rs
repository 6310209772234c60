//! What the simulation does not cover is named.

use std::io::{Read, Write};
use std::net::TcpListener;

use tribunal_process::CallLog;

use crate::run::{Run, SECOND};

fn refusal_of(script: &str) -> String {
    Run::start(1, script).advance(SECOND).unwrap_err().to_string()
}

#[test]
fn refused_call_is_named() {
    let refusal = refusal_of("$PROGRAM ptrace");
    assert!(refusal.contains("makes the system call `ptrace`"), "{refusal}");
}

#[test]
fn outside_server_is_noted() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let server = std::thread::spawn(move || {
        let mut stream = listener.accept().unwrap().0;
        stream.read_exact(&mut [0; 4]).unwrap();
        stream.write_all(b"pong").unwrap();
    });
    let run = Run::finished(1, &format!("$PROGRAM ask 127.0.0.1 {} ping", address.port()));
    assert_eq!(run.output, "4 pong\n");
    assert!(run.processes.notes().iter().any(|note| note.contains(&format!("the server at {address}"))));
    server.join().unwrap();
}

#[test]
fn leak_is_named_with_its_call() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let [first, second] = ["one", "two"].map(|content| {
        std::fs::write(&file, content).unwrap();
        let log = Run::finished(1, &format!("cat '{}'", file.path().display())).processes.take_log();
        CallLog::from_text(&log.to_text()).unwrap()
    });
    let difference = first.first_difference(&second).unwrap();
    assert!(difference.contains(&format!("`read` on {}", file.path().display())), "{difference}");
    assert!(difference.contains("(cat)") && difference.ends_with("has other data"), "{difference}");
}
