//! Request faults in the simulator.

use tribunal_common::ObsKind::{self, *};
use tribunal_language::plan::Plan;
use tribunal_language::{Scenario, Source};
use tribunal_model::Property;
use tribunal_world::KernelWorld;
use tribunal_world::run::{How, Trial, World};

const BASE: &str = "name='s'\nduration='8s'\ncluster={defaults='short',fault_atlas=true}\n[[topic]]\nname='t'\npartitions=6\nreplication=3\nmin_insync=2\n\
                    [[workload]]\nkind='group'\ngroup='g'\ntopics=['t']\n\
                    [[workload]]\nkind='producer'\ntopic='t'\nrate='50/s'\npartitioner='round-robin'\n";

fn run(text: &str) -> Trial {
    let plan =
        Plan::generate(&Scenario::parse(Source::new("s.toml", text)).unwrap_or_else(|wrong| panic!("{wrong}")), 0);
    assert_eq!(Plan::parse(Source::new("plan.toml", plan.to_toml())).unwrap(), plan);
    KernelWorld.run(&plan, &How { explain: true, ..How::default() }).unwrap()
}

fn with(keys: &str) -> Trial {
    run(&format!("{BASE}[[fault]]\nat='1s'\nrequest={{{keys}}}"))
}

#[test]
fn each_effect_has_its_consequence_and_no_other() {
    let watched = [DuplicateBatch, IsrShrunk, PartitionsLost, ProduceRetried, RecordFailed];
    let cases: [(&str, &[ObsKind]); 11] = [
        ("api='Produce',close=true", &[ProduceRetried]),
        ("api='Produce',close=true,applied=true", &[DuplicateBatch, ProduceRetried]),
        ("api='Produce',error='NOT_ENOUGH_REPLICAS',percent=10", &[ProduceRetried]),
        (
            "api='Produce',error='REQUEST_TIMED_OUT',applied=true,partition=1,partial=true",
            &[DuplicateBatch, ProduceRetried],
        ),
        ("api='Produce',error='INVALID_RECORD',client_id='producer 0'", &[RecordFailed]),
        ("api='Produce',late='300ms'", &[DuplicateBatch, ProduceRetried]),
        ("api='Produce',delay='500ms'", &[]),
        ("api='Produce',throttle='500ms'", &[]),
        ("api='Produce',event='failover',applied=true", &[IsrShrunk, ProduceRetried]),
        ("api='Heartbeat',event='rebalance'", &[PartitionsLost]),
        ("api='Fetch',from='broker 2',topic='t',delay='1m',times=0", &[DuplicateBatch, IsrShrunk, ProduceRetried]),
    ];
    for (keys, expected) in cases {
        let trial = with(keys);
        assert_eq!((&trial.violations[..], trial.faults), (&[][..], 1), "{keys}");
        assert_eq!(
            watched.into_iter().filter(|kind| trial.reached.contains(kind)).collect::<Vec<_>>(),
            expected,
            "{keys}"
        );
    }
    assert_eq!(with("api='Produce',close=true,client_id='other'").faults, 0);
}

#[test]
fn an_error_behind_other_requests_comes_as_soon_as_they_are_answered() {
    // The fault meets the last request, so no later message moves it on.
    let trial = run(
        "name='s'\nduration='2s'\ncluster={defaults='short',fault_atlas=true}\ntopic=[{name='t',replication=3}]\nexpect={latency={max='150ms'}}\n\
        workload=[{kind='producer',topic='t',rate='1000/s',for='1004ms',linger='0ms',idempotent=false}]\n\
        fault=[{at='1s',request={api='Produce',nth=4,error='NOT_ENOUGH_REPLICAS'}}]",
    );
    assert_eq!((&trial.violations[..], trial.faults), (&[][..], 1));
}

#[test]
fn the_bugs_of_kafka_show_only_without_their_fixes() {
    let (end, hanging) = (
        include_str!("../../../kafka-bugs/late-end-txn.toml"),
        include_str!("../../../kafka-bugs/hanging-transaction.toml"),
    );
    for (text, property) in [(end, Property::AbortedRead), (hanging, Property::HangingTransaction)] {
        assert_eq!(run(text).violations, []);
        let old = run(&text.replace("[cluster]", "[cluster]\ntransaction_version = 0\nverify_transactions = false"));
        assert!(old.violations.iter().any(|violation| violation.property == property), "{:?}", old.violations);
    }
}

#[test]
fn a_commit_whose_response_never_comes_skips_no_record() {
    let pipeline = BASE.replace("topics=['t']", "topics=['t']\nmembers=1\ncommit='transaction'\nto='u'");
    let faults = "[[topic]]\nname='u'\n[[fault]]\nat='1s'\nrequest={api='EndTxn',delay='5s',applied=true}\n\
                  [[fault]]\nat='1500ms'\ncrash={broker='member 0 of g'}\nrestart_after='1s'";
    let trial = run(&format!("{pipeline}{faults}"));
    assert_eq!((trial.faults, trial.notes), (2, vec![]));
    let late = run(&format!("{}{faults}", pipeline.replace("members=1", "members=1\nfrom='latest'\nstart='500ms'")));
    assert!(late.notes[0].contains("began at its end"), "{:?}", late.notes);
}

#[test]
fn an_expired_producer_may_write_a_batch_twice() {
    let is_deduplicated = |expiration: u32| {
        let trial = run(&format!(
            "name='s'\nduration='3s'\n[cluster]\ndefaults='short'\nfault_atlas=true\n[cluster.settings]\n'producer.id.expiration.ms'={expiration}\n\
             'producer.id.expiration.check.interval.ms'=100\n[[topic]]\nname='t'\npartitions=1\n\
             [[workload]]\nkind='producer'\ntopic='t'\nrate='1/s'\nidempotent=true\nretry_backoff='1s'\n\
             [[fault]]\nat='0s'\nrequest={{api='Produce',nth=2,error='REQUEST_TIMED_OUT',applied=true}}"
        ));
        assert_eq!(trial.violations, []);
        trial.reached.contains(&DuplicateBatch)
    };
    assert_eq!([300, 60_000].map(is_deduplicated), [false, true]);
}

#[test]
fn brokers_recover_from_errors_between_them() {
    for keys in [
        "api='AlterPartition',error='NOT_CONTROLLER'",
        "api='BrokerHeartbeat',error='REQUEST_TIMED_OUT',applied=true",
        "api='BrokerRegistration',error='DUPLICATE_BROKER_REGISTRATION'",
    ] {
        let restart = "[[fault]]\nat='1s'\nshutdown={broker='broker 2'}\nrestart_after='1s'";
        let trial = run(&format!("{BASE}[[fault]]\nat='1s'\nrequest={{{keys}}}\n{restart}"));
        assert_eq!((&trial.violations[..], trial.faults), (&[][..], 2), "{keys}");
    }
}

/// The steps of a kind in the causal chain of a property.
fn steps(trial: &Trial, property: Property, kind: &str) -> Vec<String> {
    let violation = trial.violations.iter().find(|one| one.property == property).expect("it is violated");
    violation.chain.iter().filter(|step| step.kind == kind).map(|step| step.sentence()).collect()
}

#[test]
fn a_chain_has_the_refused_request_of_its_own_partition() {
    let fault = |keys| format!("[[fault]]\nat='1s'\nrequest={{api='Produce',partial=true,{keys}}}\n");
    let faults =
        ["partition=1,error='REQUEST_TIMED_OUT',applied=true", "partition=2,error='NOT_ENOUGH_REPLICAS'"].map(fault);
    let plan = Plan::generate(&Scenario::parse(Source::new("s.toml", BASE.to_owned() + &faults.concat())).unwrap(), 0);
    let how = How { explain: true, bugs: &[tribunal_common::Bug::Kip360], ..How::default() };
    let trial = KernelWorld.run(&plan, &how).unwrap();
    let refused = steps(&trial, Property::Duplicate, "refused");
    assert!(refused.iter().any(|one| one.contains("gets REQUEST_TIMED_OUT")), "{refused:?}");
    assert!(refused.iter().all(|one| one.contains("Produce of t/1")), "{refused:?}");
}

#[test]
fn a_raised_min_insync_loses_records_unless_the_file_excuses_it() {
    // Our leader forgets the controller once its metadata fetch has timed out, and then cannot shrink its ISR.
    let text = include_str!("../../../kafka-bugs/raised-min-insync.toml")
        .replace("[cluster]", "[cluster]\nfetch_timeout = '10s'\nrequest_timeout = '10s'");
    let violations = |excuse| {
        use tribunal_language::{Plan, Scenario};
        let source = Source::new("s.toml", format!("{text}[expect]\nexcuse = ['{excuse}']"));
        let plan = Plan::generate(&Scenario::parse(source).unwrap(), 0);
        tribunal_world::run::run_caught(&KernelWorld, &plan, &Default::default()).unwrap().violations
    };
    assert!(violations("unclean-election").iter().any(|one| one.property == Property::LostWrite));
    assert_eq!(violations("raised-min-insync"), []);
}
