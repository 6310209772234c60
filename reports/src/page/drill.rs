//! The page of a drill: one row for each failure.

use std::path::Path;

use super::html::paragraphs;
use super::{Section, escaped, page_of_charts};
use crate::ReportError;
use crate::RunFolder;
use crate::charts::thumbnail;
use crate::data::Data;
use crate::overview::Overview;
use crate::series::Latency;

/// Collects the rows of a drill. It takes plain text, and paths relative to the page.
#[derive(Debug)]
pub struct DrillPage<'p> {
    folder: &'p Path,
    columns: &'p [&'p str],
    topics: String,
    rows: String,
    risks: String,
    unranked: Vec<String>,
    sound: Vec<String>,
    remarks: String,
    has_warning: bool,
}

impl<'p> DrillPage<'p> {
    /// A page in `folder`, with a figure of each failure in each of `columns`.
    pub fn new(folder: &'p Path, columns: &'p [&'p str]) -> DrillPage<'p> {
        DrillPage {
            folder,
            columns,
            topics: String::new(),
            rows: String::new(),
            risks: String::new(),
            unranked: Vec::new(),
            sound: Vec::new(),
            remarks: String::new(),
            has_warning: false,
        }
    }

    /// Opens the page with the harms of each topic.
    pub fn topics(&mut self, overview: &Overview) {
        self.topics = overview.table(self.folder);
    }

    /// Adds a risk after the graver ones. Each line has a label.
    pub fn risk(&mut self, title: &str, lines: &[(&str, String)]) {
        self.linked_risk(title, lines, &[]);
    }

    /// As [`DrillPage::risk`], with the text and the path of each link.
    pub fn linked_risk(&mut self, title: &str, lines: &[(&str, String)], links: &[(&str, &Path)]) {
        self.risks += &format!("<li>{}</li>", labelled(title, lines, links));
    }

    /// Adds a paragraph to the risks that has no rank.
    pub fn unranked_risk(&mut self, text: &str) {
        self.unranked.push(text.to_owned());
    }

    /// Gives the next row the figures of the sound cluster, one for each column.
    pub fn compare_with(&mut self, figures: Vec<String>) {
        self.sound = figures;
    }

    /// Adds a result that is no risk, and has no rank.
    pub fn remark(&mut self, title: &str, lines: &[(&str, String)]) {
        self.remarks += &labelled(title, lines, &[]);
    }

    /// Gives a verdict that is not bad the colour of a warning.
    pub fn warn(&mut self) {
        self.has_warning = true;
    }

    /// Adds a failure that has run, with its scenario file and a run's folder. A figure that is paired with `true` is highlighted.
    ///
    /// # Errors
    /// If the run cannot be read.
    pub fn row(
        &mut self,
        title: &str,
        figures: &[(String, bool)],
        remarks: &[String],
        [scenario, run]: [&Path; 2],
    ) -> Result<(), ReportError> {
        let path = self.folder.join(run);
        let folder = RunFolder::open(&path)?;
        let data = Data::read(&folder)?;
        let plot = thumbnail(&data, &Latency::of(&data, folder.read_waits()?.as_ref()))
            .map_err(|why| ReportError::Corrupt { path, why: why.to_string() })?;
        let cell = |(column, (text, is_bad)): (&&str, &(String, bool))| {
            let class = if *is_bad { "n bad" } else { "n" };
            format!("<td class=\"{class}\" data-column=\"{}\">{}</td>", escaped(column), escaped(text))
        };
        let cells: String = self.columns.iter().zip(figures).map(cell).collect();
        let sound = String::from_iter(
            self.columns.iter().zip(self.sound.drain(..)).map(|(column, text)| cell((column, &(text, false)))),
        );
        let (height, sound) = match sound.is_empty() {
            true => (2, sound),
            false => (3, format!("<tr class=\"sound\"><td>sound cluster</td>{sound}</tr>")),
        };
        let [scenario, report] = [scenario, &run.join("report.html")].map(|path| escaped(&path.to_string_lossy()));
        let (title, span, remarks) = (escaped(title), self.columns.len() + 1, paragraphs(remarks));
        self.rows += &format!(
            "<tbody><tr><th scope=\"row\">{title}</th>{cells}<td rowspan=\"{height}\" class=\"plot\">\
             <a href=\"{report}\" aria-label=\"report: {title}\">{plot}</a></td></tr>{sound}<tr><td colspan=\"{span}\">{remarks}\
             <p><a href=\"{report}\">report</a> · <a href=\"{scenario}\">scenario file</a></p></td></tr></tbody>"
        );
        Ok(())
    }

    /// Adds a failure that has not run.
    pub fn skipped(&mut self, title: &str, why: &str) {
        let (title, span, why) = (escaped(title), self.columns.len() + 1, escaped(why));
        self.rows += &format!(
            "<tbody><tr><th scope=\"row\">{title}</th><td colspan=\"{span}\" class=\"hint\">{why}</td></tr></tbody>"
        );
    }

    /// The page. `summary` stands above the table and `notes` below it.
    pub fn finish(self, name: &str, (verdict, is_bad): (&str, bool), summary: &[String], notes: &[String]) -> String {
        let class = if is_bad {
            "badge bad"
        } else if self.has_warning {
            "badge warn"
        } else {
            "badge"
        };
        let (verdict, title, summary) = (escaped(verdict), escaped(name), paragraphs(summary));
        let head = format!("<h1><span class=\"{class}\" id=\"verdict\">{verdict}</span>{title}</h1>{summary}");
        let columns = self.columns.iter().map(|column| format!("<th class=\"n\">{}</th>", escaped(column)));
        let table = format!(
            "<p class=\"hint\">Each plot shows the worst run over time, on a logarithmic scale from 1 ms to 100 s: \
             sends in blue, deliveries to consumers in orange where they are slower, and the failure in grey.</p>\
             <table class=\"drill\"><thead><tr><th>failure</th>{}<th class=\"plot\">latency</th></tr></thead>{}</table>",
            columns.collect::<String>(),
            self.rows
        );
        let mut sections = vec![
            Section { id: "topics", title: "Topics", body: self.topics },
            Section { id: "failures", title: "Failures", body: table },
        ];
        if !self.risks.is_empty() || !self.unranked.is_empty() {
            let body = format!("<ol>{}</ol>{}", self.risks, paragraphs(&self.unranked));
            sections.push(Section { id: "risks", title: "Risks", body });
        }
        sections.extend((!self.remarks.is_empty()).then_some(Section {
            id: "other",
            title: "Other results",
            body: self.remarks,
        }));
        sections.extend((!notes.is_empty()).then(|| Section { id: "notes", title: "Notes", body: paragraphs(notes) }));
        page_of_charts(&format!("Drill of {name}"), &head, &sections, &[], None)
    }
}

fn labelled(title: &str, lines: &[(&str, String)], links: &[(&str, &Path)]) -> String {
    let link = |(text, path): &(&str, &Path)| {
        format!("<a href=\"{}\">{}</a>", escaped(&path.to_string_lossy()), escaped(text))
    };
    let links = (!links.is_empty())
        .then(|| format!("<dt>open</dt><dd>{}</dd>", Vec::from_iter(links.iter().map(link)).join(" · ")));
    let lines = lines.iter().map(|(label, text)| format!("<dt>{}</dt><dd>{}</dd>", escaped(label), escaped(text)));
    format!(
        "<div class=\"risk text\"><strong>{}</strong><dl>{}</dl></div>",
        escaped(title),
        String::from_iter(lines.chain(links))
    )
}
