//! `[[branch]]` in a plan.

use tribunal_contract::Span;
use tribunal_language::{Branch, Plan, Scenario, Source};
use tribunal_world::KernelWorld;
use tribunal_world::run::{How, run_caught};

fn plan(branches: &[(u64, u64)]) -> Plan {
    let text = "name='s'\nduration='3s'\ncluster={defaults='short',fault_atlas=true,fuzz_clients=3}\ntopic=[{name='t'}]\n\
                workload=[{kind='producer',topic='t',rate='20/s'},{kind='consumer',topic='t',seek_every='300ms'}]";
    let branches = Vec::from_iter(branches.iter().map(|&(at, seed)| Branch { at: Span::from_secs(at), seed }));
    Plan { branches, ..Plan::generate(&Scenario::parse(Source::new("s.toml", text)).unwrap(), 0) }
}

#[test]
fn a_run_is_the_same_until_its_branch_and_then_depends_on_that_seed() {
    let traces = |until| {
        [&[][..], &[(2, 1)], &[(2, 2)], &[(2, 2)]].map(|branches| {
            let trial = run_caught(&KernelWorld, &plan(branches), &How { until, ..How::default() }).unwrap();
            assert_eq!(trial.violations, []);
            trial.trace_hash
        })
    };
    let (before, [plain, one, two, again]) = (traces(Some(Span::from_millis(1_999))), traces(None));
    assert_eq!(before, [before[0]; 4]);
    assert!(plain != one && one != two && two == again);
}

#[test]
fn a_file_keeps_branches_that_are_in_order_and_within_the_run() {
    let read =
        |branches| Plan::parse(Source::new("p.toml", plan(branches).to_toml())).map_err(|wrong| wrong.to_string());
    assert_eq!(read(&[(1, u64::MAX), (2, 0)]).unwrap().branches, plan(&[(1, u64::MAX), (2, 0)]).branches);
    assert!(read(&[(2, 0), (1, 0)]).unwrap_err().contains("a branch before the previous one"));
    assert!(read(&[(4, 0)]).unwrap_err().contains("a branch after the end"));
}
