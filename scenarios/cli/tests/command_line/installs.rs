//! The installation of drivers and of Kafka, with shell scripts in place of the toolchains.

use std::fs;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use crate::real_brokers::{ONE, expect};
use crate::support::{TRIBUNAL, own_broker, scratch};

/// A driver that supports nothing, so that a run is refused as soon as the driver has started.
const DRIVER: &str = r#"echo '{"protocol":1,"library":"shell","supports":[]}'"#;

/// A project whose `bin` has these programs.
fn project(test: &str, programs: &[(&str, &str)]) -> PathBuf {
    let folder = scratch(test);
    ["bin", "tmp"].iter().for_each(|name| fs::create_dir(folder.join(name)).unwrap());
    fs::write(folder.join("s.toml"), own_broker(format!("{ONE}transactional_id='t'"))).unwrap();
    for (name, script) in programs {
        let path = folder.join("bin").join(name);
        fs::write(&path, format!("#!/bin/sh\nPROJECT='{}'\n{script}\n", folder.display())).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    folder
}

fn command(folder: &Path, line: &str) -> Command {
    let mut command = Command::new(TRIBUNAL);
    command.args(line.split(' ')).current_dir(folder).env_remove("JAVA_HOME");
    command.env("PATH", format!("{}/bin:/usr/bin:/bin", folder.display()));
    command.env("TRIBUNAL_CACHE", folder.join("cache")).env("TMPDIR", folder.join("tmp"));
    command
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect()
}

#[test]
fn the_projects_python_installs_and_runs_a_driver_and_repairs_its_cache() {
    let shim = r#"[ -e s.toml ] && exec "$PROJECT/bin/chosen" "$@""#;
    let chosen = format!(
        r#"case $* in -c*) echo 3.12; echo "$0";; *--constraint*) printf x >>"$PROJECT/installs";; -m*) ;; *) {DRIVER};; esac"#
    );
    let folder = project("install-python", &[("python3", shim), ("chosen", &chosen)]);
    let installs = || {
        expect(&command(&folder, "run s.toml --client librdkafka").output().unwrap(), 96, &["does not support"]);
        fs::read_to_string(folder.join("installs")).unwrap().len()
    };
    assert_eq!([installs(), installs()], [1, 1]);
    fs::write(entries(&folder.join("cache"))[0].join("protocol.py"), "").unwrap();
    assert_eq!([installs(), installs()], [2, 2]);
}

#[test]
fn an_old_release_gets_a_python_for_which_it_has_a_wheel() {
    let newest = r#"case $* in
        -c*) echo 3.15.1; echo "$0";;
        *--python-version=3.1[12]*|*--version) ;;
        *--only-binary*) echo 'ERROR: No matching distribution found'; exit 1;;
        *) echo 'Failed building wheel'; exit 1;;
    esac"#;
    let older = format!(r#"case $* in -c*) echo 3.12.1; echo "$PROJECT/bin/older";; -m*) ;; *) {DRIVER};; esac"#);
    let run = |name: &str, script: &str| {
        let folder = project("install-older", &[("python3", newest), ("older", &older), (name, script)]);
        // The machine's own Pythons must not be found.
        let mut command = command(&folder, "run s.toml --client librdkafka:2.3.0");
        command.env("PATH", folder.join("bin"));
        // The second run finds the library in the cache.
        [command.output().unwrap(), command.output().unwrap()]
    };
    for (name, script) in [
        ("python3.12", r#"exec older "$@""#),
        ("python3.12", r#"[ "$PYENV_VERSION" = 3.12 ] && exec older "$@""#),
        ("uv", r#"shift 5; exec older "$@""#),
    ] {
        run(name, script).iter().for_each(|output| expect(output, 96, &["does not support"]));
    }
    run("uv", "exit 1").iter().for_each(|output| expect(output, 1, &["needs Python 3.12 or 3.11"]));
}

#[test]
fn a_toolchain_that_fails_is_quoted() {
    let folder = project("install-old", &[("python3", "echo 3.9.6; exit 1")]);
    let output = command(&folder, "run s.toml --client librdkafka").output().unwrap();
    expect(&output, 1, &["needs Python 3.10 or later", "| 3.9.6"]);
}

#[test]
fn a_download_with_a_wrong_checksum_stays_out_of_the_cache() {
    let maven = "case $* in *--strict-checksums*) echo '[ERROR] Checksum validation failed'; exit 1;; esac";
    let folder = project("install-checksum", &[("java", ""), ("mvn", maven)]);
    for line in ["run s.toml --client java", "serve --world kafka:4.1.1"] {
        expect(&command(&folder, line).output().unwrap(), 1, &["Checksum validation failed"]);
        assert_eq!(entries(&folder.join("cache")), [] as [PathBuf; 0]);
    }
}

#[test]
fn a_stopped_install_leaves_no_process_and_no_file() {
    // The installer's child holds a pipe open for as long as it lives.
    let installer = r#"touch "$TMPDIR/download"; sleep 600 >"$PROJECT/alive""#;
    let programs = [("java", ""), ("mvn", installer), ("node", ""), ("npm", installer)];
    for (line, signal) in [
        ("run s.toml --client kafkajs", Signal::KILL),
        ("hunt --client kafkajs", Signal::TERM),
        ("hunt s.toml --world kafka:4.1.1", Signal::TERM),
    ] {
        let folder = project("install-stopped", &programs);
        assert!(Command::new("mkfifo").arg(folder.join("alive")).status().unwrap().success());
        let mut tribunal = command(&folder, line).stderr(Stdio::null()).spawn().unwrap();
        let mut alive = fs::File::open(folder.join("alive")).unwrap();
        kill_process(Pid::from_child(&tribunal), signal).unwrap();
        alive.read_to_end(&mut Vec::new()).unwrap();
        assert!(!tribunal.wait().unwrap().success());
        let left = || [entries(&folder.join("cache")), entries(&folder.join("tmp"))].concat();
        (0..600).take_while(|_| !left().is_empty()).for_each(|_| std::thread::sleep(Duration::from_millis(100)));
        assert_eq!(left(), [] as [PathBuf; 0], "{line}");
    }
}
