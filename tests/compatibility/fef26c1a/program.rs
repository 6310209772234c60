//! A user's tests, written for release fef26c1a. Do not adapt them to a changed API.

use tribunal_language::Source;
use tribunal_live::LiveScenario;
use tribunal_live::hunt::{ClusterFlags, Template};
use tribunal_live::real::Brokers;

const SCENARIO: &str = r#"
    name = "orders"
    duration = "1s"
    cluster = { brokers = 1 }
    topic = [{ name = "orders" }]
    workload = [{ kind = "producer", topic = "orders", rate = "10/s" }]
"#;

#[test]
fn a_scenario_is_read_for_brokers_and_for_a_hunt() {
    let brokers = Brokers::named("processes", &[""; 0]).unwrap();
    let scenario = LiveScenario::read(Source::new("orders", SCENARIO), brokers.as_ref()).unwrap();
    assert_eq!(scenario.topics().len(), 1);
    let flags = ClusterFlags { brokers: Some(3), ..ClusterFlags::default() };
    let Template { scenario, script, .. } = Template::new(Some(Source::new("orders", SCENARIO)), &flags).unwrap();
    assert_eq!((scenario.plan.cluster.brokers, script.plan.cluster.brokers), (3, 3));
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_deterministic_world_repeats_whatever_its_switches() {
    use tribunal_live::{DeterministicWorld, WithRegressions};
    use tribunal_world::internal::{How, World};

    let plan = LiveScenario::read(Source::new("orders", SCENARIO), None).unwrap().plan;
    let world = DeterministicWorld::new(None, None).unwrap();
    world.echo_next_run();
    world.show_in_next_run(vec![1]);
    let first = DeterministicWorld::quietly(|| world.run(&plan, &How::default())).unwrap();
    let second = WithRegressions(&world).run(&plan, &How::default()).unwrap();
    assert!(first.events > 0 && first.violations.is_empty());
    assert_eq!(first.trace_hash, second.trace_hash);
}
