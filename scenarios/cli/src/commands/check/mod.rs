//! `tribunal check`.

mod replay;
mod report;
mod searches;

use std::path::Path;
use std::sync::Arc;

use tribunal_checker::configuration::Subject;
use tribunal_checker::{World, explore};
use tribunal_reports::cases::Suite;
use tribunal_reports::overview::{Cell, Grade, Overview, Row};
use tribunal_reports::words::count;

use super::args::{CheckArgs, MessageFormat};
use super::configurations::selected;
use super::output::print_line;
use super::worlds::Chosen;
use super::wrong::say_error;
use super::{Exit, ci, interrupt};

pub(super) use self::replay::replay;

/// The default folder of counterexamples.
const OUT: &str = "target/tribunal/check";

/// Checks the configurations and scenarios one after the other. The exit code is that of the worst result.
pub(super) fn check(args: &CheckArgs, chosen: &Chosen<'_>) -> Exit {
    let output = args.output;
    let (configs, subjects) = match selected(args) {
        Ok(selected) => selected,
        Err(wrong) => return args.machines.refuse("check", &wrong, output),
    };
    if let Some(address) = &args.explore {
        let [config] = &configs[..] else {
            say_error("--explore shows one configuration: name it", output);
            return Exit::Usage;
        };
        let Subject::Parts(config) = config.subject() else {
            say_error("--explore cannot show whole brokers; `replay` makes a page of their counterexample", output);
            return Exit::Usage;
        };
        let world = Arc::new(World::new(config.clone()));
        // The Explorer starts before the first state.
        print_line(format!("{}: http://{address}/#/steps/0 (end with ctrl-c)", config.name));
        super::progress::stop();
        return match explore(world, address) {
            Ok(()) => Exit::AllHeld,
            Err(error) => {
                say_error(format!("{address}: {error}"), output);
                Exit::Failed
            }
        };
    }
    if let Err(why) = chosen.install(&[]) {
        say_error(why, output);
        return args.machines.finish("check", Vec::new(), Exit::Failed, output);
    }
    let out = args.out.as_deref().unwrap_or(Path::new(OUT));
    if let Some(baseline) = &args.baseline {
        return super::tolerance::gate::check(baseline, &subjects, args, chosen, out);
    }
    let of_configs = searches::check_all(&configs, args, out);
    let mut rows = Vec::from_iter(of_configs.iter().map(|(.., row)| (row.clone(), 1)));
    let (of_topics, summary) = super::tolerance::check(&subjects, args, chosen, out);
    let (exits, cases): (Vec<_>, _) =
        of_configs.into_iter().map(|(exit, case, _)| (exit, case)).chain(of_topics).unzip();
    let worst = [Exit::Violation, Exit::Failed, Exit::Inconclusive].into_iter().find(|exit| exits.contains(exit));
    let exit = interrupt::exit(worst.unwrap_or(Exit::AllHeld));
    let is_left = |name: &&str| rows.iter().all(|(row, _)| row.name != *name);
    let left = Vec::from_iter(configs.iter().map(|config| config.name()).filter(is_left));
    let left = left.into_iter().chain(subjects.iter().skip(summary.scenarios).map(|subject| subject.name.as_str()));
    rows.extend(left.map(|name| (Row::new(name, Cell::new(Grade::Missing, "not run")), 1)));
    rows.extend(summary.rows(subjects.len() > 1));
    let mut overview = overview(rows, summary.columns(), if subjects.is_empty() { "configuration" } else { "topic" });
    (overview.verdict, overview.is_interrupted) = (ci::verdict(exit), interrupt::has_come());
    overview.notes = summary.notes(subjects.len() > 1);
    let page = ci::write_page(&overview, out);
    // The output of a single configuration says all that its page does.
    if output.message_format == MessageFormat::Human && (configs.len() > 1 || !subjects.is_empty()) {
        page.iter().for_each(|page| print_line(format!("report: {}", page.display())));
    }
    let table = overview.step_summary(page.as_deref());
    args.machines.finish_with(Suite { name: "check", cases }, Some(table), exit, output)
}

/// The table of rows that each stand for a number of topics or configurations.
fn overview(mut rows: Vec<(Row, usize)>, columns: Vec<String>, kind: &'static str) -> Overview {
    let counts = ci::counts(rows.iter().map(|(row, things)| (row.result.grade, *things)));
    let all = count(rows.iter().map(|(_, things)| *things as u64).sum(), kind);
    rows.iter_mut().for_each(|(row, _)| row.cells.resize(columns.len(), Cell::new(Grade::Missing, "")));
    let mut overview = Overview::new("check", kind, rows.into_iter().map(|(row, _)| row).collect());
    overview.headline = format!("{all} ({counts})");
    if !columns.is_empty() {
        overview.legend = "Below each harm are the fewest faults that do it. An empty cell does not apply.".to_owned();
    }
    overview.columns = columns;
    overview
}
