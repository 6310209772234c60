//! Replaces a saved finding that passes with a variation of it that still fails.

use std::borrow::Cow;
use std::sync::Arc;

use tribunal_reports::ReportError;
use tribunal_service::regression::Variations;
use tribunal_world::run::{How, RunOptions, RunRequest, Subject, World};

use super::output::note;

/// Tries the variations from this number on. Returns whether one fails, which the request then has.
pub(super) fn vary(
    request: &mut RunRequest,
    all: &Variations<'_>,
    from: u32,
    world: &dyn World,
    how: &How<'_>,
) -> Result<bool, ReportError> {
    let (path, count) = (request.subject.path().to_owned(), all.count());
    match all.first_failing(from, world, how)? {
        Some((0, _)) => {}
        Some((number, plan)) => {
            note(format!(
                "note: the saved run of {path} no longer fails, but try {} of {count} does, with another trace",
                number + 1
            ));
            // Only the run's folder has this plan.
            request.subject = Subject::Plan(Arc::new(plan), String::new());
        }
        None => {
            note(format!("note: no violation any more in {count} tries of {path}, with other seeds and nearby faults"));
            return Ok(false);
        }
    }
    Ok(true)
}

/// A run folder is replayed exactly, and a range of seeds is run as it is.
pub(super) fn of_saved_findings<'r>(
    requests: &'r [RunRequest],
    options: &RunOptions,
    world: &dyn World,
) -> Result<Cow<'r, [RunRequest]>, ReportError> {
    if !world.starts_programs() || options.until.is_some() {
        return Ok(requests.into());
    }
    let (mut requests, how) = (requests.to_vec(), How { bugs: &options.bugs, ..How::default() });
    for of_file in requests.chunk_by_mut(|a, b| a.subject.path() == b.subject.path()) {
        if let [request @ RunRequest { recorded: None, .. }] = of_file
            && let plan = request.subject.plan()
            && let Some(all) = Variations::of_saved(&plan).filter(|all| all.count() > 1)
        {
            vary(request, &all, 0, world, &how)?;
        }
    }
    Ok(requests.into())
}
