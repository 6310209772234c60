//! The world that runs plans on the kernel alone.

use tribunal_language::Plan;
use tribunal_reports::ReportError;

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
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        refuse_what_needs_processes(plan)?;
        let mut run = phases::Run::new(plan, how, self.0, None);
        run.allow_rerun(how, self.0);
        complete(run.finish(&mut |_| Ok(how.folder.cloned())))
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
