//! The result of a hunt in the formats of other programs: JUnit XML, GitHub annotations, GitHub step summaries.

use crate::files::hunt::{FailureRecord, HuntRecord};
use crate::pages::cases::{Case, Failure, JunitError, Suite};
use crate::text::{markdown, markdown_code};
use crate::words::count;

/// JUnit XML with a case for each failure, or one passing case if there is no failure.
///
/// # Errors
/// If the writer fails.
pub fn junit(record: &HuntRecord) -> Result<String, JunitError> {
    suite(record).junit()
}

/// A case for each failure, or else one that passes unless runs were inconclusive.
pub fn suite(record: &HuntRecord) -> Suite {
    let case = |found: &FailureRecord| Case {
        name: found.signature.clone(),
        failure: Some(Failure {
            kind: found.property.clone(),
            message: found.finding().harm,
            body: body(found),
            file: found.first.shrunk.as_ref().map(|shrunk| shrunk.path.clone()),
            line: None,
        }),
        ..Case::default()
    };
    let mut cases: Vec<Case> = record.failures_in_order().into_iter().map(case).collect();
    if cases.is_empty() {
        let inconclusive: u64 = record.shards.values().map(|shard| shard.inconclusive).sum();
        let failure = (inconclusive > 0).then(|| Failure {
            kind: "no-verdict".into(),
            message: count(inconclusive, "inconclusive run"),
            ..Failure::default()
        });
        cases.push(Case { name: count(record.runs_done(), "seed"), failure, ..Case::default() });
    }
    Suite { name: "hunt", cases }
}

/// Workflow commands that annotate the regression file of each failure, or its scenario file. There are at most
/// `MAX_ANNOTATIONS`; if there are more failures, the last command gives the number of the rest.
pub fn annotations(record: &HuntRecord) -> Vec<String> {
    suite(record).annotations()
}

/// Markdown for a step's summary.
pub fn step_summary(record: &HuntRecord) -> String {
    let failures = record.failures_in_order();
    let behaviours = count(record.marks.len() as u64, "distinct behaviour");
    let mut text = format!("### Hunt: {}, {behaviours}, ", count(record.runs_done(), "seed"));
    text += &match failures.len() {
        0 if record.shards.values().any(|shard| shard.inconclusive > 0) => "inconclusive\n".to_owned(),
        0 => "nothing found\n".to_owned(),
        1 => "1 failure\n".to_owned(),
        n => format!("{n} distinct failures\n"),
    };
    if !failures.is_empty() {
        text += "\n| failure | seeds | first | replay |\n|---|---|---|---|\n";
    }
    for failure in failures {
        let first = &failure.first;
        text += &format!(
            "| **{}**: {} | {} | {} | {} |\n",
            markdown(&failure.signature),
            markdown(&failure.finding().harm),
            failure.seeds.len(),
            first.seed,
            markdown_code(&replay(failure)),
        );
    }
    let never = record.never_reached();
    if !never.is_empty() {
        text += &format!("\nNever reached: {}\n", never.join(", "));
    }
    text
}

/// The command of the shortest run that shows the failure.
fn replay(failure: &FailureRecord) -> String {
    match &failure.first.shrunk {
        Some(shrunk) => {
            let path = format!("{}{}", if shrunk.path.starts_with('-') { "./" } else { "" }, shrunk.path);
            format!("tribunal replay {}", shlex::try_quote(&path).unwrap_or_default())
        }
        None => failure.first.replay.clone(),
    }
}

fn body(failure: &FailureRecord) -> String {
    let text = failure.lines().join("\n").trim_start().to_owned() + "\n";
    text + &format!("seeds: {}\nreplay: {}\n", failure.seeds.len(), replay(failure))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::hunt::FirstFailure;

    fn record(failures: usize) -> HuntRecord {
        let mut record = HuntRecord::new(["isr-shrunk".to_owned()]);
        for n in 0..failures {
            record.note_failure(FailureRecord {
                signature: format!("lost-write: elected {n}"),
                property: "lost-write".into(),
                tuple: vec!["elected".into()],
                seeds: [format!("{n:#x}")].into(),
                first: FirstFailure {
                    seed: format!("{n:#x}"),
                    detail: "orders/0 offset 5 <lost> & 100 % gone".into(),
                    chain: Vec::new(),
                    replay: "tribunal replay target/x".into(),
                    folder: String::new(),
                    shrunk: None,
                },
            });
        }
        record
    }

    #[test]
    fn junit_has_a_case_per_failure_or_one_passing_case() {
        let text = junit(&record(2)).unwrap();
        assert!(text.contains(r#"tests="2""#) && text.contains(r#"failures="2""#), "{text}");
        assert!(text.contains("&lt;lost&gt; &amp; 100 % gone"), "{text}");
        assert!(junit(&record(0)).unwrap().contains(r#"failures="0""#));
    }

    #[test]
    fn the_tenth_annotation_counts_the_rest() {
        assert_eq!(annotations(&record(10)).len(), 10);
        let lines = annotations(&record(13));
        assert_eq!(lines.len(), 10);
        assert_eq!(lines[9], "::error title=tribunal::and 4 more distinct failures");
        assert!(
            lines[0].starts_with("::error title=lost-write%3A elected 0::orders/0 offset 5 <lost> & 100 %25 gone%0A")
        );
    }

    #[test]
    fn the_summary_is_one_table() {
        let text = step_summary(&record(2));
        assert_eq!(text.matches("\n| **").count(), 2);
        assert!(text.ends_with("\nNever reached: isr-shrunk\n"));
        assert!(step_summary(&record(0)).contains("nothing found"));
    }
}
