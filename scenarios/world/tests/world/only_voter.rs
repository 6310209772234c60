//! A quorum of one voter.

use tribunal_language::plan::Plan;
use tribunal_language::{Scenario, Source};
use tribunal_world::KernelWorld;
use tribunal_world::run::{How, World};

#[test]
fn it_elects_itself_on_a_disk_that_is_slower_than_its_election_timeout() {
    let text = "name='s'\nduration='5s'\ncluster={defaults='short',fault_atlas=true,brokers=1,sync_latency='150ms',election_timeout='100ms'}\ntopic=[{name='t'}]\n\
                workload=[{kind='producer',topic='t',rate='5/s'}]\nfault=[{at='1s',crash={broker='broker 1'},restart_after='1s'}]";
    let plan = Plan::generate(&Scenario::parse(Source::new("s.toml", text)).unwrap(), 0);
    assert_eq!(KernelWorld.run(&plan, &How::default()).unwrap().violations, []);
}
