//! `tribunal hunt -- COMMAND`.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;
use tribunal_clusters::deterministic::DeterministicWorld;
use tribunal_language::Containers;

use clap::Args;
use tribunal_clusters::processes::Brokers;
use tribunal_hosts::process::Reaper;
use tribunal_language::files::LoadError;
use tribunal_language::{Seeds, Source, files};
use tribunal_program_hunt::{Accepted, ClusterFlags, Options, Problem, Template};
use tribunal_reports::program_hunt::{Finding, Outcome, ProgramHunt};
use tribunal_server::admin::NewTopic;

use super::args::{DEFAULT_OUT, MessageFormat, OutputArgs};
use super::hunt::{DEFAULT_BUDGET, fresh_seeds, places};
use super::hunt_args::{HuntArgs, MachineArgs, MergeArgs, Part, parse_budget};
use super::hunt_task::Task;
use super::interrupt::{self, INTERRUPTED};
use super::output::{one_line, print_line};
use super::real_time;
use super::select::Wrong;
use super::serve_args::listen_address;
use super::worlds::Chosen;
use super::{Exit, broker_settings, compose_project, json, print, say_error, serve_simulated};

const ANY_PORT: &str = "127.0.0.1:0";
const MAX_DELAY: Duration = Duration::from_secs(6);
const MAX_JOBS: usize = 256;
/// The percentage of its single faults that a hunt must inject by default.
const MIN_COVERAGE: u8 = 80;
/// The most further faults that the summary lists for a finding.
const MOST_LISTED: usize = 8;

#[derive(Debug, Args)]
#[command(next_help_heading = "Your own program")]
#[command(mut_group("encrypted", |tls| tls.requires("live")), mut_arg("sasl_users", |users| users.requires("live")))]
pub(crate) struct ProgramArgs {
    /// Start each trial from this scenario. One with an app and a delivery needs no command
    #[arg(long, value_name = "FILE", conflicts_with_all = ["brokers", "paths", "racks"])]
    pub(super) scenario: Option<PathBuf>,
    /// Run the trials in real time, with faults only at Kafka requests [default: simulated time, if the program passes in it]
    #[arg(long, conflicts_with_all = ["deterministic", "compose", "requests_only"], requires = "live")]
    pub(super) real_time: bool,
    /// Whether simulated time was chosen only as the default, so that real time may take its place.
    #[arg(skip)]
    pub(super) may_take_real_time: bool,
    /// Number of brokers [default: 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=9), requires = "live")]
    brokers: Option<u16>,
    /// Rack of each broker
    #[arg(long = "rack", value_name = "NAME,…", value_delimiter = ',', requires = "live")]
    racks: Vec<String>,
    /// Create a topic, such as orders:3:3; may be given several times
    #[arg(long, value_name = "NAME[:PARTITIONS[:REPLICAS]]", value_parser = parse_topic, requires = "live")]
    create: Vec<String>,
    /// A broker setting by Kafka's name; may be given several times
    #[arg(long, value_name = "NAME=VALUE", requires = "live")]
    config: Vec<String>,
    /// Read broker settings from a Kafka server.properties, except its addresses, folders and secrets
    #[arg(long, value_name = "FILE", requires = "live")]
    config_file: Option<PathBuf>,
    /// Also start a schema registry, on a free port unless one is given. Its URL is in SCHEMA_REGISTRY_URL
    #[arg(long, value_name = "HOST:PORT", num_args = 0..=1, default_missing_value = ANY_PORT, value_parser = listen_address, requires = "live")]
    registry: Option<SocketAddr>,
    /// Address of the first broker, for a program with a fixed one [default: free ports]
    #[arg(long, value_name = "HOST:PORT", value_parser = listen_address, requires = "live")]
    listen: Option<SocketAddr>,
    /// Also put the brokers' address in this variable, such as SPRING_KAFKA_BOOTSTRAP_SERVERS; may be given several times
    #[arg(long, value_name = "NAME", value_parser = tribunal_language::variable_name, requires = "live")]
    bootstrap_env: Vec<String>,
    /// Who answers Testcontainers: `stand-in` for the run's brokers and installed servers, or `docker` [default: the stand-in; in real
    /// time docker, if this computer has an engine]
    #[arg(long, value_name = "WHO", requires = "live")]
    containers: Option<Containers>,
    /// In simulated time: give the command the brokers, topics and databases of this Compose file; may be given several times
    /// [default: that of the working folder, for a command that fails without it]
    #[arg(long, value_name = "FILE", conflicts_with_all = ["scenario", "brokers", "racks"], requires = "live")]
    compose: Vec<PathBuf>,
    /// Run the whole command in each trial. In simulated time pytest, Maven, Go and the usual runners of Node.js otherwise run test by test
    #[arg(long, requires = "live")]
    whole_suite: bool,
    /// Address that clients are told to connect to, as for `serve`
    #[arg(long, value_name = "HOST:PORT", requires = "listen")]
    advertised: Option<String>,
    /// Allow an address that other machines can reach, as for `serve`
    #[arg(long, requires = "live")]
    allow_remote: bool,
    /// The cluster's id, as for `serve`
    #[arg(long, value_name = "ID", requires = "live")]
    cluster_id: Option<String>,
    /// Time after which a trial counts as hung [default: derived from the runs without faults]
    #[arg(long, value_name = "TIME", value_parser = parse_budget, requires = "live")]
    timeout: Option<Duration>,
    /// Longest delay of a response. Delays past a longer client timeout are left out [default: 6s, or in simulated time no
    /// limit]
    #[arg(long, value_name = "TIME", value_parser = parse_budget, requires = "live")]
    max_delay: Option<Duration>,
    /// End once each single fault has been tried, without combinations of faults
    #[arg(long, requires = "live")]
    single_faults: bool,
    /// Try only the faults at Kafka requests, without those at other calls, deploys, outages and unusual input
    #[arg(long, requires = "live")]
    requests_only: bool,
    /// The percentage of the single faults that must be injected. Without --budget the hunt goes on until then. Below it, a hunt that
    /// finds nothing has no verdict [default: 80]
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(0..=100), requires = "live")]
    min_coverage: Option<u8>,
    /// A file of known findings, each with a cause and a reason. They become warnings
    #[arg(long, value_name = "FILE", requires = "live")]
    accept: Option<PathBuf>,
    /// Accept the findings with this cause. `error-passed-on` and `fragile-test` together accept every failure that harms no record
    #[arg(long, value_name = "CAUSE,…", value_delimiter = ',', requires = "live")]
    allow: Vec<String>,
    /// Continue the hunt of this record: retry its findings, and skip the faults that it has passed. A missing file starts a new hunt
    #[arg(long = "continue", value_name = "RECORD", requires = "live")]
    pub(super) earlier: Option<PathBuf>,
    /// Also inject errors that clients do not retry, faults of admin requests, and faults of a test's own clients
    #[arg(long, requires = "live")]
    all_faults: bool,
    /// Aim no fault at this client.id, such as that of a test's set-up code; may be given several times
    #[arg(long, value_name = "ID", requires = "live")]
    skip_client: Vec<String>,
    #[command(flatten)]
    security: super::security::SecurityArgs,
    /// Search for faults that make this command fail. It finds the brokers in KAFKA_BOOTSTRAP_SERVERS
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

impl ProgramArgs {
    pub(super) fn is_given(&self) -> bool {
        self.scenario.is_some() || !self.command.is_empty()
    }

    /// The first given flag that cannot be simulated.
    fn flag_of_real_time(&self) -> Option<&'static str> {
        let flags = [
            (
                "--listen at another address than 127.0.0.1:9092",
                self.listen.is_some_and(|at| !serve_simulated::can_listen(at)),
            ),
            ("--advertised", self.advertised.is_some()),
            ("--allow-remote", self.allow_remote),
            ("--cluster-id", self.cluster_id.is_some()),
            (serve_simulated::OTHER_REGISTRY, self.registry.is_some_and(|at| !serve_simulated::can_be_registry(at))),
            ("TLS or SASL", !self.security.flags().is_empty()),
        ];
        flags.into_iter().find_map(|(flag, is_given)| is_given.then_some(flag))
    }

    /// Why simulated time cannot serve these options on this machine.
    pub(super) fn why_not_simulated(&self) -> Option<String> {
        let wants_docker = self.containers == Some(Containers::Docker);
        match self.flag_of_real_time().or(wants_docker.then_some("--containers docker")) {
            Some(flag) => Some(format!("{flag} cannot be simulated")),
            None => DeterministicWorld::check_platform().err().map(|why| why.to_string()),
        }
    }

    /// Whether a flag has a meaning only in simulated time.
    pub(super) fn needs_simulated_time(&self) -> bool {
        self.requests_only || !self.compose.is_empty()
    }
}

fn parse_topic(text: &str) -> Result<String, String> {
    text.parse::<NewTopic>().map(|_| text.to_owned())
}

pub(super) fn hunt(args: &HuntArgs, chosen: &Chosen<'_>, task: Option<&Task>) -> Exit {
    let (output, brokers) = (args.how.output, chosen.brokers());
    let mut options = match options(args, brokers, chosen.deterministic().is_some()) {
        Ok(options) => options,
        Err(wrong) => return args.machines.refuse("hunt", &wrong, output),
    };
    let program = &args.program;
    let is_open = program.scenario.is_none()
        && program.compose.is_empty()
        && program.brokers.is_none()
        && program.racks.is_empty();
    if is_open && chosen.deterministic().is_some() {
        options.project = compose_project::nearby().and_then(|(source, told)| {
            let unusable =
                |_| super::output::note("the Compose project in this folder cannot be used; --compose FILE says why");
            Some((options_for_scenario(args, Some(source), brokers, true).map_err(unusable).ok()?.template, told))
        });
    }
    if let Some(Err(why)) = interrupt::preparing(|| brokers.map(Brokers::install)) {
        say_error(why, output);
        return Exit::Failed;
    }
    let (_, file) = places(args.how.out.as_deref());
    if let Err(error) = std::fs::create_dir_all(file.parent().unwrap_or(Path::new(""))) {
        say_error(format!("cannot write {}: {error}; choose another --out", file.display()), output);
        return Exit::Failed;
    }
    let _reaper = Reaper::install(false);
    let (is_human, is_simulated) = (output.message_format == MessageFormat::Human, chosen.deterministic().is_some());
    let bar = super::progress::bar(1, "faults");
    if !is_human {
        bar.set_draw_target(indicatif::ProgressDrawTarget::hidden());
    }
    bar.enable_steady_tick(Duration::from_millis(500));
    let (is_announced, shown) = (AtomicBool::new(false), AtomicUsize::new(0));
    let (warned, seen) = (AtomicUsize::new(0), AtomicUsize::new(0));
    // A silent loss comes first, and may be found last.
    let must_wait = |found: &Finding| options.counts_records() && !found.is_silent_loss();
    let show = |found: &Finding| match is_human {
        true => print_finding(found),
        false => json::print(&json::Tagged { r#type: "finding", value: found }),
    };
    let progress = |record: &ProgramHunt, waiting: usize, activity: &str| {
        if let Some(task) = task.filter(|_| !record.attempts.is_empty() || !record.findings.is_empty()) {
            let save = |file: &Path| {
                let mut record = record.clone();
                record.wall_s = task.started.elapsed().as_secs_f64();
                record.write(file).map_err(|error| error.to_string())
            };
            let signatures = task.share(record.findings.len(), save).into_iter().flat_map(|others| others.signatures);
            tribunal_host::lock(&options.found_elsewhere).extend(signatures);
        }
        bar.set_length((record.attempts.len() + waiting) as u64);
        bar.set_position(record.attempts.len() as u64);
        bar.set_message(one_line(activity));
        if is_human && !record.traffic.is_empty() && !is_announced.swap(true, Ordering::Relaxed) {
            let requests: usize = record.traffic.iter().map(|(_, count)| count).sum();
            let (seconds, faults, seed) = (record.healthy_s, waiting, options.seeds.start);
            let unit = if is_simulated { "simulated s" } else { "s" };
            let then = if args.program.single_faults {
                String::new()
            } else {
                format!(", and combinations from seed {seed:#x}")
            };
            let line = format!(
                "passes without faults in {seconds:.1} {unit} with {requests} requests; trying {faults} single faults{then}\n"
            );
            bar.suspend(|| print(&line));
        }
        for (label, all, told) in [("warning", &record.warnings, &warned), ("a trial has failed", &record.seen, &seen)]
        {
            for line in all.iter().skip(told.swap(all.len(), Ordering::Relaxed)).filter(|_| is_human) {
                bar.suspend(|| print_line(format!("{label}: {line}")));
            }
        }
        let new = record.findings.iter().skip(shown.swap(record.findings.len(), Ordering::Relaxed));
        new.filter(|found| !must_wait(found)).for_each(|found| bar.suspend(|| show(found)));
    };
    let began = std::time::SystemTime::now();
    let (mut record, problem) = tribunal_program_hunt::hunt_program(&options, &INTERRUPTED, &progress);
    if interrupt::has_come() {
        // The next start of a task does what this one could not.
        record.problem = task.is_none().then(|| record.problem.take().unwrap_or("the hunt was interrupted".to_owned()));
    }
    bar.finish_and_clear();
    let has_time_left = args.budget.is_none_or(|budget| record.wall_s < budget.as_secs_f64());
    if let Some(why) = problem
        .as_ref()
        .filter(|_| program.may_take_real_time && has_time_left && task.is_none())
        .and_then(|problem| failure_of_simulation(&record, problem))
    {
        return real_time::hunt_again(why, output);
    }
    record.findings.iter().filter(|found| must_wait(found)).for_each(show);
    // The run of a finding is cancelled at Ctrl-C, and an earlier hunt may have left a folder.
    let has_run = runs_folder(args)
        .join("latest/verdict.json")
        .metadata()
        .and_then(|file| file.modified())
        .is_ok_and(|at| at >= began);
    // The hunt's report links to this run.
    if is_human
        && is_simulated
        && args.how.no_report
        && has_run
        && record.findings.last().is_some_and(|last| last.reproduced.1 > 1)
    {
        print_line(format!(
            "the run of the last finding, with its output: {}",
            runs_folder(args).join("latest").display()
        ));
    }
    match (conclude(&record, &file, !args.how.no_report, &args.machines, output), problem) {
        (Exit::Inconclusive, Some(Problem::Usage(_))) => Exit::Usage,
        (Exit::Inconclusive, Some(Problem::NoTraffic(_))) => Exit::NothingSelected,
        (Exit::Inconclusive, Some(Problem::Tool(_))) => Exit::Failed,
        (exit, _) => exit,
    }
}

/// Why a program has failed without faults in every simulated run, if real time may help.
fn failure_of_simulation<'p>(record: &ProgramHunt, problem: &'p Problem) -> Option<&'p str> {
    let (Problem::Unhealthy(why) | Problem::Usage(why)) = problem else { return None };
    let has_passed_once = !record.traffic.is_empty();
    if has_passed_once || interrupt::has_come() { None } else { why.lines().next() }
}

/// The parent of the run folders of simulated findings.
fn runs_folder(args: &HuntArgs) -> PathBuf {
    args.how.out.as_deref().map_or(DEFAULT_OUT.into(), |out| places(Some(out)).0)
}

fn simulated_template(args: &HuntArgs, scenario: Option<Source>, flags: &ClusterFlags) -> Result<Template, Wrong> {
    let program = &args.program;
    if let Some(flag) = program.flag_of_real_time() {
        serve_simulated::refuse(&[(flag, true)])?;
    }
    let mut more = serve_simulated::of_flags(&program.command, &program.bootstrap_env)?;
    (more.seed, more.out, more.has_report) =
        (args.seeds.map(|seeds| seeds.start), runs_folder(args), !args.how.no_report);
    let scenario = scenario.unwrap_or_else(|| flags.scenario("hunt"));
    more.record_folder = places(args.how.out.as_deref()).1.parent().map(Path::to_owned);
    Ok(Template::simulated(scenario, flags, more).map_err(LoadError::from)?)
}

fn options(args: &HuntArgs, brokers: Option<&Brokers>, is_simulated: bool) -> Result<Options, Wrong> {
    let program = &args.program;
    let scenario = program.scenario.as_deref().map(files::load).transpose().map_err(LoadError::from)?;
    let scenario = match &program.compose[..] {
        [] => scenario,
        _ if !is_simulated => return Err(Wrong::Usage("--compose needs --deterministic".to_owned())),
        files => {
            let (source, notes) = compose_project::read(files).map_err(Wrong::Usage)?;
            notes.into_iter().for_each(super::output::note);
            Some(source)
        }
    };
    let mut options = options_for_scenario(args, scenario, brokers, is_simulated)?;
    let accepted = program.accept.as_deref().map(Accepted::read).transpose().map_err(Wrong::Usage)?;
    options.accepted = accepted.unwrap_or_default().allowing(program.allow.clone());
    if let Some(path) = &program.earlier {
        options.earlier = record_to_continue(path, &options)?.map(Arc::new);
    }
    Ok(options)
}

/// The options without those that `--accept` and `--continue` read from files.
fn options_for_scenario(
    args: &HuntArgs,
    scenario: Option<Source>,
    brokers: Option<&Brokers>,
    is_simulated: bool,
) -> Result<Options, Wrong> {
    let cores =
        std::thread::available_parallelism().ok().filter(|_| is_simulated).map_or(1, |cores| cores.get().min(MAX_JOBS));
    let (program, jobs) = (&args.program, args.jobs.map_or(cores, usize::from));
    let target = broker_settings::Target::new(brokers, &program.security, program.allow_remote);
    let parsed = scenario.clone().and_then(|source| tribunal_language::Scenario::parse_live(source).ok());
    let of_serve = parsed.and_then(|(scenario, _)| scenario.live.serve.config).unwrap_or_default();
    let flags = ClusterFlags {
        brokers: program.brokers,
        racks: program.racks.clone(),
        create: program.create.clone(),
        config: broker_settings::for_hunt(program.config_file.as_deref(), &of_serve, &program.config, target)
            .map_err(Wrong::Usage)?,
        registry: program.registry.is_some(),
        has_config_file: program.config_file.is_some(),
    };
    let template = match is_simulated {
        true => simulated_template(args, scenario, &flags)?,
        false => Template::new(scenario, &flags).map_err(LoadError::from)?,
    };
    let template = template.with_containers(program.containers, !program.command.is_empty(), is_simulated);
    broker_settings::warn_of_replicas(&flags.config, template.scenario.plan.cluster.brokers as usize);
    let live = template.scenario.live();
    let mistakes = [
        (
            program.command.is_empty() && live.serve.command.is_none() && (live.apps.is_empty() || !live.has_checks()),
            "there is no program to test: add `-- COMMAND`, or an [[app]] with `verify` or a [[delivery]] to the scenario",
        ),
        (
            jobs > 1
                && !is_simulated
                && program.listen.iter().chain(&program.registry).any(|address| address.port() != 0),
            "trials cannot share a fixed port: leave out -j, or use port 0",
        ),
        (jobs > MAX_JOBS, "each job runs a cluster and your program: give -j 256 or less"),
    ];
    if let Some((_, why)) = mistakes.into_iter().find(|(is_made, _)| *is_made) {
        return Err(Wrong::Usage(why.to_owned()));
    }
    let passed_on = [
        ("--listen", Some(program.listen.map_or(ANY_PORT.to_owned(), |address| address.to_string()))),
        ("--registry", program.registry.map(|address| address.to_string()).filter(|address| address != ANY_PORT)),
        ("--advertised", program.advertised.clone()),
        ("--cluster-id", program.cluster_id.clone()),
    ];
    // The scenario of a simulated trial has all but the planted bugs.
    let passed_on = passed_on
        .into_iter()
        .filter(|_| !is_simulated)
        .chain(args.how.bugs.iter().map(|bug| ("--bug", Some(bug.id().to_owned()))));
    let passed_on = passed_on.chain(
        program.bootstrap_env.iter().filter(|_| !is_simulated).map(|name| ("--bootstrap-env", Some(name.clone()))),
    );
    let passed_on = passed_on.filter_map(|(flag, value)| Some([flag.to_owned(), value?])).flatten();
    let passed_on = passed_on.chain(program.security.flags()).chain(args.world.flags());
    // A simulated hunt gives the same results each time, unless it gets other seeds.
    let seeds =
        args.seeds.unwrap_or_else(|| if is_simulated { Seeds { start: 0, end: u64::MAX } } else { fresh_seeds() });
    let Part(part, parts) = args.partition.unwrap_or(Part(1, 1));
    Ok(Options {
        tribunal: std::env::current_exe().unwrap_or_else(|_| "tribunal".into()),
        template,
        serve_flags: passed_on.chain(program.allow_remote.then(|| "--allow-remote".to_owned())).collect(),
        command: program.command.clone(),
        budget: args.budget.or(args.seeds.is_none().then_some(DEFAULT_BUDGET)),
        timeout: program.timeout,
        max_delay: program.max_delay.unwrap_or(if is_simulated { Duration::MAX } else { MAX_DELAY }),
        seeds: seeds.start..seeds.end,
        part: (part, parts),
        jobs,
        fail_fast: args.fail_fast,
        shrink: !args.no_shrink,
        all_faults: program.all_faults,
        skipped_clients: program.skip_client.clone(),
        regressions: args.regressions.clone().unwrap_or_else(|| super::regressions::DEFAULT.into()),
        single_faults: program.single_faults,
        requests_only: program.requests_only,
        min_coverage: program.min_coverage.unwrap_or(MIN_COVERAGE),
        accepted: Accepted::default(),
        earlier: None,
        found_elsewhere: Arc::default(),
        has_default_jobs: args.jobs.is_none(),
        has_default_budget: args.budget.is_none() && args.seeds.is_none(),
        // Shards and later nights divide the faults of one command.
        by_test: !program.whole_suite && program.earlier.is_none() && args.partition.is_none(),
        logs: Some(places(args.how.out.as_deref()).1.with_file_name("logs")),
        project: None,
    })
}

/// Reads the record of `--continue`. `None` if there is none yet.
fn record_to_continue(path: &Path, options: &Options) -> Result<Option<ProgramHunt>, Wrong> {
    if !path.is_file() && !path.join("hunt.json").exists() {
        super::output::note(format!("there is no record at {}, so a new hunt begins", path.display()));
        return Ok(None);
    }
    let unusable = |why| Wrong::Usage(format!("{why}; check --continue, or remove the file"));
    let unknown = || Err(format!("{} is no record of a hunt in a program", path.display()));
    let record = ProgramHunt::read(path)
        .map_or_else(unknown, |read| read.map_err(|error| error.to_string()))
        .map_err(unusable)?;
    options.can_continue(&record).map_err(unusable)?;
    Ok(Some(record))
}

fn print_finding(found: &Finding) {
    let mut found = found.clone();
    let faults = found.faults.iter_mut().flat_map(|(request, fault)| [request, fault]);
    for text in faults.chain(&mut found.next).chain(&mut found.remedies).chain([&mut found.detail, &mut found.replay]) {
        *text = tribunal_language::text::message(&text);
    }
    print(&found.to_string());
    print_line(format!("  cause:  {}", found.signature));
}

/// Prints the summary, and writes the record, its page and the output for CI.
fn conclude(record: &ProgramHunt, file: &Path, page: bool, machines: &MachineArgs, output: OutputArgs) -> Exit {
    let written = record.write(file).and_then(|()| page.then(|| record.write_page(file)).transpose());
    let written = written.map_err(|error| error.to_string());
    match output.message_format {
        MessageFormat::Json => json::print(&json::Tagged { r#type: "hunt", value: record }),
        MessageFormat::Human if record.attempts.is_empty() && record.problem.is_some() => {}
        MessageFormat::Human => {
            print(&format!("HUNT {:.0}s  {}\n", record.wall_s, record.summary()));
            for found in &record.findings {
                let others = record.also_after(found);

                others.first().into_iter().for_each(|_| print_line(format!("  `{}` also follows:", found.signature)));
                others.iter().take(MOST_LISTED).for_each(|fault| print_line(format!("    {fault}")));
                if let more @ 1.. = others.len().saturating_sub(MOST_LISTED) {
                    print_line(format!("    and {more} more, which the report lists"));
                }
            }
            record.coverage.lines().iter().for_each(|line| print_line(format!("  {line}")));
            record.warnings.iter().for_each(|warning| print_line(format!("  warning: {warning}")));
            for doubt in
                record.attempts.iter().filter(|one| matches!(one.outcome, Outcome::Unconfirmed | Outcome::Waiting))
            {
                let faults: Vec<String> = doubt.faults.iter().map(|(at, fault)| format!("{fault} at {at}")).collect();
                print_line(format!("  {}: {}: {}", doubt.outcome.name(), faults.join(" and "), doubt.note));
            }
            written
                .iter()
                .filter(|page| page.is_none())
                .for_each(|_| print_line(format!("  record: {}", file.display())));
            written.iter().flatten().for_each(|page| print_line(format!("  report: {}", page.display())));
        }
    }
    record.problem.iter().chain(written.as_ref().err()).for_each(|why| say_error(why, output));
    let exit = match () {
        () if record.findings.iter().any(|found| found.property.is_some()) => Exit::Violation,
        () if !record.findings.is_empty() || !record.failing_tests.is_empty() => Exit::CommandFailed,
        () if written.is_err() => Exit::Failed,
        () if record.problem.is_some() => Exit::Inconclusive,
        () => Exit::AllHeld,
    };
    let table = record.overview(super::ci::verdict(exit)).step_summary(written.ok().flatten().as_deref());
    machines.finish_with(record.suite(), Some(table), exit, output)
}

/// Combines the parts of a hunt in a program. `None` if no record is of that kind.
pub(super) fn merge(args: &MergeArgs, out: &Path, unfinished: Option<String>) -> Option<Exit> {
    let records: Vec<_> =
        args.shards.iter().map(|path| Some(ProgramHunt::read(path)?.map_err(|error| error.to_string()))).collect();
    let mut whole = records
        .iter()
        .flatten()
        .min_by_key(|record| record.is_err())?
        .clone()
        .unwrap_or_else(|_| ProgramHunt::default());
    let mut wrong = Vec::from_iter(unfinished);
    for (path, record) in args.shards.iter().zip(records) {
        let record = record.unwrap_or_else(|| Err(format!("{}: no record of a hunt in a program", path.display())));
        wrong.extend(record.and_then(|record| whole.merge(record).map_err(|error| error.to_string())).err());
    }
    wrong.extend(whole.missing().map(|(part, parts)| format!("parts are missing, such as hash:{part}/{parts}")));
    if whole.parts.is_empty() {
        say_error(wrong.join("; "), args.output);
        return Some(Exit::BadFile);
    }
    whole.problem = whole.problem.into_iter().chain(wrong.clone()).reduce(|all, why| format!("{all}; {why}"));
    if args.output.message_format == MessageFormat::Human {
        whole.findings.iter().for_each(print_finding);
    }
    // The page links to the reports of findings that are beside it.
    for (found, shard) in whole.findings.iter().flat_map(|found| args.shards.iter().map(move |shard| (found, shard))) {
        let folders = [if shard.is_dir() { Some(&**shard) } else { shard.parent() }, out.parent()];
        let [from, to] =
            folders.map(|folder| Finding::report_in(folder.unwrap_or(Path::new("")), found.scenario.as_ref()));
        _ = std::fs::read(from).and_then(|page| {
            std::fs::create_dir_all(to.with_file_name("")).and_then(|()| tribunal_reports::whole_file::write(&to, page))
        });
    }
    let exit = conclude(&whole, out, true, &args.machines, args.output);
    Some(if wrong.is_empty() { exit } else { Exit::BadFile })
}
