//! A saved finding of a hunt tests nothing unless its faults happen, so a run without one of them is inconclusive.
//!
//! After any change of the program or of Tribunal its exact run is gone. So it passes only if its variations pass too.

mod targets;

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use tribunal_contract::Span;
use tribunal_language::{Action, Family, Plan, Trigger};
use tribunal_reports::ReportError;
use tribunal_sim::Seed;
use tribunal_world::run::{How, Trial, World, judge, run_caught};

/// How a saved finding begins, in every release.
pub const HEADING: &str = "# Found by tribunal";
/// The runs of a finding that was saved without `tries`.
const TRIES: u32 = 12;
/// The most time by which one step moves a fault.
const NEARBY: Span = Span::from_millis(150);

/// Why a run says nothing, if its file is a saved finding. `has_happened` takes the index of a fault.
pub(crate) fn untested(plan: &Plan, registry_requests: u32, has_happened: impl Fn(usize) -> bool) -> Option<String> {
    let mut missed = plan.faults.iter().enumerate().filter(|(index, fault)| {
        let may_miss = fault.action.family() == Family::Service
            || matches!(fault.action, Action::Request(_) | Action::Process(_) | Action::Clock(_));
        may_miss && !has_happened(*index)
    });
    let outage = plan.live.outages.iter().find(|outage| outage.nth > registry_requests);
    let fault = match missed.next() {
        Some((_, fault)) => format!("the fault of line {}", fault.line),
        None => format!("the registry outage at request {}", outage?.nth),
    };
    heading(plan)
        .map(|_| format!("{fault} did not happen, so the saved finding was not tested; lower its `nth`, or hunt again"))
}

/// The first line of a plan's file, if that is a saved finding.
fn heading(plan: &Plan) -> Option<String> {
    // Opening a pipe again would block.
    let file = Path::new(&plan.path).is_file().then(|| File::open(&plan.path).ok())??;
    BufReader::new(file).lines().next()?.ok().filter(|line| line.starts_with(HEADING))
}

/// The runs that test a saved finding.
pub struct Variations<'p> {
    plan: &'p Plan,
    /// The property that must fail. `None` for any.
    property: Option<String>,
    /// Whether the plan is a shrunk run of workloads, whose faults are tried on other brokers too.
    has_other_targets: bool,
}

impl<'p> Variations<'p> {
    /// Those of a plan in which this property has failed.
    pub fn new(plan: &'p Plan, property: Option<String>) -> Variations<'p> {
        Variations { plan, property, has_other_targets: false }
    }

    /// Those of a shrunk run of workloads. Any edit of its cluster may move the replicas away from its faults.
    pub fn with_other_targets(plan: &'p Plan, property: String) -> Variations<'p> {
        Variations { plan, property: Some(property), has_other_targets: true }
    }

    /// `None` unless the plan is that of a saved finding, or asks for several runs.
    pub fn of_saved(plan: &'p Plan) -> Option<Variations<'p>> {
        let of_found = plan.found.as_ref().and_then(|found| found.signature.split(':').next());
        (of_found.is_some() || plan.live.serve.tries.is_some() || heading(plan).is_some())
            .then(|| Variations::new(plan, of_found.map(str::to_owned)))
    }

    /// Their number, with the plan itself.
    pub fn count(&self) -> u32 {
        let usual = if self.has_other_targets { targets::TRIES } else { TRIES };
        self.plan.live.serve.tries.unwrap_or(usual).max(1)
    }

    /// Number 0 is the plan itself. All others have another seed, and each second one also has its faults at nearby places.
    fn get(&self, number: u32) -> Plan {
        let (mut plan, draws) = (self.plan.clone(), Seed(self.plan.seed).fork("variations").index(number.into()));
        plan.seed = plan.seed.wrapping_add(number.into());
        if number == 0 || number % 2 == 1 {
            return plan;
        }
        // The places go outwards: one earlier, one later, two earlier, and so on.
        let step = (number / 2).div_ceil(2).min(3) as i32 * if number % 4 == 2 { -1 } else { 1 };
        let moved = |span: Span| {
            let by = (span.0 / 4).min(NEARBY.0);
            Span(span.0.saturating_add_signed(i64::from(step) * (by - draws.below(0, by / 2 + 1)) as i64))
        };
        for fault in &mut plan.faults {
            match &mut fault.action {
                Action::Request(request) => request.nth = request.nth.saturating_add_signed(step).max(1),
                Action::Place(place) => place.nth = place.nth.saturating_add_signed(step).max(1),
                _ if let Trigger::At(at) | Trigger::Start(at) = &mut fault.trigger => *at = moved(*at),
                _ => fault.after = moved(fault.after),
            }
        }
        plan
    }

    /// The first one from this number on that fails, with its number.
    ///
    /// # Errors
    /// If one cannot be run.
    pub fn first_failing(
        &self,
        from: u32,
        world: &dyn World,
        how: &How<'_>,
    ) -> Result<Option<(u32, Plan)>, ReportError> {
        for number in from..self.count() {
            let mut plan = self.get(number);
            if self.has_other_targets {
                let Some(varied) = targets::vary(plan, number) else { continue };
                plan = varied;
            }
            let trial = run_caught(world, &plan, &How { is_probe: true, ..*how })?;
            let [violations, ..] = judge(&plan.expect, trial.violations);
            let mut names = violations.iter().map(|violation| violation.property.name());
            if names.any(|name| number == 0 || self.property.as_ref().is_none_or(|own| own == name)) {
                return Ok(Some((number, plan)));
            }
        }
        Ok(None)
    }
}

/// Makes the run of a saved finding inconclusive if it lacks one of its faults.
pub fn checked(plan: &Plan, mut trial: Trial) -> Trial {
    let has_happened = |index| trial.struck.iter().any(|struck| struck.fault == index);
    trial.limit = trial.limit.clone().or_else(|| untested(plan, 0, has_happened));
    trial
}
