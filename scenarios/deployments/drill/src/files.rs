//! Writes a drill's scenario files, the reports of its runs, and its page.

use std::path::{Path, PathBuf};

use tribunal_language::Seeds;
use tribunal_reports::own_file::page_place;
use tribunal_reports::page::DrillPage;
use tribunal_reports::{ReportError, RunFolder, whole_file};
use tribunal_world::run::{GRACE, RunError, unless_interrupted, with_grace};

use crate::changes::Set;
use crate::distinct::distinct;
use crate::measure::{record, save};
use crate::output::{ALL, Outcome, Report};
use crate::risks::Risk;
use crate::row::Row;
use crate::table;

impl Report<'_> {
    /// Writes every file that the result names.
    pub fn write(&self) -> Result<(), RunError> {
        let (runner, rows) =
            (&self.runner, Vec::from_iter(self.rows.all.iter().enumerate().filter(|(_, row)| row.not_run.is_none())));
        let out = runner.options.out;
        std::fs::create_dir_all(out).map_err(|source| ReportError::Io { path: out.to_owned(), source })?;
        runner.each(&rows, |number, (at, row)| {
            runner.begin(format!("writing report {number} of {}", rows.len()));
            with_grace(GRACE, || self.write_row(*at, row))
        })?;
        for row in &self.rows.fruitless {
            self.save(&row.failure.name, row, &Set::new())?;
        }
        for remedy in self.risks.iter().flat_map(|risk| &risk.remedy).chain(&self.shorter_waits) {
            remedy
                .helps
                .iter()
                .take(1)
                .try_for_each(|(at, _)| self.save(&remedy.name, &self.rows.all[*at], &remedy.changes))?;
        }
        if let Some(budget) = &self.budget {
            budget.write(&self.budget_folder())?;
        }
        let (path, page) = (self.page_path(), self.page()?);
        Ok(whole_file::write(&path, page).map_err(|source| ReportError::Io { path, source })?)
    }

    fn write_row(&self, at: usize, row: &Row) -> Result<(), RunError> {
        let (runner, name) = (&self.runner, &row.failure.name);
        self.save(name, row, &Set::new())?;
        if !runner.drill.is_sound() {
            self.save(&format!("{name}-sound"), row, &runner.drill.changes.resets())?;
        }
        if let Some((remedy, _)) = self.remedy_of(at) {
            self.save(&format!("{name}-remedy"), row, &remedy.changes)?;
        }
        let Some((draft, _)) = runner.draft(&Set::new(), &row.failure, runner.options.seeds) else { return Ok(()) };
        let leads = self.risks.iter().chain(&self.by_design).filter_map(|risk| risk.effects.first());
        let runs = leads.filter(|(own, _)| *own == at).map(|(_, effect)| &effect.run).chain([row.worst()]);
        for seed in distinct(runs.filter(|run| run.measured.run.report.is_none()).map(|run| run.seed())) {
            let scenario = runner.parse(&draft, &row.failure)?;
            if unless_interrupted(record(&scenario, seed, runner.options.world, runner.options.out))?.is_none() {
                // The folder has a part of the run, or that of an earlier drill.
                RunFolder::open(&self.folder(row, seed)).into_iter().for_each(RunFolder::discard);
            }
        }
        Ok(())
    }

    fn save(&self, name: &str, row: &Row, changes: &Set) -> Result<(), RunError> {
        // A search may have gone beyond the drill's seeds.
        let Seeds { start, end } = self.runner.options.seeds;
        let draft =
            self.runner.draft(changes, &row.failure, Seeds { start, end: end.max(start + row.own.0.len() as u64) });
        draft.map_or(Ok(()), |(draft, _)| save(&self.runner.file(name), &draft.text()))
    }

    pub(crate) fn page_path(&self) -> PathBuf {
        page_place(&self.runner.options.out.join("drill.html"))
    }

    pub(crate) fn budget_folder(&self) -> PathBuf {
        self.runner.options.out.join("budget")
    }

    pub(crate) fn folder(&self, row: &Row, seed: u64) -> PathBuf {
        RunFolder::path_of(self.runner.options.out, &row.failure.name, seed)
    }

    /// The report of the run that shows a risk best.
    pub(crate) fn report_of(&self, risk: &Risk) -> Option<PathBuf> {
        risk.effects.first().map(|(at, effect)| self.folder(&self.rows.all[*at], effect.run.seed()).join("report.html"))
    }

    fn relative<'p>(&self, path: &'p Path) -> &'p Path {
        path.strip_prefix(self.runner.options.out).unwrap_or(path)
    }

    fn page(&self) -> Result<String, ReportError> {
        let (drill, columns) = (self.runner.drill, table::columns(&self.rows));
        let names = Vec::from_iter(columns.iter().map(|column| column.name));
        let mut page = DrillPage::new(self.runner.options.out, &names);
        page.topics(&self.overview());
        if let Some(budget) = &self.budget {
            page.budget(budget, self.relative(&self.budget_folder()));
        }
        for (at, row) in self.rows.all.iter().enumerate() {
            if let Some(why) = &row.not_run {
                page.skipped(&row.failure.title, &format!("not run: {why}"));
                continue;
            } else if self.is_interrupted && !self.folder(row, row.worst().seed()).join("report.html").exists() {
                let figures = columns.iter().map(|column| format!("{} {}", column.name, column.cell(&row.own)));
                let figures = Vec::from_iter(figures.chain(self.findings(at))).join(" · ");
                page.skipped(&row.failure.title, &format!("interrupted before its report: {figures}"));
                continue;
            } else if !drill.is_sound() {
                page.compare_with(columns.iter().map(|column| column.cell(&row.sound)).collect());
            }
            let paths = [self.runner.file(&row.failure.name), self.folder(row, row.worst().seed())];
            let cells = Vec::from_iter(columns.iter().map(|column| (column.cell(&row.own), column.is_bad(row))));
            page.row(&row.failure.title, &cells, &self.findings(at), paths.each_ref().map(|path| self.relative(path)))?;
        }
        for risk in &self.risks {
            let (title, lines) = self.paragraph(risk, ALL);
            let remedy = risk.remedy.as_ref().map(|remedy| self.runner.file(&remedy.name));
            let links = [("the run that shows it", self.report_of(risk)), ("the scenario with the remedy", remedy)];
            let links = links.iter().filter_map(|(text, path)| Some((*text, self.relative(path.as_ref()?))));
            page.risk(&title, &lines, &Vec::from_iter(links));
        }
        self.not_simulated(ALL).iter().for_each(|line| page.unranked_risk(line));
        self.other_results(ALL).iter().for_each(|(title, lines)| page.remark(title, lines));
        if !self.by_design.is_empty() {
            page.warn();
        }
        let is_bad = self.outcome() != Outcome::Held || !self.risks.is_empty();
        Ok(page.finish(drill.name(), (self.verdict(), is_bad), &self.summary(), &self.notes()))
    }
}
