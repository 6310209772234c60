//! The charts of one topic or group and one range of time, saved as pictures.

use std::path::{Path, PathBuf};

use crate::figures::reading::Reading;
use crate::pages::charts::{Scene, TimeRange, check_places, panels, write_pictures};
use crate::pages::report_options::ReportOptions;
use crate::words::list;
use crate::{ReportError, RunFolder, Scope};

/// The part of a run whose charts are saved.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Excerpt {
    /// Whose charts they are.
    pub scope: Scope,
    /// The beginning of their time axes in seconds. `None` is the workload's zero.
    pub from_s: Option<f64>,
    /// Their end. `None` is the end of the run.
    pub to_s: Option<f64>,
}

/// The result of [`Excerpt::save`].
#[derive(Debug)]
pub struct SavedCharts {
    /// The folder with the pictures.
    pub folder: PathBuf,
    /// The key figures of the topic, the group or the cluster over the whole run, on one line. `None` if the run has none.
    pub figures: Option<String>,
}

/// Why the charts of an excerpt were not saved.
#[derive(Debug, thiserror::Error)]
pub enum ExcerptError {
    /// The run has no such topic or group.
    #[error("the run has no {scope}; it has {}", if known.is_empty() { "none".to_owned() } else { list(known) })]
    UnknownScope {
        /// The one that was asked for.
        scope: Scope,
        /// The names of the run's topics, or else of its groups.
        known: Vec<String>,
    },
    /// The range ends before it begins.
    #[error("the range is empty: its end, {to_s} s, is not after its beginning, {from_s} s")]
    ReversedRange {
        /// The beginning of the range.
        from_s: f64,
        /// Its end.
        to_s: f64,
    },
    /// The range has no time of the run.
    #[error("the range begins at {from_s} s, but the run's charts end at {end_s:.1} s")]
    AfterTheEnd {
        /// The beginning of the range.
        from_s: f64,
        /// The end of the run.
        end_s: f64,
    },
    /// A file cannot be read or written.
    #[error(transparent)]
    File(#[from] ReportError),
}

impl Excerpt {
    /// Saves the charts into `out`, or else into a folder inside the run's whose name says what it has.
    ///
    /// # Errors
    /// If the run lacks the topic, the group or the time, or a file cannot be read or written.
    pub fn save(
        &self,
        run: &RunFolder,
        out: Option<&Path>,
        options: ReportOptions,
    ) -> Result<SavedCharts, ExcerptError> {
        let Reading { data, series, .. } = Reading::of(run)?;
        self.check_scope(&series.parts)?;
        let mut scene = Scene::of_run(&data, &self.scope);
        let mut panels = panels(&data, &series, &series.sums_of(&data, &self.scope));
        if let Some(range) = self.range(data.run.end_s)? {
            scene = range.cut_scene(scene);
            // A distribution is over the whole run, and would mislead beside the others.
            panels = panels.into_iter().filter(|panel| panel.timed).map(|panel| range.cut_panel(panel)).collect();
        }
        let folder = out.map_or_else(|| run.path().join(self.folder_name()), Path::to_owned);
        check_places(&panels, &folder)?;
        write_pictures(&panels, &scene, &folder, options.png)?;
        let figures = series.key_figures.as_ref().and_then(|figures| figures.of(&self.scope));
        Ok(SavedCharts { folder, figures: figures.map(|figures| figures.line_as(&self.scope)) })
    }

    /// Refuses a topic or a group that is not among the run's `parts`.
    fn check_scope(&self, parts: &[Scope]) -> Result<(), ExcerptError> {
        if self.scope == Scope::Cluster || parts.contains(&self.scope) {
            return Ok(());
        }
        let same_kind = parts.iter().filter(|part| part.is_group() == self.scope.is_group());
        let known = same_kind.map(|part| part.columns()[1].to_owned()).collect();
        Err(ExcerptError::UnknownScope { scope: self.scope.clone(), known })
    }

    /// Its part of a run that ends at `end_s`. `None` if it names neither end.
    fn range(&self, end_s: f64) -> Result<Option<TimeRange>, ExcerptError> {
        if self.from_s.is_none() && self.to_s.is_none() {
            return Ok(None);
        }
        let (from_s, to_s) = (self.from_s.unwrap_or(0.0), self.to_s.unwrap_or(end_s));
        if from_s >= end_s {
            return Err(ExcerptError::AfterTheEnd { from_s, end_s });
        }
        if from_s >= to_s {
            return Err(ExcerptError::ReversedRange { from_s, to_s });
        }
        Ok(Some(TimeRange { from_s, to_s: to_s.min(end_s) }))
    }

    /// Such as `charts-topic-orders-from-15s-to-50s`.
    fn folder_name(&self) -> String {
        let mut name = "charts".to_owned();
        if self.scope != Scope::Cluster {
            // The name of a group may have any character.
            let is_plain = |c: char| c.is_alphanumeric() || "._".contains(c);
            name += &format!("-{}", self.scope.to_string().replace(|c| !is_plain(c), "-"));
        }
        for (word, time_s) in [("from", self.from_s), ("to", self.to_s)] {
            if let Some(time_s) = time_s {
                name += &format!("-{word}-{time_s}s");
            }
        }
        name
    }
}
