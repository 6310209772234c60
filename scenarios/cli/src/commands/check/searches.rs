//! The searches of `tribunal check` for configurations and their variants, and their order.

use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tribunal_checker::brokers::{self, Story};
use tribunal_checker::configuration::{Configuration, Subject};
use tribunal_checker::{CheckConfig, Order, Search, State, Stopped, World};
use tribunal_language::command::CommandLine;
use tribunal_reports::cases::Case;
use tribunal_reports::overview::Row;
use tribunal_reports::thousands;
use tribunal_world::Script;

use super::report::{Counterexample, Searched, known_states, report};
use crate::commands::args::{CheckArgs, CheckOrder, MessageFormat};
use crate::commands::output::{note, print_line};
use crate::commands::wrong::{PathError, say_error};
use crate::commands::{Exit, ci, interrupt, progress};

/// The states of a short search: generated ones of parts, and sequences of events of whole brokers. A count gives the same result
/// on every machine. Both take about a tenth of a second.
const SHORT: (u64, u64) = (50_000, 200);

/// Checks the configurations. If none was named, each first gets a short search, so that a shallow mistake shows at once.
pub(super) fn check_all(configs: &[Configuration], args: &CheckArgs, out: &Path) -> Vec<(Exit, Case, Row)> {
    let none_was_named = args.configurations.is_empty();
    let ends_check = |exit: Exit| args.fail_fast && exit == Exit::Violation;
    let mut results = Vec::new();
    // The configurations that still need their full search, each with the short searches of itself and its variants.
    let mut pending = Vec::new();
    for config in configs.iter().take_while(|_| !interrupt::has_come()) {
        if !none_was_named {
            pending.push((config, Vec::new()));
            continue;
        }
        let with_variants = std::iter::once(config.clone()).chain(config.variants());
        match search_each(with_variants, |one| short(one, args)) {
            Ok(short_searches) => pending.push((config, short_searches)),
            Err(failed) => {
                let (exit, case, row) = conclude(&failed, &[], args, out);
                results.push((exit, case, row));
                if ends_check(exit) {
                    return results;
                }
            }
        }
    }
    if none_was_named {
        print_short_searches(&pending, args);
    }
    for (config, short_searches) in pending.into_iter().take_while(|_| !interrupt::has_come()) {
        let (found, variants) = search_with_variants(config, short_searches, args);
        let (exit, case, row) = conclude(&found, &variants, args, out);
        results.push((exit, case, row));
        if ends_check(exit) {
            break;
        }
    }
    results
}

/// Says how many configurations have passed. The searches of each begin with its own, and the rest are those of its variants.
fn print_short_searches(passed: &[(&Configuration, Vec<Searched>)], args: &CheckArgs) {
    if passed.is_empty() || interrupt::has_come() || args.output.message_format != MessageFormat::Human {
        return;
    }
    let variants: usize = passed.iter().map(|(_, searches)| searches.len() - 1).sum();
    print_line(format!(
        "a short breadth-first search found nothing in {} configurations and their {variants} variants",
        passed.len()
    ));
}

/// Searches a configuration fully, and then its variants. Returns the first search with a counterexample and no variants, or else
/// the full search and those of the variants. `short_searches` are earlier ones, of the configuration and then of its variants.
fn search_with_variants(
    config: &Configuration,
    short_searches: Vec<Searched>,
    args: &CheckArgs,
) -> (Searched, Vec<Searched>) {
    let full_search = search_fully(config, args);
    if full_search.counterexample.is_some() {
        return (full_search, Vec::new());
    }
    let variants = if args.time.is_some() {
        search_each(config.variants(), |one| Search { order: Order::Breadth, ..asked(one, args) })
    } else if args.configurations.is_empty() {
        // The variants have had their short searches already.
        Ok(short_searches.into_iter().skip(1).collect())
    } else {
        search_each(config.variants(), |one| short(one, args))
    };
    match variants {
        Ok(held) => (full_search, held),
        Err(failed_variant) => (*failed_variant, Vec::new()),
    }
}

/// Writes the plan of a search's counterexample, if it has one, and prints the result. Returns the exit code and the entries for CI.
fn conclude(found: &Searched, variants: &[Searched], args: &CheckArgs, out: &Path) -> (Exit, Case, Row) {
    let written_plan = match &found.counterexample {
        Some(counterexample) => write_plan(&counterexample.script, out).map(Some),
        None => Ok(None),
    };
    let mut replay_command = None;
    let (exit, text) = match written_plan {
        Ok(plan) => {
            replay_command = plan.as_ref().map(|plan| CommandLine::new("replay").path(plan).finish());
            report(found, variants, plan.as_deref(), args.output)
        }
        Err(error) => {
            say_error(&error, args.output);
            (Exit::Failed, error.to_string())
        }
    };
    let case = ci::case(found.config.name(), exit, &text);
    let mut row = ci::row(exit, &case);
    row.command = replay_command;
    (exit, case, row)
}

/// The search that the flags ask for.
fn asked(config: &Configuration, args: &CheckArgs) -> Search {
    let order = match args.order {
        Some(CheckOrder::Breadth) => Order::Breadth,
        Some(CheckOrder::Depth) => Order::Depth,
        // With a planted bug, the user wants a short counterexample.
        None if !args.bugs.is_empty() => Order::Breadth,
        None => Order::Depth,
    };
    Search { order, limit: args.limit.unwrap_or(config.limit()), time: args.time.map(Duration::from_secs) }
}

fn short(config: &Configuration, args: &CheckArgs) -> Search {
    let (asked, (of_parts, of_brokers)) = (asked(config, args), SHORT);
    let limit = if matches!(config.subject(), Subject::Parts(_)) { of_parts } else { of_brokers };
    Search { order: Order::Breadth, limit: limit.min(asked.limit), ..asked }
}

/// The results of all, or that of the first with a counterexample.
fn search_each(
    configs: impl IntoIterator<Item = Configuration>,
    how: impl Fn(&Configuration) -> Search,
) -> Result<Vec<Searched>, Box<Searched>> {
    let each =
        configs.into_iter().take_while(|_| !interrupt::has_come()).map(|config| search(&config, how(&config), false));
    each.map(|found| if found.counterexample.is_some() { Err(Box::new(found)) } else { Ok(found) }).collect()
}

fn search_fully(config: &Configuration, args: &CheckArgs) -> Searched {
    let how = asked(config, args);
    if args.output.message_format == MessageFormat::Human {
        if std::io::stderr().is_terminal() {
            note(format!("checking {}, {} …", config.name(), how.order));
        }
        // With a budget the time ends the search, and the result has a better estimate.
        if how.time.is_none() {
            announce(config, how.limit);
        }
    }
    let found = search(config, how, known_states(config).is_none());
    // Depth first finds a long counterexample, so a breadth-first search looks for one that people can read.
    let is_long = how.order == Order::Depth && found.counterexample.is_some();
    let shorter = is_long.then(|| search(config, Search { order: Order::Breadth, ..how }, false));
    shorter.filter(|shorter| shorter.counterexample.is_some()).unwrap_or(found)
}

/// Warns before a search that it cannot finish, if that is known or likely. A search generates every distinct state at
/// least once.
fn announce(config: &Configuration, limit: u64) {
    let (states, how) = match (known_states(config), config.subject()) {
        (Some(states), _) => (states, ""),
        (None, Subject::Parts(parts)) if let Some(guess) = World::new(parts.clone()).estimate() => {
            (guess.states as u64, "about, by a guess, ")
        }
        (None, _) => return,
    };
    if states > limit {
        let (name, states, limit) = (config.name(), thousands(states), thousands(limit));
        print_line(format!(
            "{name}: cannot finish: it has {how}{states} distinct states, and the limit is {limit} generated ones"
        ));
    }
}

/// With `estimates`, a search of parts that reaches its limit also estimates the number of states.
fn search(config: &Configuration, how: Search, estimates: bool) -> Searched {
    progress::stage(format!("checking {}, {}", config.name(), how.order));
    match config.subject() {
        Subject::Brokers(whole) => search_brokers(config, whole, how),
        Subject::Parts(parts) => search_parts(config, parts, how, estimates),
    }
}

fn search_parts(config: &Configuration, parts: &CheckConfig, how: Search, estimates: bool) -> Searched {
    let world = Arc::new(World::new(parts.clone()));
    let found = if estimates { world.search(how) } else { world.search_without_estimate(how) };
    let counterexample = match &found.stopped {
        Stopped::Violation { violation, path } => Some(Counterexample {
            violation: (**violation).clone(),
            script: Script::of(&world, config.text(), path, violation),
            start: parts.start_in_words().collect(),
            steps: world.in_words(path),
            state: (path.iter().try_fold(world.init(), |state, action| world.after(&state, *action)))
                .map_or_else(String::new, |state| format!("{:?}", State { violation: None, ..state })),
            wrong_beliefs: world.wrong_beliefs(path, violation),
        }),
        _ => None,
    };
    Searched {
        config: config.clone(),
        counterexample: counterexample.map(Counterexample::with_last_step),
        is_exhausted: matches!(found.stopped, Stopped::Exhausted),
        distinct: found.unique,
        generated: found.generated,
        depth: found.depth,
        took: found.took,
        never: found.never,
        estimate: found.estimate,
        has_excused_loss: world.bench.has_excused_loss(),
        late_requests: 0,
    }
}

fn search_brokers(config: &Configuration, whole: &brokers::Config, how: Search) -> Searched {
    let found = brokers::search(whole, how);
    let counterexample = found.violation.map(|(violation, path)| {
        let story = Story::of(whole, &path).expect("the search makes only moves that fit its configuration");
        Counterexample {
            script: Script::of_brokers(config, &path, &violation),
            violation,
            start: Vec::new(),
            steps: story.steps.iter().map(|step| step.text.clone()).collect(),
            state: story.last_state(),
            wrong_beliefs: story.beliefs,
        }
    });
    Searched {
        config: config.clone(),
        counterexample: counterexample.map(Counterexample::with_last_step),
        is_exhausted: found.is_exhausted,
        distinct: found.states,
        generated: found.states,
        depth: found.depth,
        took: found.took,
        never: found.never,
        estimate: None,
        has_excused_loss: found.has_excused_loss,
        late_requests: found.late_requests,
    }
}

fn write_plan(script: &Script, out: &Path) -> Result<PathBuf, PathError> {
    let path = tribunal_reports::own_file::scenario_place(&out.join(&script.check).join("plan.toml"));
    let written = tribunal_reports::own_file::write_scenario(&path, &script.to_toml());
    written.map(|()| path.clone()).map_err(|error| PathError::new(&path, error))
}
