//! Small files that ask for much memory or work.

use std::fs;
use std::process::Command;

use tribunal::language::Scenario;

use crate::support::{TRIBUNAL, err, out, scratch};

const LOAD: &str = "name='s'\n[[topic]]\nname='t'\n[[workload]]\nkind='producer'\ntopic='t'\n";

#[test]
#[cfg(target_os = "linux")]
fn lack_of_memory_is_no_abort() {
    let folder = scratch("limits-memory");
    let registry = "[[topic]]\nname='_schemas'\ncleanup='compact'\n[[workload]]\nkind='registry'\nrate='1000000000/s'";
    // It takes no room on the disk, and is read before any run can check its memory.
    fs::File::create(folder.join("big.csv")).unwrap().set_len(1_000_000_000).unwrap();
    for (keys, limit, world, code, said) in [
        (registry, "true", "sim", 96, "registry requests are too many"),
        ("for='1h'", "export TRIBUNAL_MEMORY_LIMIT=1MiB", "turmoil", 120, "memory limit of 1 MiB"),
        ("file='big.csv'", "ulimit -v 700000", "sim", 120, "out of memory"),
        ("file='big.csv'", "export TRIBUNAL_MEMORY_LIMIT=1MiB", "sim", 120, "out of memory"),
    ] {
        fs::write(folder.join("s.toml"), format!("{LOAD}{keys}")).unwrap();
        let line = format!("{limit}; exec \"$0\" run s.toml --seed 0 --no-report --world {world}");
        let output = Command::new("sh").args(["-c", &line, TRIBUNAL]).current_dir(&folder).output().unwrap();
        let log = out(&output) + &err(&output);
        assert!(output.status.code() == Some(code) && log.contains(said), "{line}: {log:.2000}");
    }
    fs::remove_dir_all(folder).unwrap();
}

#[test]
fn many_tables_share_one_reading_of_a_file() {
    let folder = scratch("limits-settings");
    let unknown = String::from_iter((0..5_000).map(|n| format!("k{n}=1\n")));
    fs::write(folder.join("f"), unknown + "retention.ms=5000").unwrap();
    let topics = (0..200).map(|n| format!("[[topic]]\nname='t{n}'\nsettings_file='{}f'\n", "./".repeat(n)));
    fs::write(folder.join("s.toml"), LOAD.to_owned() + &String::from_iter(topics)).unwrap();
    let scenario = Scenario::load(&folder.join("s.toml")).unwrap();
    assert!(scenario.topics[1..].iter().all(|topic| topic.retention_ms == Some(5_000)));
    // Another reading would list the entries again, under its own spelling of the path.
    assert_eq!(scenario.to_toml().matches("4600 other entries").count(), 1);

    fs::write(folder.join("f"), format!("retention.ms={}5", "0".repeat(2_000))).unwrap();
    assert!(Scenario::load(&folder.join("s.toml")).unwrap_err().to_string().contains("a value may have 1 KiB"));
}
