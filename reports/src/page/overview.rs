//! The page of a whole command.

use std::path::{Path, PathBuf};

use super::html::{command, escaped, href, paragraphs};
use super::{Section, page_of_charts};
use crate::ReportError;
use crate::overview::{Cell, Grade, INTERRUPTED, Overview, Row};

impl Overview {
    /// Writes the page into a folder, which has the runs that it links to. Returns the path of the page.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write_page(&self, folder: &Path) -> Result<PathBuf, ReportError> {
        std::fs::create_dir_all(folder).map_err(ReportError::io(folder))?;
        let title = format!("tribunal {}", self.command);
        let head = format!(
            "<h1><span class=\"badge {}\" id=\"verdict\">{}</span>{title}</h1><p class=\"conclusion\">{}</p>{}",
            class(self.verdict.grade),
            escaped(&self.verdict.text),
            escaped(&self.headline),
            if self.is_interrupted { format!("<p><strong>{INTERRUPTED}</strong></p>") } else { String::new() },
        );
        let findings = self.rows().iter().filter(|row| !row.finding.is_empty()).enumerate();
        let findings = findings.map(|(nth, row)| finding(nth, row, folder));
        let sections = [
            Section { id: "results", title: "Results", body: self.table(folder) },
            Section { id: "findings", title: "Findings", body: findings.collect() },
            Section { id: "notes", title: "Notes", body: paragraphs(&self.notes) },
        ];
        let page = folder.join(self.command).with_extension("html");
        crate::whole_file::write(&page, page_of_charts(&title, &head, &sections, &[], None))
            .map_err(ReportError::io(&page))?;
        Ok(page)
    }

    /// The table with its legend, for a page in `folder`.
    pub(super) fn table(&self, folder: &Path) -> String {
        let headings = [self.row_kind, "result"].into_iter().chain(self.columns.iter().map(String::as_str));
        let headings = String::from_iter(headings.map(|name| format!("<th scope=\"col\">{}</th>", escaped(name))));
        let rows = self.rows().iter().map(|row| {
            let cells = row.cells.iter().map(|own| cell(own, folder));
            let (name, result) = (escaped(&row.name), cell(&row.result, folder));
            format!("<tr><th scope=\"row\">{name}</th>{result}{}</tr>", String::from_iter(cells))
        });
        format!(
            "<div class=\"wide\"><table class=\"overview\"><thead><tr>{headings}</tr></thead><tbody>{}</tbody></table></div>\
             <p class=\"hint\">{} An underlined result links to the page of its run.</p>",
            String::from_iter(rows),
            escaped(&self.legend),
        )
    }
}

fn class(grade: Grade) -> &'static str {
    match grade {
        Grade::Missing => "missing",
        Grade::Good => "good",
        Grade::Doubtful => "warn",
        Grade::Bad => "bad",
    }
}

fn link(text: &str, file: &Path, folder: &Path) -> Option<String> {
    Some(format!("<a href=\"{}\">{}</a>", href(file, folder)?, escaped(text)))
}

fn cell(Cell { grade, text, title, link: file }: &Cell, folder: &Path) -> String {
    let text = file.as_ref().and_then(|file| link(text, file, folder)).unwrap_or_else(|| escaped(text));
    let title = if title.is_empty() { String::new() } else { format!(" title=\"{}\"", escaped(title)) };
    format!("<td class=\"{}\"{title}>{text}</td>", class(*grade))
}

fn finding(nth: usize, row: &Row, folder: &Path) -> String {
    let links = Vec::from_iter(row.links.iter().filter_map(|(text, file)| link(text, file, folder)));
    format!(
        "<div class=\"violation{}\"><p><strong>{}</strong></p>{}{}{}</div>",
        if row.result.grade == Grade::Bad { "" } else { " quiet" },
        escaped(&row.name),
        paragraphs(&row.finding),
        row.command.as_ref().map(|text| command(nth, text)).unwrap_or_default(),
        if links.is_empty() { String::new() } else { format!("<p>Reports: {}</p>", links.join(" · ")) },
    )
}
