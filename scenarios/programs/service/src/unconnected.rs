//! Decides what a run means whose program has succeeded without connecting to a broker, as a cached `go test` does.

use tribunal_language::Plan;
use tribunal_world::run::Trial;

/// The path of a scenario that has no file.
pub const FLAGS: &str = "the cluster flags";

/// What a user can do about such a program.
pub const CONNECT: &str = "It must read its brokers from KAFKA_BOOTSTRAP_SERVERS, or from a variable that --bootstrap-env \
                                  names; for a fixed address, give --listen 127.0.0.1:9092. Turn off cached test results, as \
                                  with `go test -count=1`";

/// Makes the run inconclusive if it was to test its command, and otherwise adds a note. `given` is the command after `--` of a
/// run in real time.
pub fn mark(plan: &Plan, given: &[String], trial: &mut Trial) {
    let command = if given.is_empty() { plan.live.serve.command.as_deref() } else { Some(given) };
    let (is_timer, has_workloads) = (command.is_some_and(is_timer), !plan.workloads.is_empty());
    let is_only_of_workloads = plan.live.apps.is_empty() && (command.is_none() || is_timer && has_workloads);
    let has_only_apps = command.is_none() && plan.topics.is_empty();
    if is_only_of_workloads || has_only_apps || !trial.violations.is_empty() {
        return;
    }
    // `serve` also provides a cluster to commands that need not use it.
    let is_test = match given {
        [] => command.is_some() && plan.path != FLAGS,
        _ => !is_timer && !plan.faults.is_empty(),
    };
    let why = format!("the program never connected to the cluster, so this run has not tested it. {CONNECT}");
    match is_test {
        true => _ = trial.limit.get_or_insert(why),
        false => trial.notes.insert(0, why),
    }
}

/// Whether a command only decides how long the cluster stays up, as `sleep 60` does.
fn is_timer(command: &[String]) -> bool {
    let program = match command {
        [shell, flag, script] if shell.ends_with("sh") && flag == "-c" => {
            script.rsplit([';', '&', '|', '\n']).find_map(|last| last.split_whitespace().next())
        }
        _ => command.first().map(String::as_str),
    };
    matches!(program.and_then(|path| path.rsplit('/').next()), Some("read" | "sleep" | "true"))
}
