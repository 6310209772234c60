//! A test in a user's crate, with `tribunal` as a git dev-dependency. `.ci/packages.sh` runs it outside the checkout.

use tribunal::testing::Trials;

#[test]
fn built_in_scenario_passes() {
    let trials = Trials::of_file("scenarios/catalog/writes-below-min-insync-are-refused.toml").seeds(0..1);
    assert_eq!(trials.runs(), 1);
    trials.run();
}
