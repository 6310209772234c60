//! Explanations of runs that are not recorded.

use tribunal_language::{Plan, Scenario, Source};
use tribunal_model::Property;
use tribunal_world::KernelWorld;
use tribunal_world::run::{How, World};

const LOSS: &str = "name = 's'
topic = [{ name = 't', partitions = 6, replication = 3 }]
workload = [{ kind = 'producer', topic = 't', acks = 1, rate = '20/s', for = '6s', partitioner = 'round-robin' }]
fault = [{ at = '1s', partition = { isolate = 'leader:t/0' }, heal_after = '12s' }]
expect = { also_never = ['lost-write'] }";

#[test]
fn landmarks_explain_a_loss_as_a_recording_does() {
    let plan = Plan::generate(&Scenario::parse(Source::new("s.toml", LOSS)).unwrap(), 0);
    let explanation = |how: How<'_>| {
        let trial = KernelWorld.run(&plan, &How { answer: true, ..how }).unwrap();
        let loss = trial.violations.into_iter().find(|violation| violation.property == Property::LostWrite).unwrap();
        assert!(!loss.chain.is_empty());
        (loss.signature, trial.answer.findings, trial.trace_hash)
    };
    let recorded = explanation(How { explain: true, ..How::default() });
    assert_eq!(explanation(How { signatures: true, ..How::default() }), recorded);
}
