//! What `serve` says about its program and its scenario, and the exit code that follows.

use std::fmt;

use tribunal_model::Property;
use tribunal_service::conclusion::Conclusion;
use tribunal_service::ending::Ending;
use tribunal_service::run::observed::Observed;

use super::output::note;
use super::serving_error::ServingError;
use super::wrong::fail;
use super::{Exit, interrupt, worlds};

/// What a run has shown, for other programs.
#[derive(Default)]
pub(super) struct Results {
    /// The verdict as it was printed.
    pub(super) text: String,
    /// What a trial hands back to its hunt.
    pub(super) observed: Observed,
}

/// Reports a failure of a command beside the program. It says nothing about the program.
pub(super) fn unusable(error: impl fmt::Display, results: &mut Results) -> Exit {
    let why = error.to_string();
    results.observed = Observed::unusable(why.clone());
    results.text += &format!("{why}\n");
    exit_of(&Ending::NotStarted(why), results)
}

/// Says how the program has ended.
pub(super) fn exit_of(ending: &Ending, results: &mut Results) -> Exit {
    match ending {
        Ending::Passed | Ending::Aborted => Exit::AllHeld,
        Ending::Failed(why) | Ending::Hung(why) => {
            results.text = format!("{why}\n");
            fail(Exit::CommandFailed, why)
        }
        Ending::NotStarted(why) => fail(Exit::Usage, why),
    }
}

/// Says how the program or the cluster has ended, and returns the exit code so far.
pub(super) fn exit_at_end(ending: &Result<Ending, ServingError>, results: &mut Results) -> Exit {
    // The signal has reached the command too, so its end says nothing about it.
    if interrupt::has_come() {
        results.text = "interrupted before the program had ended\n".to_owned();
        return Exit::Inconclusive;
    }
    match ending {
        Ok(ending) => exit_of(ending, results),
        Err(error) => fail(Exit::Failed, error),
    }
}

/// Says what a scenario has shown. `exit` is the result of everything else, and a broken property counts more.
pub(super) fn report_verdict(conclusion: &Conclusion, exit: Exit, results: &mut Results) -> Exit {
    let verdict = &conclusion.verdict;
    results.observed.violations = verdict.violations.clone();
    // A program that has failed need not have shown what the scenario expects.
    if exit == Exit::AllHeld {
        let unmet = verdict.missing.iter().map(|what| (Property::Expect.to_string(), what.clone()));
        results.observed.violations.extend(unmet);
    }
    let mut lines = Vec::from_iter(conclusion.findings.lines().map(str::to_owned));
    lines.extend(verdict.violations.iter().map(|(property, sentence)| format!("VIOLATION {property}: {sentence}")));
    lines.extend(verdict.missing.iter().map(|what| format!("MISSING {what}")));
    lines.extend(conclusion.summary.iter().cloned());
    lines.extend(verdict.unstruck.iter().map(|what| format!("warning: {what}")));
    lines.extend(verdict.caveat().iter().map(|what| format!("warning: {what}")));
    let (last_line, exit) = last_line(conclusion, exit);
    lines.push(last_line);
    for line in lines {
        note(&line);
        results.text += &format!("{line}\n");
    }
    exit
}

/// The line that begins with PASS, FAIL or INCONCLUSIVE, and its exit code. `exit` is the result without the scenario's checks.
fn last_line(conclusion: &Conclusion, exit: Exit) -> (String, Exit) {
    let verdict = &conclusion.verdict;
    let (word, reason, exit) = match exit {
        _ if !verdict.violations.is_empty() => ("FAIL", "a property was violated", Exit::Violation),
        Exit::AllHeld if !verdict.missing.is_empty() => ("FAIL", "the run did not show what it must", Exit::Violation),
        Exit::AllHeld if let Some(why) = &conclusion.inconclusive => ("INCONCLUSIVE", &**why, Exit::Inconclusive),
        Exit::Inconclusive => ("INCONCLUSIVE", "every broker property held until the interruption", exit),
        Exit::AllHeld => ("PASS", "every broker property held", exit),
        _ => ("FAIL", "every broker property held, but see the error above", exit),
    };
    // Brokers in child processes show less, so only some of their properties are checked.
    let reason = if worlds::runs_in_real_time() { reason.replace("broker", "checked") } else { reason.to_owned() };
    let faults = if verdict.faults == 1 { "1 fault".to_owned() } else { format!("{} faults", verdict.faults) };
    let allowed = if verdict.allowed > 0 { format!(", {} allowed violations", verdict.allowed) } else { String::new() };
    (format!("{word} {faults}, {reason}{allowed}"), exit)
}
