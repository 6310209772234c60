//! A run's folder once it is read, with the series that are computed from it.

use crate::figures::activity::{Activity, ActivityMeter};
use crate::figures::data::Data;
use crate::figures::excerpts::{self, Excerpts, Focus, Times};
use crate::figures::focus;
use crate::figures::operations::Sends;
use crate::figures::series::Series;
use crate::files::stored;
use crate::files::trace::{self, TraceFile};
use crate::{ReportError, RunFolder};

/// The contents of a run's folder, with its series.
#[derive(Debug)]
pub struct Reading {
    /// The contents of the folder.
    pub data: Data,
    /// The series.
    pub series: Series,
    /// The parts of the trace that a page shows. `None` if the run has no trace, or it was not read.
    pub(crate) excerpts: Option<Excerpts>,
}

impl Reading {
    /// Reads a run's folder.
    ///
    /// # Errors
    /// If there is no verdict, or a file is corrupt.
    pub fn of(folder: &RunFolder) -> Result<Reading, ReportError> {
        let mut data = Data::read(folder)?;
        let (activity, excerpts) = read_trace(folder, &mut data)?.unzip();
        let series = series_of(folder, &data, activity.unwrap_or_default())?;
        Ok(Reading { data, series, excerpts })
    }

    /// Reads a run's folder except for its trace, so the series lack the activity of disks and links.
    pub(crate) fn without_trace(folder: &RunFolder) -> Result<Reading, ReportError> {
        let data = Data::read(folder)?;
        let series = series_of(folder, &data, Activity::default())?;
        Ok(Reading { data, series, excerpts: None })
    }
}

/// Computes the series. For a run that has not measured its outages, they follow from its single sends.
fn series_of(folder: &RunFolder, data: &Data, activity: Activity) -> Result<Series, ReportError> {
    let sends = match data.waits {
        Some(_) => Sends::default(),
        None => Sends::read(&folder.path().join("operations.csv"), &data.run)?,
    };
    let answer = folder.read_answer()?;
    Ok(Series::of(data, activity, &sends, answer.figures.or(answer.figures_so_far)))
}

/// The activity and the excerpts of a run, from its trace or from what a long run has stored. `None` if it has neither.
pub(crate) fn read_trace(folder: &RunFolder, data: &mut Data) -> Result<Option<(Activity, Excerpts)>, ReportError> {
    let focus = focus::choose(data, &folder.read_answer()?);
    let mut excerpts = Excerpts::new(data.run.zero_ns, windows(data, &focus));
    excerpts.focus = focus;
    if let Some(activity) = data.activity.take() {
        excerpts.fill_from(folder, !data.verdict.violations.is_empty())?;
        return Ok(Some((activity, excerpts)));
    }
    let path = folder.path().join(trace::FILE);
    let is_empty = path.metadata().is_ok_and(|file| file.len() == 0);
    if is_empty || !stored::exists(&path) {
        return Ok(None);
    }
    let file = TraceFile::open(&path)?;
    excerpts.labels = file.labels().to_vec();
    let mut meter = ActivityMeter::new(data.run.zero_ns, data.bins);
    // A page is of use even if the hash does not match. A replay checks it.
    let _hash = file.read(|events| {
        meter.add(events);
        excerpts.add(events);
        Ok(())
    })?;
    Ok(Some((meter.finish(&data.run), excerpts)))
}

/// The windows of the space-time diagram: the violation of `focus`, then the faults in the order of time, or else the beginning.
fn windows(data: &Data, focus: &Focus) -> Vec<Times> {
    let of_violation =
        data.verdict.violations.get(focus.violation).map(|shown| excerpts::around_violation(shown, data.run.end_s));
    let faults = data.faults.iter().filter(|fault| fault.happened());
    let of_faults = faults.map(|fault| excerpts::around_fault(fault.began_s));
    let all = Vec::from_iter(of_violation.into_iter().chain(of_faults).take(excerpts::MOST_WINDOWS));
    if all.is_empty() { vec![excerpts::BEGINNING] } else { all }
}
