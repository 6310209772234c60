//! Several runs side by side: single ones, the seeds of several scenarios, or those of each value of a sweep.

mod charts;
mod conclusion;
mod doubts;
mod figures;
mod line;
mod metrics;
mod page;
mod parts;
mod settings;

use std::path::{Path, PathBuf};

use tribunal_contract::StableSort;

use crate::pages::charts::write_pictures;
use crate::pages::report_options::ReportOptions;
use crate::{ReportError, RunFolder, Scope};

pub use crate::figures::statistics::{Mean, Paired};
pub use figures::{Figures, Group};

/// The groups of a comparison and its texts.
#[derive(Debug, Default)]
pub struct Comparison {
    /// The title of the page.
    pub title: String,
    /// The question that the comparison answers.
    pub about: String,
    /// The setting that differs between groups: `cluster.session_timeout`. Empty if the groups are single runs.
    pub knob: String,
    /// Whose figures are compared.
    pub scope: Scope,
    /// The groups, in the order in which they are shown.
    pub groups: Vec<Group>,
}

impl Comparison {
    /// Compares runs, each a group of its own. The runs of a scenario inside a folder are one group.
    ///
    /// # Errors
    /// If a run cannot be read.
    pub fn of_runs(folders: &[PathBuf]) -> Result<Comparison, ReportError> {
        let world = |path: &Path| {
            std::fs::read_to_string(path.join("world.txt"))
                .map_or("sim".to_owned(), |name| name.trim().replace('\n', " "))
        };
        let runs =
            Vec::from_iter(folders.iter().flat_map(|given| runs_in(given).into_iter().map(move |run| (given, run))));
        // Runs of different worlds share no seed, so each world's runs of a scenario form one group.
        let by_world = runs.iter().any(|(_, path)| world(path) != world(&runs[0].1));
        let mut groups: Vec<(Group, &PathBuf)> = Vec::new();
        for (given, path) in &runs {
            let (folder, is_single) = (RunFolder::open(path)?, *given == path);
            let verdict = folder.read_verdict()?;
            let origin = if by_world { Some(world(path)) } else { is_single.then_some(verdict.seed) };
            let label = Vec::from_iter([verdict.scenario].into_iter().chain(origin).chain(verdict.bugs)).join(" ");
            let belongs = |(group, from): &(Group, &PathBuf)| {
                group.label == label && if is_single { by_world } else { std::ptr::eq(*from, *given) }
            };
            let at = groups.iter().position(belongs).unwrap_or(groups.len());
            if at == groups.len() {
                groups.push((Group::new(label), given));
            }
            groups[at].0.add_folder(&folder)?;
            groups[at].0.settings.set("world", world(path));
        }
        Ok(Comparison::of_groups(groups))
    }

    /// Compares groups. Those with the same label are told apart by the path that they come from.
    pub fn of_groups(all: Vec<(Group, &PathBuf)>) -> Comparison {
        let labels = Vec::from_iter(all.iter().map(|(group, _)| group.label.clone()));
        let mut groups: Vec<Group> = Vec::new();
        for (mut group, path) in all {
            if labels.iter().filter(|label| **label == group.label).count() > 1 {
                group.label += &format!(" ({})", path.display());
            }
            groups.push(group);
        }
        let title = match &groups[..] {
            [first, second] => format!("{} against {}", second.label, first.label),
            _ => crate::words::list(groups.iter().map(|group| &group.label)),
        };
        Comparison { title, groups, ..Comparison::default() }
    }

    /// Writes `compare.html`, two CSV files and a picture of each chart into a folder, which it creates. Returns the
    /// path of the page.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn write(&self, folder: &Path, options: ReportOptions) -> Result<PathBuf, ReportError> {
        let drawn = self.charts();
        // An earlier comparison in this folder may have had figures that this one has not observed.
        let ids = metrics::METRICS.iter().map(|metric| metric.id).chain(charts::OF_ALL_GROUPS);
        for name in ids.flat_map(|id| ["svg", "png"].map(|ending| format!("{id}.{ending}"))) {
            drop(std::fs::remove_file(folder.join("charts").join(name)));
        }
        write_pictures(&drawn.panels, &drawn.scene, &folder.join("charts"), options.png)?;
        self.write_csv(&folder.join("compare.csv"))?;
        self.write_csv_of_parts(&folder.join("compare_parts.csv"))?;
        let page = crate::files::own_file::page_place(&folder.join("compare.html"));
        crate::files::whole_file::write(&page, self.page(&drawn)).map_err(ReportError::io(&page))?;
        Ok(page)
    }
}

/// The folders of the seeds in the folder of a scenario, or of the scenarios in a folder of `--out`. Any other path stands for itself.
fn runs_in(path: &Path) -> Vec<PathBuf> {
    let is_run = |path: &Path| path.join("verdict.json").is_file();
    let folders_in = |path: &Path| {
        let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
        // The link `latest` would repeat a run.
        Vec::from_iter(
            entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir())).map(|entry| entry.path()),
        )
    };
    // A folder such as `0x0-2` has a replayed or edited run.
    let is_seed =
        |path: &PathBuf| is_run(path) && path.file_name().is_some_and(|name| !name.to_string_lossy().contains('-'));
    let inner = if is_run(path) { Vec::new() } else { folders_in(path) };
    let mut runs =
        Vec::from_iter(inner.iter().cloned().chain(inner.iter().flat_map(|one| folders_in(one))).filter(is_seed));
    runs.stable_sort();
    if runs.is_empty() { vec![path.to_owned()] } else { runs }
}
