//! The world that runs plans on the kernel alone.

use tribunal_language::Plan;
use tribunal_reports::{ReportError, RunFolder};

use crate::capabilities::Capabilities;
use crate::node::app::Extras;
use crate::phases::{self, complete};
use crate::trial::{How, Trial, World};

/// Runs plans on the kernel.
#[derive(Clone, Copy, Debug, Default)]
pub struct KernelWorld;

impl World for KernelWorld {
    fn can_branch(&self) -> bool {
        true
    }

    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        KernelWithExtras(&Extras::default()).run(plan, how)
    }
}

/// Runs plans on the kernel, with the applications and properties that a test adds.
#[derive(Clone, Copy, Debug)]
pub struct KernelWithExtras<'e>(pub &'e Extras);

impl World for KernelWithExtras<'_> {
    /// Admits a plan, and runs its phases. A failed run whose trace went into its folder on the way is run a second time,
    /// with the trace in memory, for the causal chains.
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        refuse_what_needs_processes(plan)?;
        let run = phases::Run::new(plan, how, self.0, None);
        // `finish` consumes the run, and sets this cell if the trace was too long to stay in memory.
        let needs_second_run = run.output.needs_second_run.clone();
        let trial = complete(run.finish(&mut |_| Ok(how.folder.cloned())))?;
        let lacks_chains = needs_second_run.get() && !trial.violations.is_empty();
        match how.folder {
            Some(folder) if lacks_chains => self.with_causal_chains(trial, plan, how, folder),
            _ => Ok(trial),
        }
    }
}

impl KernelWithExtras<'_> {
    /// Runs a plan again without a folder, so that it keeps its whole trace in memory and finds the causal chains.
    /// If it is the same run, its violations and its answer replace those of `trial`, also in the folder.
    fn with_causal_chains(
        &self,
        trial: Trial,
        plan: &Plan,
        how: &How<'_>,
        folder: &RunFolder,
    ) -> Result<Trial, ReportError> {
        let again = self.run(plan, &How { folder: None, explain: true, answer: true, ..*how })?;
        if again.trace_hash != trial.trace_hash {
            return Ok(trial);
        }
        folder.write_answer(&again.answer)?;
        Ok(Trial { violations: again.violations, answer: again.answer, ..trial })
    }
}

/// Refuses a plan with a client library, or with a feature that only Apache Kafka has.
/// The kernel would otherwise run the plan without them, and its verdict would mislead.
fn refuse_what_needs_processes(plan: &Plan) -> Result<(), ReportError> {
    let has_library = plan.workloads.iter().any(|workload| workload.driver().is_some());
    let needs_kafka = !Capabilities::left_to_kafka(plan).is_empty();
    if (has_library || needs_kafka)
        && let Some(refusal) = Capabilities::SIMULATOR.error("sim", plan)
    {
        return Err(refusal);
    }
    Ok(())
}
