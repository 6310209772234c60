//! A user's world, which implements the released trait, in the pipeline.

use tribunal_language::internal::{self as working, Source};
use tribunal_language::plan::Plan;
use tribunal_reports::ReportError;
use tribunal_world::KernelWorld;
use tribunal_world::internal::{self, Adapted};
use tribunal_world::run::{How, Trial, World};

struct UsersWorld;

impl World for UsersWorld {
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        KernelWorld.run(plan, how)
    }
}

fn plan() -> working::Plan {
    let text = "name = \"orders\"\nduration = \"1s\"\n[cluster]\nmachine_bandwidth = 1000000\n\
                [[topic]]\nname = \"orders\"\n[[workload]]\nkind = \"producer\"\ntopic = \"orders\"\n";
    working::Plan::generate(&working::Scenario::parse(Source::new("orders.toml", text)).unwrap(), 0)
}

fn run(world: &dyn internal::World, plan: &working::Plan) -> internal::Trial {
    world.run(plan, &How { coverage: true, ..How::default() }).unwrap()
}

#[test]
fn a_users_world_gives_the_same_trial() {
    let mut direct = run(&KernelWorld, &plan());
    assert!(direct.outcomes.iter().any(|one| one.property == "lost-write" && one.cases > 0));
    assert_eq!(direct.notes, [""; 0]);
    assert_eq!(run(&Adapted(&KernelWorld), &plan()), direct);
    // The released form has no details and no activities.
    direct.activities = Default::default();
    direct.outcomes.iter_mut().for_each(|one| one.detail.clear());
    assert_eq!(run(&Adapted(&UsersWorld), &plan()), direct);
}

#[test]
fn keys_that_a_users_world_misses_are_noted() {
    let mut plan = plan();
    plan.live.serve.registry = Some(true);
    assert_eq!(run(&Adapted(&UsersWorld), &plan).notes, ["keys that this world ignores: serve.registry"]);
}
