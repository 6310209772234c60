//! The result of a drill in the terminal, as JSON, as test cases and as a page.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use tribunal_language::Seeds;
use tribunal_reports::cases::Case;
use tribunal_reports::page::DrillPage;
use tribunal_reports::words::{count, duration};
use tribunal_reports::{KeyFigures, Outage, ReportError, thousands};

use super::base::Base;
use super::row::{Remedy, Row, Tried};
use super::runs::{Harm, Runs, Spread, longest_wait};
use crate::commands::{Exit, ci};

const COLUMNS: [&str; 4] = ["lost", "write outage", "consumer stall", "send p99"];

type OutageOf = fn(&KeyFigures) -> Option<&Outage>;
const OUTAGES: [OutageOf; 2] = [|figures| figures.write_outage.as_ref(), |figures| figures.consumer_stall.as_ref()];

pub(super) struct Drill<'d> {
    pub(super) base: &'d Base,
    pub(super) rows: &'d [Row<'d>],
    pub(super) seeds: Seeds,
    pub(super) world: &'d str,
    pub(super) out: &'d Path,
}

impl Runs<'_> {
    /// The figure of each of [`COLUMNS`].
    fn spreads(&self) -> [Option<Spread>; 4] {
        let [outage, stall] = OUTAGES.map(|of| self.spread(|figures| Some(of(figures)?.length_s)));
        [self.spread(|figures| Some(figures.lost? as f64)), outage, stall, self.spread(|figures| figures.send_p99_s)]
    }

    /// The number of runs in which writes stop, and in which consumers do.
    fn stops(&self) -> [usize; 2] {
        OUTAGES.map(|of| self.all.iter().filter_map(|one| of(&one.figures)).filter(|one| self.is_stop(one)).count())
    }

    /// The text of each of [`COLUMNS`], and whether it shows a loss or a stop.
    fn cells(&self) -> [(String, bool); 4] {
        let cell = |spread: Option<Spread>, text: fn(f64) -> String, stops: usize| {
            let Some(Spread { median, worst }) = spread else { return ("-".to_owned(), false) };
            let [median, worst] = [(median, stops * 2 > self.all.len()), (worst, stops > 0)]
                .map(|(value, stops)| if stops { "stops".to_owned() } else { text(value) });
            (if median == worst { median } else { format!("{median} ({worst})") }, stops > 0)
        };
        let ([lost, outage, stall, p99], [writes, reads]) = (self.spreads(), self.stops());
        let lost = (cell(lost, |lost| thousands(lost as u64), 0).0, self.harm(self.worst()) == Harm::Loss);
        [lost, cell(outage, duration, writes), cell(stall, duration, reads), cell(p99, duration, 0)]
    }

    fn json(&self) -> Value {
        let ([lost, outage, stall, p99], [writes, reads]) = (self.spreads(), self.stops());
        json!({
            "lost": lost.map(|lost| json!({ "median": lost.median as u64, "worst": lost.worst as u64 })),
            "write_outage_s": outage, "consumer_stall_s": stall, "send_p99_s": p99,
            "writes_stop": writes > 0, "consumers_stop": reads > 0,
            "worst_seed": format!("{:#x}", self.worst().run.seed),
        })
    }
}

impl Tried<'_> {
    fn harm(&self) -> Harm {
        self.runs.harm(self.runs.worst())
    }

    /// The findings and the remedy, a line each.
    fn remarks(&self) -> Vec<String> {
        self.findings.iter().cloned().chain(remedy_text(&[self])).collect()
    }
}

/// The remedy that some rows share, with the worst result of its reruns.
fn remedy_text(rows: &[&Tried<'_>]) -> Option<String> {
    let reruns = || rows.iter().filter_map(|row| Some(&row.remedy.as_ref()?.runs));
    let wait = reruns().filter_map(|runs| runs.spread(|figures| Some(longest_wait(figures))));
    let wait = match [0, 1].map(|who| reruns().any(|runs| runs.stops()[who] > 0)) {
        [true, _] => "writes stop until it returns".to_owned(),
        [_, true] => "writes go on, but consumers stop until it returns".to_owned(),
        _ => format!("the longest wait is {}", duration(wait.map(|wait| wait.worst).fold(0.0, f64::max))),
    };
    let gain = match rows[0].harm() {
        Harm::Loss => "nothing is lost; ",
        Harm::Violation => "it passes; ",
        _ => "",
    };
    Some(format!("rerun with {}: {gain}{wait}", rows[0].remedy.as_ref()?.changes.join(", and ")))
}

impl Drill<'_> {
    fn tried(&self) -> impl Iterator<Item = (&str, &Tried<'_>)> {
        self.rows.iter().filter_map(|row| Some((row.failure.title.as_str(), row.result.as_ref().ok()?)))
    }

    pub(super) fn exit(&self) -> Exit {
        let worst = self.tried().map(|(_, tried)| tried).max_by_key(|tried| tried.harm());
        worst.map_or(Exit::NothingSelected, |tried| tried.runs.exit())
    }

    pub(super) fn page_path(&self) -> PathBuf {
        self.out.join("drill.html")
    }

    fn verdict(&self) -> &'static str {
        match self.exit() {
            Exit::AllHeld => "PASS",
            Exit::Violation => "FAIL",
            _ => "NO RESULT",
        }
    }

    /// The answer, and what it is about.
    fn summary(&self) -> [String; 2] {
        let rows = |has: &dyn Fn(&Tried<'_>) -> bool| self.tried().filter(|(_, tried)| has(tried)).count();
        let (lost, all) = (rows(&|tried| tried.harm() == Harm::Loss), count(rows(&|_| true) as u64, "failure"));
        let others = [
            ("an objective or property fails", rows(&|tried| tried.harm() == Harm::Violation)),
            ("writes stop", rows(&|tried| tried.runs.stops()[0] > 0)),
            ("consumers stop", rows(&|tried| tried.runs.stops()[1] > 0)),
            ("there is no result", rows(&|tried| tried.harm() == Harm::Unknown)),
        ];
        let others = others.iter().filter(|(_, rows)| *rows > 0).map(|(what, rows)| format!("; {what} in {rows}"));
        let answer = if lost == 0 {
            format!("no record is lost in {all}")
        } else {
            format!("records are lost in {lost} of {all}")
        };
        let (cluster, topics) = (&self.base.scenario.cluster, &self.base.scenario.topics);
        let combined = match cluster.controllers {
            0 => String::new(),
            1 => " (1 also a controller)".to_owned(),
            voters => format!(" ({voters} also controllers)"),
        };
        let dedicated = cluster
            .dedicated_controllers
            .map_or(String::new(), |voters| format!(", {}", count(voters.into(), "dedicated controller")));
        let about = format!(
            "{}{combined}{dedicated}, {}, {}; {}; {}",
            count(cluster.brokers.into(), "broker"),
            count(topics.len() as u64, "topic"),
            count(topics.iter().map(|topic| u64::from(topic.partitions)).sum(), "partition"),
            if self.world == "sim" { "simulated".to_owned() } else { format!("on {}", self.world) },
            if self.seeds.count() == 1 {
                "1 seed".to_owned()
            } else {
                format!("median (worst) of {} seeds", self.seeds.count())
            },
        );
        [answer + &others.collect::<String>(), about]
    }

    /// How the drill differs from the input, and what every run has noted.
    fn notes(&self) -> Vec<String> {
        let mut runs = self.tried().map(|(_, tried)| &tried.runs.worst().run.notes);
        let mut shared = runs.next().cloned().unwrap_or_default();
        runs.for_each(|notes| shared.retain(|note| notes.contains(note)));
        let own = self.base.notes.iter().chain(&shared).map(|note| format!("note: {note}"));
        self.base.imported.iter().cloned().chain(own).collect()
    }

    /// The lines of the terminal and of the step summary.
    pub(super) fn lines(&self) -> Vec<String> {
        let [answer, about] = self.summary();
        let mut lines = vec![format!("{} {}: {answer}", self.verdict(), self.base.name), format!("  {about}")];
        let notes = self.notes().iter().map(|note| format!("  {note}")).collect();
        for block in [self.table(), self.findings(), notes].into_iter().filter(|block| !block.is_empty()) {
            lines.push(String::new());
            lines.extend(block);
        }
        lines.push(String::new());
        lines.push(format!("scenario files: {}", self.out.display()));
        lines.push(format!("report: {}", self.page_path().display()));
        lines
    }

    fn table(&self) -> Vec<String> {
        let mut rows = vec![("failure", Ok(COLUMNS.map(str::to_owned)))];
        for Row { failure, result } in self.rows {
            rows.push((&failure.title, result.as_ref().map(|tried| tried.runs.cells().map(|(text, _)| text))));
        }
        let first = rows.iter().map(|(title, _)| title.chars().count()).max().unwrap_or(0);
        let width = |column: usize| rows.iter().flat_map(|(_, cells)| cells).map(|cells| cells[column].len()).max();
        let cell = |(column, cell): (usize, &String)| format!("   {cell:>0$}", width(column).unwrap_or(0));
        let lines = rows.iter().map(|(title, cells)| match cells {
            Ok(cells) => format!("  {title:first$}{}", cells.iter().enumerate().map(cell).collect::<String>()),
            Err(why) => format!("  {title:first$}   not run: {why}"),
        });
        lines.collect()
    }

    /// One paragraph for the rows that have the same findings and remedy, the most severe first.
    fn findings(&self) -> Vec<String> {
        let key =
            |tried: &Tried<'_>| (tried.findings.clone(), tried.remedy.as_ref().map(|remedy| remedy.changes.clone()));
        let mut rest: Vec<_> = self.tried().filter(|(_, tried)| !tried.remarks().is_empty()).collect();
        rest.sort_by_key(|(_, tried)| std::cmp::Reverse(tried.harm()));
        let mut lines = Vec::new();
        while let Some(&(_, first)) = rest.first() {
            let (titles, rows): (Vec<_>, Vec<_>) = rest.extract_if(.., |(_, tried)| key(tried) == key(first)).unzip();
            lines.push(format!("  {}", titles.join("; ")));
            lines.extend(first.findings.iter().cloned().chain(remedy_text(&rows)).map(|line| format!("    {line}")));
        }
        lines
    }

    pub(super) fn json(&self) -> Vec<Value> {
        let remedy = |Remedy { changes, runs, file }: &Remedy<'_>| json!({ "changes": changes, "figures": runs.json(), "scenario": file.to_string_lossy() });
        let rows = self.rows.iter().map(|Row { failure, result }| match result {
            Err(why) => json!({ "type": "drill-row", "name": failure.name, "failure": failure.title, "not_run": why }),
            Ok(tried) => json!({
                "type": "drill-row", "name": failure.name, "failure": failure.title, "exit": tried.runs.exit() as u8,
                "figures": tried.runs.json(), "findings": tried.findings, "remedy": tried.remedy.as_ref().map(remedy),
                "scenario": tried.file.to_string_lossy(), "report": tried.folder.join("report.html").to_string_lossy(),
            }),
        });
        let whole = json!({
            "type": "drill", "name": self.base.name, "exit": self.exit() as u8, "summary": self.summary()[0],
            "notes": self.notes(), "report": self.page_path().to_string_lossy(),
        });
        rows.chain([whole]).collect()
    }

    pub(super) fn cases(&self) -> Vec<Case> {
        let case = |(title, tried): (&str, &Tried<'_>)| {
            let replay = tried.runs.worst().run.replay_command();
            let mut case =
                ci::case(title, tried.runs.exit(), &format!("{}\nreplay: {replay}", tried.remarks().join("\n")));
            case.failure.iter_mut().zip(&tried.findings).for_each(|(failure, first)| failure.message.clone_from(first));
            case
        };
        self.tried().map(case).collect()
    }

    pub(super) fn page(&self) -> Result<String, ReportError> {
        let mut page = DrillPage::new(self.out, &COLUMNS);
        for Row { failure, result } in self.rows {
            match result {
                Ok(tried) => {
                    let paths = [&tried.file, &tried.folder].map(|path| path.strip_prefix(self.out).unwrap_or(path));
                    page.row(&failure.title, &tried.runs.cells(), &tried.remarks(), paths)?;
                }
                Err(why) => page.skipped(&failure.title, &format!("not run: {why}")),
            }
        }
        Ok(page.finish(&self.base.name, (self.verdict(), self.exit() != Exit::AllHeld), &self.summary(), &self.notes()))
    }
}
