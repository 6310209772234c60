//! Every action, alone and overlapping itself, in every world that needs no Java.
//!
//! A row is one run with three faults: one alone, and then two on one target at a time. The measurements read what
//! clients and brokers observed, never the fault log. Control runs show that they fail without the faults.
//!
//! A busy machine only adds delay. So a measurement takes the fastest send of a period, or a count that only grows.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::Mutex;
use std::time::Duration;
use std::{env, fs, thread};

use serde_json::Value;

use crate::support::{TRIBUNAL, err, lines, out, scratch, tribunal};
use World::{Madsim, Processes, Serve, Sim, Turmoil};

/// Names the binary of `tribunal-madsim`, which needs its own build. Without it that world is left out.
const MADSIM: &str = "TRIBUNAL_MADSIM";
/// Runs in real time mostly wait.
const RUNS_AT_ONCE: u32 = 16;
/// The latency, in seconds, from which a send counts as delayed.
const SLOW: f64 = 0.2;
/// A killed broker serves again only after its old session has expired. A long one would hide an early restart.
const SHORT_SESSION: &str = "session_timeout = '600ms'\nheartbeat_interval = '100ms'";

#[test]
fn every_action_has_a_row() {
    let listed = lines(&tribunal(&scratch("action-list"), &["list", "faults", "--message-format", "json"]), "fault");
    let listed: BTreeSet<_> = listed.iter().map(|fault| fault["name"].as_str().unwrap()).collect();
    // service_episodes.rs measures these.
    let of_services = ["extra_instance", "input", "place"];
    // Only simulated processes have `process` faults. deterministic.rs measures their effects, and that other worlds refuse them.
    // Only Kafka has the others. `.ci/nightly operations` measures them, and operations.rs that our brokers refuse them.
    assert_eq!(
        listed,
        rows()
            .iter()
            .map(|row| row.action)
            .chain(["process", "alter_broker", "fail_log_dir", "quota"])
            .chain(["add_controller", "remove_controller", "replace_controller", "upgrade_features"])
            .chain(of_services)
            .collect()
    );
}

#[test]
#[ignore = "it takes minutes; `.ci/nightly madsim` runs it"]
fn every_action_takes_effect_or_is_refused() {
    let (folder, rows) = (scratch("every-action"), rows());
    let worlds = [Sim, Turmoil].into_iter().chain(env::var_os(MADSIM).map(|_| Madsim));
    // Simulated runs use a whole core, so they do not run beside the others.
    let mut failures = check_all(worlds.flat_map(|world| rows.iter().map(move |row| (row, world))), 2, &folder);
    let real = check_all(rows.iter().flat_map(|row| [(row, Processes), (row, Serve)]), RUNS_AT_ONCE, &folder);
    // A machine that stalls for seconds can push an effect out of its period. A bad verdict gets no second run.
    let (missed, failed): (Vec<_>, _) = real.into_iter().partition(|failure| failure.is_measurement);
    missed.iter().for_each(|failure| eprintln!("running again: {}", failure.message));
    failures.extend(failed);
    failures.extend(check_all(missed.iter().map(|failure| failure.case), 4, &folder.join("again")));
    let messages: Vec<_> = failures.into_iter().map(|failure| failure.message).collect();
    assert!(messages.is_empty(), "{}", messages.join("\n"));
}

#[test]
fn measurements_fail_without_their_faults() {
    let folder = scratch("action-controls");
    let mut failures = Vec::new();
    for row in rows() {
        // If the overlapping faults differ, one of them must not pass for both.
        let kept = if row.faults[1] == row.faults[2] { 1 } else { 2 };
        for (kept, unmet) in [(0, &row.shows[..]), (kept, &row.shows[row.shows.len() - 1..])] {
            let folder = folder.join(format!("{}-{kept}", row.name()));
            let run = Run::read(&Sim.run(&row.scenario(Sim, kept), &folder), &folder).unwrap();
            let met = unmet.iter().filter(|(_, holds)| holds(&run));
            failures.extend(met.map(|(claim, _)| format!("{}: with {kept} faults, {claim}", folder.display())));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

struct Failure<'r> {
    case: (&'r Row, World),
    /// Whether the run passed, but a claim did not hold.
    is_measurement: bool,
    message: String,
}

fn check_all<'r>(cases: impl Iterator<Item = (&'r Row, World)> + Send, jobs: u32, folder: &Path) -> Vec<Failure<'r>> {
    let queue = Mutex::new(cases);
    let next = || queue.lock().unwrap().next();
    let check = |case @ (row, world): (&'r Row, World)| {
        let folder = folder.join(format!("{}-{world:?}", row.name()));
        let (is_measurement, why) = match row.unmet_claims(world, &folder) {
            Ok(unmet) if unmet.is_empty() => return None,
            Ok(unmet) => (true, format!("expected that {}", unmet.join(", and that "))),
            Err(why) => (false, why),
        };
        Some(Failure { case, is_measurement, message: format!("{}: {why}", folder.display()) })
    };
    thread::scope(|scope| {
        let start = |_| {
            // Starting a cluster is the expensive part of a run.
            thread::sleep(Duration::from_millis(200));
            scope.spawn(|| std::iter::from_fn(next).filter_map(check).collect::<Vec<_>>())
        };
        let workers: Vec<_> = (0..jobs).map(start).collect();
        workers.into_iter().flat_map(|worker| worker.join().unwrap()).collect()
    })
}

/// The table. The longest runs come first, so that they do not end last.
fn rows() -> Vec<Row> {
    [process_rows(), network_rows(), client_rows(), disk_rows(), admin_rows()].into_iter().flatten().collect()
}

fn process_rows() -> Vec<Row> {
    let rolling = "{ every = '3s', down = '200ms' }";
    let looping = "{ broker = 'broker 2', times = 2, up = '2800ms', down = '200ms', stop = 'clean' }";
    let jump = |minutes: u32| format!("{{ broker = 'broker 1', offset = '{minutes}m' }}");
    // `max_down` leaves room for one pause per table.
    let draw = |from: u32, length: u32| {
        let keys = "kinds = ['pause'], mean_interval = '10ms', max_down = 1";
        format!("random = {{ {keys}, from = '{from}s', until = '{from}.5s', heal_after = '{length}s' }}")
    };
    vec![
        Row::new("rolling_restart", [(2.0, rolling), (10.0, rolling), (11.5, rolling)])
            .brokers(2)
            .seconds(20)
            .topic("partitions = 2")
            .given(0.0, "reassign = { partition = 't/0', replicas = [1] }")
            .given(0.0, "reassign = { partition = 't/1', replicas = [2] }")
            .shows("each broker restarts", |run| ["t/0", "t/1"].map(|of| run.restarts(of, 2.0..10.0)) == [1, 1])
            .shows("each restarts twice", |run| ["t/0", "t/1"].map(|of| run.restarts(of, 10.0..20.0)) == [2, 2]),
        Row::new("restart_loop", [(2.0, looping), (10.0, looping), (11.5, looping)])
            .brokers(2)
            .seconds(20)
            .given(0.0, "reassign = { partition = 't/0', replicas = [2] }")
            .shows("the broker restarts twice", |run| run.restarts("t/0", 2.0..10.0) == 2)
            .shows("it restarts four times", |run| run.restarts("t/0", 10.0..20.0) == 4),
        Row::lasting("crash", "restart_after", ["{ broker = 'broker 1' }"; 2]).cluster(SHORT_SESSION),
        Row::lasting("shutdown", "restart_after", ["{ broker = 'broker 1' }"; 2]),
        Row::lasting("pause", "for", ["{ broker = 'broker 1' }"; 2]),
        Row::lasting("slow_cpu", "for", ["{ broker = 'broker 1', event = '250ms' }"; 2]).refused(&[Processes]),
        Row { action: "random", faults: [draw(1, 2), draw(6, 2), draw(7, 3)], ..Row::default() }.delays_sends(),
        Row::new("clock", [(2.0, &jump(1)), (4.0, &jump(2)), (5.0, &jump(4))])
            .topic("log_append_time = true")
            .consumer(0)
            .shows("timestamps jump", |run| run.minutes_ahead().starts_with(&[0, 1]))
            .shows("the jumps add up", |run| run.minutes_ahead().starts_with(&[0, 1, 3, 7]))
            .refused(&[Processes]),
    ]
}

fn network_rows() -> Vec<Row> {
    let link = |latency| format!("{{ between = ['clients', 'broker 1'], latency = '{latency}' }}");
    let mut partition = Row::lasting("partition", "heal_after", ["{ isolate = 'broker 1', clients = true }"; 2]);
    // Validation rejects partitions that overlap at fixed times, but a condition can still make them overlap.
    partition.faults[2] = partition.faults[2].replacen("at =", "when = { event = 'record-sent' }\nafter =", 1);
    let reset = "{ between = ['clients', 'broker 1'] }";
    let refuse = |times: u32| format!("{{ api = 'Produce', error = 'NOT_ENOUGH_REPLICAS', times = {times} }}");
    vec![
        partition,
        Row::lasting("slow_link", "for", [&link("300ms"), &link("110ms")])
            .then("the higher latency holds while both last", |run| run.fastest(7.0..7.4) >= Some(0.6))
            .then("the lower one holds afterwards", |run| run.fastest(8.0..9.5) < Some(0.6))
            .refused(&[Turmoil, Madsim]),
        // A producer notices a reset only if a request is in flight.
        Row::new("reset", [(2.0, reset), (5.0, reset), (5.0, reset)])
            .given(0.0, "request = { api = 'Produce', delay = '370ms', times = 0 }")
            .shows("the producer retries", |run| run.count("produce-retried", "", 2.0..5.0) > 0)
            .shows("it retries again", |run| run.count("produce-retried", "", 5.0..8.0) > 0),
        Row::new("request", [(1.0, &refuse(2)), (4.0, &refuse(3)), (4.0, &refuse(4))])
            .shows("two requests fail", |run| run.count("produce-retried", "NOT_ENOUGH_REPLICAS", 1.0..4.0) == 2)
            .shows("seven more fail", |run| run.count("produce-retried", "NOT_ENOUGH_REPLICAS", 4.0..8.0) == 7),
    ]
}

fn client_rows() -> Vec<Row> {
    let roll = |of| format!("{{ of = '{of}', every = '1s', down = '2s' }}");
    let jump = |minutes: u32| format!("{{ broker = 'producers', offset = '{minutes}m' }}");
    vec![
        Row::lasting("request", "for", ["{ api = 'Produce', error = 'NOT_ENOUGH_REPLICAS' }"; 2]).variant("-for"),
        Row {
            tables: "[[workload]]\nkind = 'group'\ngroup = 'g'\ntopics = ['t']\nmembers = 2\n".to_owned(),
            ..Row::new(
                "rolling_restart",
                [(1.0, &roll("producers")), (4.0, &roll("producers:t")), (4.0, &roll("members:g"))],
            )
        }
        .variant("-clients")
        .shows("the producer stops", |run| run.fastest(1.5..2.9).is_none())
        .then("it returns", |run| run.fastest(3.0..4.0).is_some())
        .shows("members close too", |run| {
            run.count("partitions-revoked", "", 4.0..6.0) > 0 && run.fastest(4.5..5.9).is_none()
        }),
        // The restart must not take the jumps for time that has passed.
        Row::new("clock", [(2.0, &jump(1)), (4.0, &jump(2)), (5.0, &jump(4))])
            .variant("-producer")
            .given(3.0, "shutdown = { broker = 'producers' }\nrestart_after = '100ms'")
            .consumer(0)
            .shows("timestamps jump", |run| run.minutes_ahead().starts_with(&[0, 1]))
            .shows("the jumps add up", |run| run.minutes_ahead().starts_with(&[0, 1, 3, 7])),
    ]
}

fn disk_rows() -> Vec<Row> {
    // A broker stops at a disk error, and nothing else would start it before the cluster is healed.
    let restart = "crash = { broker = 'broker 1' }\nrestart_after = '10ms'";
    let append = "{ broker = 'broker 1', fail = 'append' }";
    let rot = |broker: u32| format!("{{ broker = 'broker {broker}' }}");
    vec![
        Row::lasting("stall_disk", "for", ["{ broker = 'broker 1' }"; 2])
            .topic("flush = 'every-write'")
            .refused(&[Processes]),
        // The factor is large enough for a real sync on a file system in memory.
        Row::lasting("slow_disk", "for", ["{ broker = 'broker 1', factor = 1000000 }"; 2])
            .simulated("sync_latency = '300ns'")
            .topic("flush = 'every-write'")
            .refused(&[Processes]),
        Row::lasting("full_disk", "for", ["{ broker = 'broker 1', free = 0 }"; 2])
            .cluster(SHORT_SESSION)
            .given(3.1, restart)
            .given(8.1, restart)
            .given(10.1, restart)
            .refused(&[Processes]),
        Row::lasting("detach_disk", "for", ["{ broker = 'broker 1' }"; 2]).cluster(SHORT_SESSION).refused(&[Processes]),
        Row::new("disk", [(1.0, append), (6.0, append), (6.0, append)])
            .cluster(SHORT_SESSION)
            .given(3.0, restart)
            .shows("sends wait", |run| run.is_slow(1.8..2.5))
            .then("they succeed after a restart", |run| run.is_fast(3.0..6.0))
            .shows("they wait again", |run| run.is_slow(6.8..7.5))
            .refused(&[Processes]),
        // Recovery after a crash reads the log, and finds the damage.
        Row::new("corrupt", [(1.0, &rot(2)), (5.0, &rot(3)), (5.0, &rot(3))])
            .brokers(3)
            .topic("replication = 3")
            .given(1.5, "crash = { broker = 'broker 2' }\nrestart_after = '10ms'")
            .given(5.5, "crash = { broker = 'broker 3' }\nrestart_after = '10ms'")
            .shows("a replica loses records", |run| run.count("records-lost", "", 1.0..5.0) > 0)
            .shows("another one does", |run| run.count("records-lost", "", 5.0..8.0) > 0)
            .refused(&[Processes, Serve]),
    ]
}

fn admin_rows() -> Vec<Row> {
    let (second, third) = ("{ broker = 'broker 2' }", "{ broker = 'broker 3' }");
    let (topic, partition) = ("{ topic = 't' }", "{ partition = 't/0' }");
    let to = |replicas| format!("{{ partition = 't/0', replicas = [{replicas}] }}");
    let place = |replicas| format!("reassign = {}", to(replicas));
    let before = |offset: u32| format!("{{ partition = 't/0', before = {offset} }}");
    let alter = |key| format!("{{ topic = 't', {key} }}");
    vec![
        // A reassignment changes the preferred replica, but keeps a leader that is still a replica.
        Row::new("elect", [(4.0, partition), (7.0, partition), (7.0, partition)])
            .brokers(2)
            .seconds(9)
            .given(0.0, &place("1"))
            .given(2.0, &place("2, 1"))
            .given(5.5, &place("1, 2"))
            .shows("the preferred replica leads", |run| run.leaders(4.0..7.0) == [2])
            .shows("the next one leads", |run| run.leaders(7.0..9.0) == [1]),
        // The pause keeps one reassignment under way until the next one replaces it.
        Row::new("reassign", [(3.0, &to("2")), (6.5, &to("3")), (7.0, &to("1"))])
            .brokers(3)
            .seconds(11)
            .given(0.0, &place("1"))
            .given(6.0, "pause = { broker = 'broker 3' }\nfor = '3s'")
            .shows("the partition moves", |run| run.leaders(3.0..6.5) == [2])
            .shows("it moves only to the later target", |run| run.leaders(6.5..11.0) == [1]),
        Row::new("join", [(1.0, second), (4.0, third), (4.0, third)])
            .brokers(3)
            .cluster("join_later = 2")
            .shows("a broker registers", |run| run.count("broker-registered", "b2", 1.0..4.0) > 0)
            .shows("another one does", |run| run.count("broker-registered", "b3", 4.0..8.0) > 0)
            .refused(&[Serve]),
        Row::new("decommission", [(2.0, third), (5.0, second), (5.0, second)])
            .brokers(3)
            .given(0.0, &place("3"))
            .shows("a broker is unregistered", |run| run.count("broker-unregistered", "b3", 2.0..5.0) > 0)
            .shows("another one is", |run| run.count("broker-unregistered", "b2", 5.0..8.0) > 0)
            .then("the last broker has the partition", |run| run.leaders(2.0..8.0).last() == Some(&1))
            .refused(&[Processes, Serve]),
        Row::new("unregister", [(2.0, second), (5.0, second), (5.0, second)])
            .brokers(2)
            .given(0.0, &place("2"))
            .shows("the broker loses its partition and returns", |run| run.restarts("t/0", 2.0..5.0) > 0)
            .shows("it does so again", |run| run.restarts("t/0", 5.0..8.0) > 0),
        Row::new("delete_records", [(2.0, &before(3)), (5.0, &before(10)), (5.0, &before(20))])
            .consumer(4)
            .consumer(7)
            .shows("a new consumer starts later", |run| run.first_polled("consumer 0") == Some(3))
            .shows("the higher offset holds", |run| run.first_polled("consumer 1") == Some(20)),
        Row::new(
            "alter_topic",
            [
                (1.0, &alter("partitions = 2")),
                (4.0, &alter("max_message_bytes = 1024")),
                (4.0, &alter("partitions = 3")),
            ],
        )
        .workload("kind = 'producer'\nrate = '2/s'\nvalue_size = 2000")
        .shows("a new partition has a leader", |run| run.epoch("t/1", 4.0).is_some())
        .shows("both changes hold", |run| {
            run.epoch("t/2", 8.0).is_some() && run.count("record-failed", "MESSAGE_TOO_LARGE", 4.0..8.0) > 0
        }),
        Row::new("recreate_topic", [(2.0, topic), (5.0, topic), (5.0, topic)])
            .shows("offsets start over", |run| run.count("record-acknowledged", "offset 0 ", 2.0..5.0) > 0)
            .shows("they do so again", |run| run.count("record-acknowledged", "offset 0 ", 5.0..8.0) > 0),
    ]
}

/// A claim about a run, and its measurement.
type Claim = (&'static str, fn(&Run) -> bool);

#[derive(Default)]
struct Row {
    action: &'static str,
    /// Tells the rows of one action apart.
    variant: &'static str,
    /// The keys of the lone fault, and of the two that overlap.
    faults: [String; 3],
    /// The effects of the faults. The last one needs all three.
    shows: Vec<Claim>,
    /// Claims that may also hold without the faults, such as the end of an effect.
    then: Vec<Claim>,
    refused: &'static [World],
    brokers: Option<u32>,
    seconds: Option<u32>,
    cluster: &'static str,
    /// Keys of `[cluster]` that only simulated worlds take.
    simulated: &'static str,
    topic: &'static str,
    /// Further tables of the scenario. Control runs have them too.
    tables: String,
}

impl Row {
    fn new(action: &'static str, faults: [(f64, &str); 3]) -> Row {
        Row { action, faults: faults.map(|(at, keys)| format!("at = '{at}s'\n{action} = {keys}")), ..Row::default() }
    }

    /// An action that delays sends for the time in the key `length`: alone in 1..3 s, then in 6..8 s and 7..10 s.
    fn lasting(action: &'static str, length: &str, [first, second]: [&str; 2]) -> Row {
        let (first, second) = (format!("{first}\n{length} = '2s'"), format!("{second}\n{length} = '3s'"));
        Row::new(action, [(1.0, &first), (6.0, &first), (7.0, &second)]).delays_sends()
    }

    fn delays_sends(self) -> Row {
        self.seconds(13)
            .shows("the lone fault delays sends", |run| run.is_slow(1.8..2.5))
            .then("its effect ends", |run| run.is_fast(3.0..6.0))
            .shows("the effect outlasts the first of two faults", |run| run.is_slow(7.0..9.5))
            .then("it ends with the second", |run| run.is_fast(10.0..13.0))
    }

    fn shows(mut self, claim: &'static str, holds: fn(&Run) -> bool) -> Row {
        self.shows.push((claim, holds));
        self
    }

    fn then(mut self, claim: &'static str, holds: fn(&Run) -> bool) -> Row {
        self.then.push((claim, holds));
        self
    }

    fn variant(self, variant: &'static str) -> Row {
        Row { variant, ..self }
    }

    fn name(&self) -> String {
        format!("{}{}", self.action, self.variant)
    }

    fn refused(self, refused: &'static [World]) -> Row {
        Row { refused, ..self }
    }

    fn brokers(self, brokers: u32) -> Row {
        Row { brokers: Some(brokers), ..self }
    }

    fn seconds(self, seconds: u32) -> Row {
        Row { seconds: Some(seconds), ..self }
    }

    fn cluster(self, cluster: &'static str) -> Row {
        Row { cluster, ..self }
    }

    fn simulated(self, simulated: &'static str) -> Row {
        Row { simulated, ..self }
    }

    fn topic(self, topic: &'static str) -> Row {
        Row { topic, ..self }
    }

    /// Adds a fault that prepares or reveals the effect.
    fn given(mut self, at: f64, keys: &str) -> Row {
        self.tables += &format!("[[fault]]\nat = '{at}s'\n{keys}\n");
        self
    }

    fn consumer(self, start: u32) -> Row {
        self.workload(&format!("kind = 'consumer'\nstart = '{start}s'"))
    }

    fn workload(mut self, keys: &str) -> Row {
        self.tables += &format!("[[workload]]\n{keys}\ntopic = 't'\n");
        self
    }

    /// The scenario with the first `faults` of the row's faults. Short back-offs make a recovery show at once.
    fn scenario(&self, world: World, faults: usize) -> String {
        let Row { cluster, topic, tables, .. } = self;
        let simulated = if matches!(world, Processes | Serve) { "" } else { self.simulated };
        let (brokers, seconds) = (self.brokers.unwrap_or(1), self.seconds.unwrap_or(8));
        let faults = self.faults[..faults].iter().flat_map(|keys| ["[[fault]]\n", keys, "\n"]).collect::<String>();
        // Otherwise `serve` would choose simulated time for what it cannot do.
        let time = if world == Serve { "time = 'real'\n" } else { "" };
        format!(
            "{time}name = 's'\nseeds = '1..2'\nduration = '{seconds}s'\n\
             [cluster]\ndefaults = 'short'\nbehaviour = 'safe'\nbrokers = {brokers}\ncontrollers = 1\nfault_atlas = false\n{cluster}\n{simulated}\n\
             settings = {{ 'replica.fetch.backoff.ms' = 100 }}\n\
             [[topic]]\nname = 't'\n{topic}\n\
             [[workload]]\nkind = 'producer'\ntopic = 't'\nrate = '10/s'\nlinger = '0s'\nmax_in_flight = 1\n\
             settings = {{ 'reconnect.backoff.max.ms' = 100, 'retry.backoff.max.ms' = 100 }}\n\
             {faults}{tables}"
        )
    }

    fn unmet_claims(&self, world: World, folder: &Path) -> Result<Vec<&'static str>, String> {
        let scenario = self.scenario(world, self.faults.len());
        let output = world.run(&scenario, folder);
        if self.refused.contains(&world) {
            let line = 1 + scenario.lines().position(|line| line.starts_with(&format!("{} =", self.action))).unwrap();
            let message = err(&output);
            let is_named = message.contains(&format!("s.toml:{line}:")) && message.contains(self.action);
            return match output.status.code() {
                Some(96) if is_named => Ok(Vec::new()),
                _ => Err(format!("expected a refusal of line {line}, got {}\n{message}", output.status)),
            };
        }
        let run = Run::read(&output, folder)?;
        let claims = self.shows.iter().chain(&self.then);
        Ok(claims.filter(|(_, holds)| !holds(&run)).map(|(claim, _)| *claim).collect())
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum World {
    Madsim,
    Processes,
    Serve,
    Sim,
    Turmoil,
}

impl World {
    fn run(self, scenario: &str, folder: &Path) -> Output {
        fs::create_dir_all(folder).unwrap();
        fs::write(folder.join("s.toml"), scenario).unwrap();
        let arguments = match self {
            Madsim => "run s.toml --out . --no-report --world madsim",
            Processes => "run s.toml --out . --no-report --world processes --repeats 0",
            Serve => "serve --scenario s.toml --out . --listen 127.0.0.1:0 -- true",
            Sim => "run s.toml --out . --no-report",
            Turmoil => "run s.toml --out . --no-report --world turmoil",
        };
        let program = env::var_os(MADSIM).filter(|_| self == Madsim).map_or(TRIBUNAL.into(), PathBuf::from);
        Command::new(program).args(arguments.split(' ')).current_dir(folder).output().unwrap()
    }
}

/// What the clients and brokers of a passed run observed. Times are seconds from the workload's zero.
struct Run {
    history: Vec<Value>,
    observations: Vec<Value>,
}

impl Run {
    fn read(output: &Output, folder: &Path) -> Result<Run, String> {
        if !output.status.success() {
            return Err(format!("{}\n{}{}", output.status, out(output), err(output)));
        }
        let read = |name: &str| match fs::read_to_string(folder.join("latest").join(name)) {
            Ok(text) => Ok(text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()),
            Err(error) => Err(format!("{name}: {error}")),
        };
        Ok(Run { history: read("history.jsonl")?, observations: read("observations.jsonl")? })
    }

    fn events(&self, client: &str, event: &str) -> impl Iterator<Item = &Value> {
        self.history.iter().filter(move |line| line["client"] == client && line["event"] == event)
    }

    fn observed(&self, kind: &str, during: Range<f64>) -> impl Iterator<Item = &Value> {
        self.observations.iter().filter(move |line| line["observation"] == kind && during.contains(&time(line)))
    }

    fn count(&self, kind: &str, text: &str, during: Range<f64>) -> usize {
        self.observed(kind, during).filter(|line| line["text"].as_str().unwrap().contains(text)).count()
    }

    /// The lowest latency of the records that were sent in a period and acknowledged at any time.
    fn fastest(&self, during: Range<f64>) -> Option<f64> {
        let latency = |send: &Value| {
            let acknowledged = self.events("producer 0", "acknowledged").find(|line| line["record"] == send["record"]);
            Some(time(acknowledged?) - time(send))
        };
        let sends = self.events("producer 0", "send").filter(|send| during.contains(&time(send)));
        sends.filter_map(latency).min_by(f64::total_cmp)
    }

    fn is_slow(&self, during: Range<f64>) -> bool {
        // While no broker can be reached, sends block, and the history has none. The control run shows that some were due.
        self.fastest(during).is_none_or(|latency| latency >= SLOW)
    }

    fn is_fast(&self, during: Range<f64>) -> bool {
        self.fastest(during).is_some_and(|latency| latency < SLOW)
    }

    fn first_polled(&self, consumer: &str) -> Option<u64> {
        self.events(consumer, "polled").next()?["offset"].as_u64()
    }

    /// The successive distances of polled timestamps from the first one. A run itself lasts well under a minute.
    fn minutes_ahead(&self) -> Vec<i64> {
        let stamps: Vec<_> =
            self.events("consumer 0", "polled").flat_map(|line| line["timestamp_ms"].as_i64()).collect();
        let mut minutes: Vec<_> = stamps.iter().map(|stamp| (stamp - stamps[0]) / 60_000).collect();
        minutes.dedup();
        minutes
    }

    /// The brokers that take over t/0 from another broker in a period.
    fn leaders(&self, during: Range<f64>) -> Vec<u64> {
        let elections = self.observed("leader-elected", f64::MIN..during.end);
        let mut elections: Vec<_> = elections.filter(|line| line["partition"] == "t/0").collect();
        elections.dedup_by_key(|line| line["node"].as_u64());
        elections.iter().filter(|line| time(line) >= during.start).flat_map(|line| line["node"].as_u64()).collect()
    }

    /// The epoch of a partition's latest leader at a time.
    fn epoch(&self, partition: &str, at: f64) -> Option<u64> {
        let elections = self.observed("leader-elected", f64::MIN..at).filter(|line| line["partition"] == partition);
        elections.flat_map(|line| line["epoch"].as_u64()).max()
    }

    /// How often a partition's only replica left and returned. Both raise the leader epoch, so polling misses neither.
    fn restarts(&self, partition: &str, during: Range<f64>) -> u64 {
        let [before, after] = [during.start, during.end].map(|at| self.epoch(partition, at).unwrap_or(0));
        (after - before) / 2
    }
}

fn time(line: &Value) -> f64 {
    line["time_s"].as_f64().unwrap()
}
