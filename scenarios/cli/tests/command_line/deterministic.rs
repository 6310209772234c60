//! `--deterministic`, with programs that need only a shell and a C compiler. tests/deterministic has real client libraries.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use tribunal_protocol::encode_request;
use tribunal_protocol::messages::produce_request::{PartitionProduceData, ProduceRequest, TopicProduceData};
use tribunal_records::{BatchBuilder, BatchOptions};

use crate::support::{err, out, own_broker, scratch, tribunal};

pub(crate) fn compile(folder: &Path, name: &str, source: &str) {
    fs::write(folder.join(format!("{name}.c")), source).unwrap();
    assert!(
        Command::new("cc").args([&format!("{name}.c"), "-o", name]).current_dir(folder).status().unwrap().success()
    );
}

/// A folder whose `s.toml` runs this command.
fn with_command(test: &str, command: &str, more: &str) -> PathBuf {
    let folder = scratch(&format!("deterministic-{test}"));
    let scenario = format!("name = 's'\nduration = '60s'\nserve = {{ command = {command} }}\n{more}");
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
    folder
}

fn run(folder: &Path, more: &[&str]) -> Output {
    tribunal(folder, &[&["run", "s.toml", "--deterministic", "--no-report", "--seed", "0"], more].concat())
}

fn said(output: &Output) -> String {
    out(output) + &err(output)
}

pub(crate) fn printed(folder: &Path) -> String {
    let lines = fs::read_to_string(folder.join("target/tribunal/latest/output.jsonl")).unwrap();
    let text =
        |line: &str| serde_json::from_str::<serde_json::Value>(line).unwrap()["text"].as_str().unwrap().to_owned();
    Vec::from_iter(lines.lines().map(text)).join("\n")
}

#[test]
fn a_process_finds_its_signals_its_root_and_its_mounts() {
    let script = "trap '' HUP; trap : QUIT; echo here > /tmp/mark-$$; cat /proc/$$/root/tmp/mark-$$; rm /tmp/mark-$$
        grep Sig /proc/$$/status; cut -d ' ' -f 5 /proc/self/mountinfo";
    let folder = with_command("proc", "['sh', 'script']", "");
    fs::write(folder.join("script"), script).unwrap();
    run(&folder, &[]);
    let printed = printed(&folder);
    let ["here", ignored, caught, "/"] = Vec::from_iter(printed.lines())[..] else { panic!("{printed}") };
    let mask = |line: &str| u64::from_str_radix(&line[line.len() - 16..], 16).unwrap();
    let (hang_up, quit) = (0b1, 0b100);
    assert_eq!([ignored, caught].map(|line| mask(line) & (hang_up | quit)), [hang_up, quit]);
}

#[test]
fn each_fault_below_requests_reaches_the_program() {
    let healthy = "answered connect=0 response=0 skew=0";
    let cases = [
        ("process = { connect_hangs = true }, for = '10s'", "answered connect=15 response=0 skew=0"),
        ("process = { full_send_buffer = true }, for = '10s'", "answered connect=0 response=9 skew=0"),
        ("process = { unresolved_names = true }, for = '10s'", "unresolved"),
        ("process = { packet_loss = 60 }, for = '30s'", "answered connect=1 "),
        ("clock = { broker = 'clients', offset = '90s' }", "skew=90"),
        ("crash = { broker = 'broker 1' }, restart_after = '10s'", "refused"),
        ("partition = { isolate = 'app:asker' }, heal_after = '2s'", "answered connect=0 response=1 skew=0"),
    ];
    let folder = with_command("faults", "['./asker']", "");
    compile(&folder, "asker", include_str!("asker.c"));
    let scenario = fs::read_to_string(folder.join("s.toml")).unwrap();
    assert!(run(&folder, &[]).status.success());
    assert_eq!(printed(&folder), vec![healthy; 60].join("\n"));
    for (fault, line) in cases {
        fs::write(folder.join("s.toml"), own_broker(format!("{scenario}fault = [{{ at = '5500ms', {fault} }}]")))
            .unwrap();
        let ran = run(&folder, &["--check-determinism"]);
        assert!(ran.status.success(), "{fault}: {}", said(&ran));
        assert!(printed(&folder).contains(line), "{fault}: {}", printed(&folder));
        assert!(printed(&folder).starts_with(healthy), "{fault}: {}", printed(&folder));
    }
}

#[test]
fn a_failure_replays_with_its_output_and_shrinks_to_its_fault() {
    let faults = "fault = [
        { at = '3s', pause = { broker = 'broker 2' }, for = '1s' },
        { at = '20s', crash = { broker = 'broker 1' }, restart_after = '10s' },
        { at = '40s', process = { packet_loss = 10 }, for = '5s' },
    ]";
    let command = "['sh', '-c', 'od -An -N8 -tx8 /dev/urandom; date +%s; ! ./asker | grep refused']";
    let folder = with_command("replay", command, faults);
    compile(&folder, "asker", include_str!("asker.c"));
    let ran = run(&folder, &[]);
    assert_eq!(ran.status.code(), Some(100), "{}", said(&ran));
    let replayed = tribunal(&folder, &["replay", "target/tribunal/latest", "--no-report"]);
    assert!(said(&replayed).contains("identical"), "{}", said(&replayed));
    assert!(out(&replayed).starts_with(&printed(&folder)), "{}", out(&replayed));

    let shrunk = tribunal(&folder, &["shrink", "target/tribunal/latest", "--out", "shrunk"]);
    assert_eq!(shrunk.status.code(), Some(100), "{}", said(&shrunk));
    let plan =
        fs::read_to_string(fs::read_dir(folder.join("shrunk")).unwrap().next().unwrap().unwrap().path()).unwrap();
    assert!(plan.contains("crash = ") && !plan.contains("pause = ") && !plan.contains("process = "), "{plan}");

    assert!(
        Command::new("cp")
            .args(["-rL", "target/tribunal/latest", "copy"])
            .current_dir(&folder)
            .status()
            .unwrap()
            .success()
    );
    let refused = tribunal(&folder, &["replay", "copy"]);
    assert!(refused.status.code() == Some(2) && err(&refused).contains("add --deterministic"), "{}", said(&refused));
    assert!(said(&tribunal(&folder, &["replay", "copy", "--deterministic", "--no-report"])).contains("identical"));
    assert!(tribunal(&folder, &["diff", "copy", "target/tribunal/latest"]).status.success());
}

#[test]
fn a_leak_is_reported_with_its_call() {
    let folder = with_command("leak", "['sh', '-c', 'cat counter; echo x >> counter']", "");
    fs::write(folder.join("counter"), "x\n").unwrap();
    let ran = run(&folder, &["--check-determinism"]);
    let replayed = tribunal(&folder, &["replay", "target/tribunal/latest", "--no-report"]);
    for output in [&ran, &replayed] {
        let text = said(output);
        assert!(!output.status.success() && text.contains("the first system call that differs"), "{text}");
        assert!(text.contains("counter") && text.contains("(cat)"), "{text}");
    }
}

#[test]
fn what_cannot_be_simulated_is_named_and_is_no_finding() {
    let folder = with_command("unsupported", "['./program']", "");
    compile(
        &folder,
        "program",
        "#include <sys/ptrace.h>\nint main(void) { return (int)ptrace(PTRACE_TRACEME, 0, 0, 0); }",
    );
    let ran = run(&folder, &[]);
    assert_eq!(ran.status.code(), Some(120), "{}", said(&ran));
    assert!(said(&ran).contains("ptrace") && said(&ran).contains("leave out --deterministic"), "{}", said(&ran));
}

#[test]
fn serve_keeps_its_exit_codes_and_refuses_what_needs_real_sockets() {
    let folder = scratch("deterministic-serve");
    let serve = |more: &[&str]| tribunal(&folder, &[&["serve", "--deterministic"], more].concat());
    let slept = serve(&["--bootstrap-env", "BROKERS", "--", "sh", "-c", "sleep 1000; echo $BROKERS"]);
    assert!(slept.status.success() && out(&slept).starts_with("b1:9092\n"), "{}", said(&slept));
    assert_eq!(serve(&["--", "false"]).status.code(), Some(110));
    for refused in [&["--console", "127.0.0.1:0", "--", "true"][..], &["--world", "turmoil", "--", "true"], &[]] {
        assert_eq!(serve(refused).status.code(), Some(2), "{refused:?}");
    }
}

#[test]
fn other_worlds_refuse_faults_of_processes() {
    let folder = scratch("deterministic-refused");
    let scenario = "name = 's'\ntopic = [{ name = 't' }]\nworkload = [{ kind = 'producer', topic = 't' }]\n\
                    fault = [{ at = '1s', process = { unresolved_names = true } }]";
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
    for line in ["run s.toml", "run s.toml --world processes", "serve --scenario s.toml", "run s.toml --deterministic"]
    {
        let ran = tribunal(&folder, &Vec::from_iter(line.split(' ')));
        assert_eq!(ran.status.code(), Some(96), "{line}: {}", said(&ran));
    }
}

#[test]
fn a_kill_reaches_an_app_that_has_put_itself_in_the_background() {
    let folder = scratch("deterministic-background");
    let scenario = "name = 's'\nduration = '9200ms'\nfault = [{ at = '2500ms', crash = { broker = 'app:a' }, restart_after = '5s' }]\n\
                    app = [{ name = 'a', command = ['sh', '-c', 'for n in 1 2 3 4 5 6; do sleep 1; echo $n; done &'] }]";
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
    let ran = run(&folder, &[]);
    assert!(ran.status.success(), "{}", said(&ran));
    assert_eq!(printed(&folder), "1\n2\n1");
}

#[test]
fn programs_do_not_see_run_folders_appear() {
    let folder = with_command("listing", "['ls']", "");
    for more in [&[][..], &["--out", "first"], &["--out", "./second"], &[]] {
        assert_eq!(run(&folder, more).status.code(), Some(120), "`ls` never connects");
        let output = folder.join(more.last().unwrap_or(&"target/tribunal")).join("latest/output.jsonl");
        assert_eq!(fs::read_to_string(output).unwrap().lines().count(), 1, "only s.toml is listed with {more:?}");
    }
}

/// KafkaJS sends such batches.
#[test]
fn equal_sequence_numbers_without_a_producer_id_are_no_duplicates() {
    let more = "cluster = { brokers = 1 }\ntopic = [{ name = 't' }]";
    let folder = with_command("sequences", "['sh', '-c', './sender < requests']", more);
    compile(&folder, "sender", include_str!("sender.c"));
    let request = |number: i32| {
        let mut batch = BatchBuilder::new(BatchOptions { producer_epoch: 0, base_sequence: 0, ..Default::default() });
        batch.append(1_735_689_601_000, None, Some(&number.to_be_bytes()), &[]);
        let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.build()) }];
        let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
        let produce = ProduceRequest { acks: -1, timeout_ms: 5_000, topic_data, ..Default::default() };
        encode_request(number, None, 7, &produce.into()).unwrap()
    };
    fs::write(folder.join("requests"), [request(1), request(2)].concat()).unwrap();
    let ran = run(&folder, &[]);
    assert!(ran.status.success() && out(&ran).contains("acknowledged 2 · lost 0"), "{}", said(&ran));
}

#[test]
fn the_clock_of_a_program_in_real_time_cannot_be_moved() {
    let fault = "time = 'real'\nfault = [{ at = '1s', clock = { broker = 'clients', offset = '5s' } }]";
    let served = tribunal(&with_command("real-clock", "['true']", fault), &["serve", "--scenario", "s.toml"]);
    assert!(served.status.code() == Some(96) && err(&served).contains("add --deterministic"), "{}", said(&served));
}
