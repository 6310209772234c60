//! Several runs side by side: a few named ones, or all runs of a sweep, grouped by the value of its knob.

mod figures;
mod metrics;
mod page;
mod statistics;

use std::path::{Path, PathBuf};

pub use figures::{Figures, Group};
pub use statistics::Mean;

use crate::charts::{Scene, write_pictures};
use crate::report::ReportOptions;
use crate::{ReportError, RunFolder};

/// The groups of a comparison and its texts.
#[derive(Debug, Default)]
pub struct Comparison {
    /// The title of the page.
    pub title: String,
    /// The question that the comparison answers.
    pub about: String,
    /// The setting that differs between groups: `cluster.session_timeout`. Empty if the groups are single runs.
    pub knob: String,
    /// The groups, in the order in which they are shown.
    pub groups: Vec<Group>,
}

impl Comparison {
    /// Compares runs, each a group of its own.
    ///
    /// # Errors
    /// If a run cannot be read.
    pub fn of_runs(folders: &[PathBuf]) -> Result<Comparison, ReportError> {
        let mut groups: Vec<Group> = Vec::new();
        let world = |path: &PathBuf| {
            std::fs::read_to_string(path.join("world.txt")).map_or("sim".to_owned(), |name| name.trim().to_owned())
        };
        // Runs of different worlds share no seed, so each world's runs of a scenario form one group.
        let by_world = folders.iter().any(|path| world(path) != world(&folders[0]));
        for path in folders {
            let folder = RunFolder::open(path)?;
            let verdict = folder.read_verdict()?;
            let planted: String = verdict.bugs.iter().map(|bug| format!(" {bug}")).collect();
            let mut label =
                format!("{} {}{planted}", verdict.scenario, if by_world { world(path) } else { verdict.seed.clone() });
            if let Some(group) = groups.iter_mut().find(|group| by_world && group.label == label) {
                group.add_folder(&folder)?;
                continue;
            }
            let same = groups.iter().filter(|group| group.label.starts_with(&label)).count();
            if same > 0 {
                label += &format!(" ({})", same + 1);
            }
            let mut group = Group::new(label);
            group.add_folder(&folder)?;
            groups.push(group);
        }
        Ok(Comparison { title: crate::words::count(folders.len() as u64, "run"), groups, ..Comparison::default() })
    }

    /// Writes `compare.html`, `compare.csv` and a picture of each chart into a folder, which it creates. Returns the
    /// path of the page.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn write(&self, folder: &Path, options: ReportOptions) -> Result<PathBuf, ReportError> {
        let panels = self.panels();
        write_pictures(&panels, &Scene::default(), &folder.join("charts"), options.png)?;
        self.write_csv(&folder.join("compare.csv"))?;
        let page = folder.join("compare.html");
        crate::whole_file::write(&page, self.page(&panels)).map_err(ReportError::io(&page))?;
        Ok(page)
    }
}
