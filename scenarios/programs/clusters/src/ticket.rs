//! A run as a bug report in Markdown, without local paths and secrets.

use std::fs;
use std::sync::LazyLock;

use regex_lite::{Captures, Regex};
use tribunal_contract::SortedSet;
use tribunal_language::command::CommandLine;
use tribunal_reports::secrets::Secrets;
use tribunal_reports::words::describe_world;
use tribunal_reports::{Finding, LogLevel, OutputLine, ReportError, RunFolder};
use tribunal_world::hosted::WORLD_FILE;

use crate::deterministic::DeterministicWorld;
use crate::processes::Brokers;

/// The most lines of the log, and the most after one warning that belong to it.
const MOST_LINES: usize = 80;
const TRACE_LINES: usize = 8;

/// What stands before an absolute path, its first name, and the rest of it.
static PATH: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(?m)(^|file://|[\s"'`=(\[,:<>]|\s-\w)(/[\w.-]+)((?:/[^\s"'`:,;()\[\]/\\]+)+)"#)
        .expect("the pattern is valid")
});

/// Leaves of each path of this computer what is below the working folder, or else its last name.
fn without_local_paths(text: &str) -> String {
    let working = std::env::current_dir().ok().filter(|folder| folder.parent().is_some());
    let text = working.map_or(text.to_owned(), |folder| text.replace(&format!("{}/", folder.display()), "./"));
    let shortened = PATH.replace_all(&text, |found: &Captures<'_>| {
        // The path of a URL or of a simulated host is no folder here. A copied run may have the home folders of another system.
        let is_local = !["/bin", "/dev", "/etc", "/proc"].contains(&&found[2])
            && (fs::exists(&found[2]).unwrap_or(true) || ["/Users", "/builds", "/home"].contains(&&found[2]));
        match found[3].rsplit_once('/') {
            Some(("", _)) if ["/Users", "/home"].contains(&&found[2]) => format!("{}~", &found[1]),
            Some((_, name)) if is_local => format!("{}…/{name}", &found[1]),
            _ => found[0].to_owned(),
        }
    });
    shortened.into_owned()
}

/// A code block that no text can end early.
fn block(language: &str, lines: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let text = String::from_iter(
        lines.into_iter().map(|line| line.as_ref().replace(|one: char| one.is_control() && one != '\t', " ") + "\n"),
    );
    let fence = "`".repeat(text.split(|one| one != '`').map(str::len).fold(2, usize::max) + 1);
    if text.is_empty() { text } else { format!("{fence}{language}\n{text}{fence}\n") }
}

/// The lines that steps quote, and the first warning or error of each kind from the first step on, each with its stack trace.
fn excerpt(lines: &[OutputLine], findings: &[Finding]) -> Vec<String> {
    let steps = Vec::from_iter(findings.iter().flat_map(|finding| &finding.steps));
    let (from, mut seen, mut chosen) =
        (steps.iter().map(|step| step.time_s).reduce(f64::min).unwrap_or(0.0), SortedSet::new(), SortedSet::new());
    let is_quoted = |line: &OutputLine| {
        let message = line
            .text
            .split_once(" - ")
            .map_or(&*line.text, |(_, message)| message.split_once("] ").map_or(message, |(_, rest)| rest));
        let start = &message[..message.floor_char_boundary(24)];
        start.len() > 8
            && steps.iter().any(|step| {
                (line.time_s - step.time_s).abs() < 1e-3
                    && step.text.starts_with(&line.process)
                    && step.text.contains(start)
            })
    };
    let later = lines.iter().enumerate().filter(|(_, line)| line.time_s >= from);
    for (index, line) in later
        .clone()
        .filter(|(_, line)| is_quoted(line))
        .chain(later.filter(|(_, line)| line.level() >= Some(LogLevel::Warning)))
    {
        if chosen.len() < MOST_LINES && seen.insert(format!("{:.160}", line.text.replace(char::is_numeric, ""))) {
            let trace = (index + 1..)
                .zip(&lines[index + 1..])
                .take_while(|(_, next)| next.process == line.process && next.text.starts_with([' ', '\t']));
            chosen.extend(trace.take(TRACE_LINES).map(|(at, _)| at).chain([index]));
        }
    }
    chosen
        .into_iter()
        .map(|index| &lines[index])
        .map(|line| format!("{:8.3} s  {}  {:.500}", line.time_s, line.process, line.plain_text()))
        .collect()
}

/// # Errors
/// If the folder is damaged, or its run has no violation.
pub fn ticket(folder: &RunFolder) -> Result<String, ReportError> {
    let read = |name: &str| fs::read_to_string(folder.path().join(name));
    let wrong = |why: String| ReportError::Corrupt { path: folder.path().to_owned(), why };
    let (verdict, mut answer) = (folder.read_verdict()?, folder.read_answer()?);
    if answer.findings.is_empty() {
        answer.findings.extend(
            verdict
                .violations
                .iter()
                .chain(&verdict.expected)
                .map(|one| Finding::of_violation(&one.property, &one.detail, &one.chain)),
        );
    }
    let first =
        answer.findings.first().or(answer.outage.as_ref()).ok_or_else(|| {
            wrong("this run has no violation and no outage to report; choose a failed one".to_owned())
        })?;
    let findings = if answer.findings.is_empty() { std::slice::from_ref(first) } else { &answer.findings };
    let plan = read("plan.toml")
        .map_err(|error| error.to_string())
        .and_then(|text| text.parse::<toml_edit::DocumentMut>().map_err(|error| error.message().to_owned()));
    let plan = plan.map_err(|why| wrong(format!("plan.toml: {why}")))?.to_string();
    let (plan, secrets) = Secrets::remove_with(&plan, &tribunal_server::settings::may_be_secret);

    let world = read(WORLD_FILE).unwrap_or_default();
    let (is_deterministic, brokers) = (
        world.starts_with(DeterministicWorld::NAME),
        world.lines().rfind(|name| *name != DeterministicWorld::NAME).unwrap_or("sim"),
    );
    let has_own_build = !Brokers::stored_homes(folder.path()).map_err(|error| wrong(error.to_string()))?.is_empty();
    let is_simulated = is_deterministic || ["madsim", "sim", "turmoil"].contains(&brokers);
    let mut versions = vec![format!(
        "{}{}",
        describe_world(brokers, is_simulated),
        if has_own_build { ", from a local build" } else { "" }
    )];
    versions.extend(
        answer
            .versions
            .iter()
            .map(|(name, version)| format!("{name} {version}"))
            .chain([format!("Tribunal {}", verdict.tribunal)]),
    );
    let mut replay = match brokers {
        tribunal_service::conclusion::Conclusion::WORLD => {
            CommandLine::in_any_world("serve").option("--scenario", "plan.toml")
        }
        _ => CommandLine::in_any_world("replay")
            .word("plan.toml")
            .option("--world", brokers)
            .flag("--deterministic", is_deterministic),
    };
    for (flag, value) in
        verdict.bugs.iter().map(|bug| ("--bug", bug.as_str())).chain(has_own_build.then_some(("--kafka-home", "DIR")))
    {
        replay = replay.option(flag, value);
    }

    let title = without_local_paths(&secrets.hide(&first.harm));
    let title = String::from_iter(title.chars().take(160).flat_map(|one| {
        "\\`*<>[]@&".contains(one).then_some('\\').into_iter().chain([if one.is_control() { ' ' } else { one }])
    }));
    let story = findings.iter().flat_map(|finding| finding.lines("")).map(|line| line.trim_end().replacen("  ", "", 1));
    let sections = [
        (
            "What happens",
            block(
                "text",
                story.chain(answer.figures.as_ref().map(|figures| figures.line())).chain(answer.errors_line()),
            ),
        ),
        ("Versions", block("text", versions)),
        ("Log", block("text", excerpt(&folder.read_output()?, findings))),
        ("Settings of broker 1", block("properties", read("broker-1.properties").unwrap_or_default().lines())),
        ("Notes of the run", block("text", answer.cautions.iter().chain(&verdict.notes))),
    ];
    let sections = String::from_iter(
        sections.iter().filter(|(_, body)| !body.is_empty()).map(|(name, body)| format!("\n## {name}\n\n{body}")),
    );
    let variables = String::from_iter(secrets.names().map(|name| format!("{name}=… ")));
    let (command, plan) = (block("sh", [variables + &replay.finish()]), block("toml", plan.lines()));
    Ok(without_local_paths(&format!(
        "# {title}\n{}\n## Reproduce it\n\nThe plan has all settings of topics and clients. Save it as `plan.toml`, complete any path that begins with `…`, \
         and run:\n\n{command}\n<details><summary>plan.toml</summary>\n\n{plan}\n</details>\n",
        secrets.hide(&sections)
    )))
}
