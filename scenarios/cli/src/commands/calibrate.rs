//! `tribunal calibrate`: fits the simulator's times to a healthy run on real brokers.
//!
//! The run has the scenario's load without its faults, and then three probes in turn. With `acks=1` a record crosses two links and one
//! broker; with `acks=all`, four links and three brokers; the third probe adds a sync. That gives the link and sync times. The service
//! time depends on the load, so it is searched for by simulating the same load. A last probe waits for a broker that restarts.

use std::path::PathBuf;

use clap::Args;
use tribunal_common::FlushPolicy;
use tribunal_contract::{Span, StableSort};
use tribunal_language::{
    Acks, Calibration, Expect, Fault, Partition, Plan, Producer, Rate, Scenario, Shutdown, Source, SpanRange, Target,
    Topic, Workload, files,
};
use tribunal_reports::RunFolder;
use tribunal_reports::operations::{Operation, Outcome, Sends};
use tribunal_world::KernelWorld;
use tribunal_world::run::{How, World, counts, run_caught};

use super::args::{MessageFormat, OutputArgs};
use super::output::print_line;
use super::world_args::WorldArgs;
use super::worlds::Chosen;
use super::wrong::{Wrong, complain, say_error};
use super::{Exit, print};

#[derive(Debug, Args)]
pub(crate) struct CalibrateArgs {
    /// The scenario whose cluster and load are measured [default: 3 brokers, 100 records/s]
    scenario: Option<PathBuf>,
    /// Puts the result into the scenario's file
    #[arg(long, requires = "scenario")]
    write: bool,
    #[command(flatten)]
    pub(super) world: WorldArgs,
}

const DEFAULT: &str = "name = \"calibration\"\n\
    topic = [{ name = \"load\", partitions = 3, replication = 3, min_insync = 2 }]\n\
    workload = [{ kind = \"producer\", topic = \"load\" }]";
const PROBE: &str = "calibration-probe-";
const PROBE_LASTS: Span = Span::from_secs(3);
const RESTART_PROBE: u8 = 3;
const LOAD_LASTS: Span = Span::from_secs(60);
/// Simulated brokers need no warm-up, so a shorter run gives their percentiles.
const SIMULATION_LASTS: Span = Span::from_secs(10);

/// Measures real brokers, and prints the `[cluster]` settings with which the simulator has their times.
pub(super) fn calibrate(args: &CalibrateArgs, chosen: &Chosen<'_>) -> Exit {
    let human = OutputArgs { message_format: MessageFormat::Human };
    let world = chosen.world();
    if !world.runs_in_real_time() {
        say_error(
            "calibrate measures brokers in real time: give --world kafka:VERSION, processes or adapter:FILE",
            human,
        );
        return Exit::Usage;
    }
    let loaded = match args.scenario.as_deref() {
        Some(path) => Scenario::load(path),
        None => Scenario::parse(Source::new("calibration", DEFAULT)).map_err(Into::into),
    };
    let scenario = match loaded {
        Ok(scenario) => scenario,
        Err(wrong) => return complain(&Wrong::File(wrong), human),
    };
    if let Err(why) = measure_and_print(&scenario, world, args) {
        say_error(why, human);
        return Exit::Failed;
    }
    Exit::AllHeld
}

/// Measures the scenario's cluster and prints the settings. With `--write` it also puts them into the scenario's file.
fn measure_and_print(scenario: &Scenario, world: &dyn World, args: &CalibrateArgs) -> Result<(), Failure> {
    let (times, start) = measure(&healthy(scenario, LOAD_LASTS), &healthy(scenario, SIMULATION_LASTS), world)?;
    let start_time = format!("\"{}ms\"", start.as_millis());
    let calibration = times.to_toml();
    print(&format!("\n[cluster]\nstart_time = {start_time}\ncalibration = {calibration}\n"));
    if args.write
        && let Some(path) = &args.scenario
    {
        let mut file: toml_edit::DocumentMut = files::load(path)?.text().parse()?;
        file.entry("cluster").or_insert(toml_edit::table())["calibration"] = calibration.parse()?;
        file["cluster"]["start_time"] = start_time.parse()?;
        tribunal_reports::whole_file::write(path, file.to_string())
            .map_err(|error| format!("{}: {error}", path.display()))?;
        print_line(format!("wrote {}", path.display()));
    }
    Ok(())
}

type Failure = Box<dyn std::error::Error>;

fn healthy(scenario: &Scenario, lasts: Span) -> Plan {
    let mut plan = Plan::generate(scenario, 0);
    plan.faults.clear();
    plan.cluster.start_time = None;
    plan.expect = Expect { eventually: plan.expect.eventually.clone(), ..Expect::default() };
    let starts = plan
        .workloads
        .iter()
        .filter_map(|one| if let Workload::Producer(producer) = one { Some(producer.start) } else { None });
    plan.duration = plan.duration.min(starts.min().unwrap_or_default() + lasts);
    for workload in &mut plan.workloads {
        if let Workload::Producer(producer) = workload {
            producer.lasts = producer.lasts.min(Some(plan.duration - producer.start));
        }
    }
    plan
}

fn with_probes(mut plan: Plan) -> Plan {
    let (replicas, lazy) = (plan.cluster.first_brokers().min(2), FlushPolicy::OperatingSystem);
    let probes = [
        (Acks::Leader, 1, lazy),
        (Acks::All, replicas, lazy),
        (Acks::Leader, 1, FlushPolicy::EveryWrite),
        (Acks::All, 1, lazy),
    ];
    for (n, (acks, replication, flush)) in probes.into_iter().enumerate() {
        let (topic, rate) = (format!("{PROBE}{n}"), Some(Rate { count: 40, per: Span::from_secs(1) }));
        plan.topics.push(Topic { name: topic.clone(), replication, flush: Some(flush), ..Topic::default() });
        plan.workloads.push(Workload::Producer(Producer {
            topic,
            acks,
            rate,
            linger: Span::ZERO,
            start: plan.duration,
            lasts: Some(PROBE_LASTS),
            delivery_timeout: plan.cluster.session_timeout + Span::from_secs(120),
            ..Producer::default()
        }));
        plan.duration = plan.duration + PROBE_LASTS;
    }
    let broker = Target::Leader(Partition { topic: format!("{PROBE}{RESTART_PROBE}"), index: 0 });
    // A restart within the broker's session would measure that session.
    let session = plan.cluster.session_timeout + plan.cluster.heartbeat_interval;
    let down = PROBE_LASTS - Span::from_millis(500) + session;
    plan.duration = plan.duration + session;
    plan.faults.push(Fault::new(Shutdown { broker }).at(plan.duration - down).lasting(down));
    plan
}

fn operations(world: &dyn World, plan: &Plan) -> Result<Sends, Failure> {
    let scratch = tempfile::tempdir()?;
    let folder = RunFolder::create(scratch.path())?;
    let trial = run_caught(world, plan, &How { folder: Some(&folder), ..How::default() })?;
    if let Some(broken) =
        trial.violations.iter().find(|one| world.runs_in_real_time() && counts(&plan.expect, one.property, None))
    {
        return Err(format!("the measuring run is not healthy: {}: {}", broken.property, broken.detail).into());
    }
    Ok(Sends::read(&scratch.path().join("operations.csv"), &folder.read_run()?)?)
}

/// The p50, p75 and p99 of the sends of a probe, or of the load, in milliseconds.
fn percentiles(operations: &Sends, probe: Option<u8>) -> Result<[f64; 3], Failure> {
    let is_meant =
        |name: &str| name.strip_prefix(PROBE).and_then(|rest| rest.strip_suffix("/0")?.parse().ok()) == probe;
    let partitions = &operations.labels.partitions;
    let is_of_probe = |send: &&Operation| send.partition.is_some_and(|number| is_meant(partitions.name(number)));
    let sends = operations.all.iter().filter(|send| send.outcome == Outcome::Ok).filter(is_of_probe);
    let mut all: Vec<f64> = sends.map(|send| send.took_s() * 1e3).collect();
    all.stable_sort_by(f64::total_cmp);
    if all.len() < 20 {
        return Err("too few records were acknowledged: the scenario needs a producer with at least 20 in 10 s".into());
    }
    Ok([50, 75, 99].map(|percent| all[all.len() * percent / 100]))
}

/// The times, and `start_time`.
fn measure(load: &Plan, brief: &Plan, world: &dyn World) -> Result<(Calibration, Span), Failure> {
    let span = |millis: f64| Span::from_micros((millis * 1e3) as u64);
    let mut times = Calibration { link: SpanRange::exactly(span(0.001)), ..Calibration::default() };
    let simulate = |plan: &Plan, times: Calibration| {
        let mut plan = plan.clone();
        plan.cluster.calibration = Some(times);
        operations(&KernelWorld, &plan)
    };
    // The scenario's own latencies are in both worlds, and must not be fitted a second time.
    let (bare, plan) = (simulate(&with_probes(brief.clone()), times)?, with_probes(load.clone()));
    percentiles(&bare, None)?;
    super::progress::stage("measuring the brokers".to_owned());
    eprintln!("measuring for {:.0} s; keep the machine idle", plan.duration.as_secs_f64());
    let real = operations(world, &plan)?;
    let probe = |n| Ok::<f64, Failure>(percentiles(&real, Some(n))?[0] - percentiles(&bare, Some(n))?[0]);
    let (one, all, synced, wanted) = (probe(0)?, probe(1)?, probe(2)?, percentiles(&real, None)?);
    let most = (wanted[0] - percentiles(&bare, None)?[0]).max(0.0);
    times.link = SpanRange::exactly(span(((3.0 * one - all) / 2.0).min(one / 2.0).min(most / 8.0).max(0.01)));
    times.sync = SpanRange::exactly(span((synced - one).max(0.01)));

    // Brokers learn of a new leader at different times, and a follower that is first backs off for a second. No healthy run shows that
    // spread, so the tail of a probe stands in for it: what matters is that it exceeds a message's time.
    let [usual, _, slow] = percentiles(&real, Some(1))?;
    times.metadata = SpanRange { min: Span::ZERO, max: span((4.0 * (slow - usual)).min(200.0)) };

    // For each share of the service time that varies, bisection matches p50. The share that comes nearest at p75 wins.
    let mut fits = Vec::new();
    super::progress::stage("fitting the simulated times".to_owned());
    for varying in [0.0, 0.5, 1.0] {
        let (mut low, mut high) = (0.0, most * 1.5);
        for _ in 0..8 {
            let mean = f64::midpoint(low, high);
            times.service = SpanRange { min: span(mean * (1.0 - varying)), max: span(mean * (1.0 + 3.0 * varying)) };
            let got = percentiles(&simulate(brief, times)?, None)?;
            *(if got[0] < wanted[0] { &mut low } else { &mut high }) = mean;
            fits.push((10.0 * (got[0] - wanted[0]).abs() + (got[1] - wanted[1]).abs(), times, got));
        }
    }
    let (_, times, got) = fits.into_iter().min_by(|a, b| a.0.total_cmp(&b.0)).ok_or("nothing was simulated")?;
    print("send latency (ms)      p50      p75      p99\n");
    for (name, [p50, p75, p99]) in [("measured", wanted), ("simulated", got)] {
        print(&format!("{name:<17}{p50:>9.2}{p75:>9.2}{p99:>9.2}\n"));
    }
    let waited = |run| Ok::<f64, Failure>(percentiles(run, Some(RESTART_PROBE))?[2]);
    Ok((times, span((waited(&real)? - waited(&bare)?).max(0.0))))
}
