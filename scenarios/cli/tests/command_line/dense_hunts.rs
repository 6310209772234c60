//! Dense trials and held calls, in a service whose two workers can lose an update. The programs are this executable.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::io::{self, Write, read_to_string};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::sync::Mutex;
use std::thread::{sleep, spawn};
use std::time::Duration;
use std::{env, fs};

use crate::program_hunts::record;
use crate::service_shapes::{PROGRAM, check};
use crate::support::{own_broker, scratch};

fn call(method: &str, body: &str) -> io::Result<String> {
    let mut stream = TcpStream::connect("store:7000")?;
    stream.write_all(format!("{method} /list HTTP/1.1\r\n{body}").as_bytes())?;
    stream.shutdown(Shutdown::Write)?;
    read_to_string(stream)
}

fn store() {
    static LIST: Mutex<String> = Mutex::new(String::new());
    for mut stream in TcpListener::bind("0.0.0.0:7000").unwrap().incoming().flatten() {
        spawn(move || {
            let (request, mut list) = (read_to_string(&stream)?, LIST.lock().unwrap());
            if let Some(new) = request.strip_prefix("PUT /list HTTP/1.1\r\n") {
                *list = new.to_owned();
            }
            stream.write_all(list.as_bytes())
        });
    }
}

/// Adds every second input to the list. The two workers take turns, unless a call is late.
fn work(number: u64) -> io::Result<()> {
    let [inbox, outbox] = ["inbox", "outbox"].map(|name| env::temp_dir().join(name));
    fs::create_dir_all(&inbox)?;
    let mut id = number + 1;
    loop {
        let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
        sleep(Duration::from_millis(500 - (now + 250 * number) % 500));
        if inbox.join(id.to_string()).exists() {
            let added = call("GET", "").and_then(|list| call("PUT", &format!("{list}{id}\n")));
            if added.is_ok() {
                fs::File::create(outbox.join(id.to_string()))?;
                id += 2;
            }
        }
    }
}

fn write_service(folder: &Path, fault: &str) {
    let part = |name| format!(r#"["sh", "-c", 'PART={name} exec "$PROGRAM" --ignored a_held_call_waits --nocapture']"#);
    let [store, worker, query] = ["store", "worker", "query"].map(part);
    let scenario = format!(
        r#"name = "list"
        cluster = {{ brokers = 1 }}
        topic = [{{ name = "orders" }}]
        delivery = [{{ from_command = ["touch", "${{TMPDIR}}/inbox/${{TRIBUNAL_ID}}"], inputs = 4, to_command = {query} }}]
        fault = [{fault}]
        app = [
            {{ name = "store", command = {store}, ready = {query}, skip_faults = ["no-reply"] }},
            {{ name = "relay", env = {{ ROLE = "" }}, command = ["sh", "-c", '{PROGRAM}'], ready = ["test", "-d", "${{TMPDIR}}/outbox"] }},
            {{ name = "worker", command = {worker}, instances = 2, ready = ["test", "-d", "${{TMPDIR}}/inbox"] }},
        ]"#
    );
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_held_call_waits_until_another_task_has_written() {
    match env::var("PART").as_deref() {
        Ok("store") => return store(),
        Ok("query") => return println!("\n{}", call("GET", "").unwrap()),
        Ok("worker") => return work(env::var("TRIBUNAL_INSTANCE").unwrap().parse().unwrap()).unwrap(),
        _ => {}
    }
    let folder = scratch("dense-hold");
    let serve = ["serve", "--deterministic", "--no-report", "--scenario=s.toml"];
    for (event, lost) in [("hold", "1 missing of 4"), ("delay", "2 missing of 4")] {
        write_service(
            &folder,
            &format!(
                "{{ episode = 0, place = {{ of = 'app:worker', text = 'PUT /list', event = '{event}' }}, for = '5s' }}"
            ),
        );
        check(&folder, "", &serve, 100, &[lost]);
    }
}

#[test]
#[ignore = "search; `.ci/nightly long_searches` runs it"]
fn the_first_dense_trial_finds_a_race_and_is_shrunk_to_one_fault() {
    let folder = scratch("dense-race");
    write_service(&folder, "");
    let hunt = ["hunt", "--deterministic", "--scenario=s.toml", "--fail-fast", "--no-report", "--budget=5m", "-j1"];
    check(&folder, "", &hunt, 100, &["until it is shrunk, it is in", "in 1 dense trial", "reproduced 2 of 2"]);
    let record = record(&folder);
    assert!(record.dense_faults > 3 && record.findings[0].faults.len() == 1, "{record:?}");
    assert_eq!(fs::read_dir(folder.join("scenarios/regressions")).unwrap().count(), 1);
}
