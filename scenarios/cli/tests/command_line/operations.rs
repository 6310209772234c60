//! Operators' actions on our own brokers. `.ci/nightly operations` runs them on Apache Kafka.

use std::fs;

use crate::support::{err, out, own_broker, scratch, tribunal};

/// The exit code and the output of a command for a scenario with these parts.
fn run(test: &str, command: &str, [cluster, consumer, fault]: [&str; 3]) -> (i32, String) {
    let folder = scratch(test);
    let text = format!(
        "name = 's'\nduration = '3s'\ncluster = {{ {cluster} }}\ntopic = [{{ name = 't', replication = 2 }}]\n\
         workload = [{{ kind = 'producer', topic = 't', rate = '5/s' }}, {{ {consumer} kind = 'consumer', topic = 't' }}]\n\
         [[fault]]\nat = '1s'\n{fault}"
    );
    fs::write(folder.join("s.toml"), own_broker(text)).unwrap();
    let ran = tribunal(&folder, &Vec::from_iter(command.split(' ').chain(["s.toml"])));
    (ran.status.code().unwrap(), out(&ran) + &err(&ran))
}

const RUN: &str = "run --seed 0 --no-report";
const ON_KAFKA: &str = "--world kafka:4.1.1 --deterministic";
const ELECT: &str = "elect = { partition = 't/0' }";

#[test]
fn our_brokers_name_the_command_for_kafka() {
    for (cluster, fault) in [
        ("", "alter_broker = { settings = { 'num.replica.fetchers' = 2 } }"),
        ("", "quota = { of = 'producers', producer_byte_rate = '1KiB/s' }"),
        ("", "reassign = { partition = 't/0', replicas = [1], throttle = '1MiB/s' }"),
        ("log_dirs = 2", "fail_log_dir = { broker = 'any' }"),
        ("log_dirs = 2", ELECT),
        ("dynamic_quorum = true", "replace_controller = { controller = 'controller' }"),
        ("features = { 'metadata.version' = '3.9' }", ELECT),
        ("", "upgrade_features = { 'metadata.version' = 'latest' }"),
        ("", "request = { api = 'ShareFetch', close = true }"),
    ] {
        for command in [RUN, "run --world processes", "hunt --seeds 0..1", "serve --scenario"] {
            let (code, said) = run("operations-refused", command, [cluster, "", fault]);
            assert!(code != 0 && said.contains(ON_KAFKA), "{command}, {fault}: {said}");
        }
    }
    for rack in ["rack = 'a',", "settings = { 'client.rack' = 'a' },"] {
        let (code, said) = run("operations-refused", RUN, ["", rack, ELECT]);
        assert!(code == 0 && said.contains("without effect: client.rack") && said.contains(ON_KAFKA), "{said}");
        // Without a selector, Kafka ignores a consumer's rack too.
        let pause = "pause = { broker = 'any' }\nfor = '100ms'";
        let (code, said) = run("operations-refused", RUN, ["behaviour = 'kafka'", rack, pause]);
        assert!(code == 0 && !said.contains("client.rack"), "{said}");
        let selector = "behaviour = 'kafka', \
            settings = { 'replica.selector.class' = 'org.apache.kafka.common.replica.RackAwareReplicaSelector' }";
        let (code, said) = run("operations-refused", RUN, [selector, rack, ELECT]);
        assert!(code == 96 && said.contains("replica.selector.class") && said.contains(ON_KAFKA), "{said}");
    }
}

#[test]
fn only_a_replica_is_elected() {
    let all = [1, 2, 3].map(|id| {
        let (code, said) =
            run("operations-elect", RUN, ["", "", &format!("elect = {{ partition = 't/0', broker = 'broker {id}' }}")]);
        assert_eq!(code, 0, "{said}");
        let leads = said.contains(&format!("broker {id} led t/0"));
        assert_ne!(leads, said.contains("was not elected for t/0: the replicas are"), "{said}");
        usize::from(leads)
    });
    assert_eq!(all.iter().sum::<usize>(), 2);
}

#[test]
fn wrong_operations_say_what_to_do() {
    for (cluster, fault, help) in [
        ("", "alter_broker = { settings = { 'num.replica.fetcher' = 2 } }", "did you mean `num.replica.fetchers`"),
        ("", "alter_broker = { settings = { 'num.replica.fetchers' = 'x' } }", "Not a number"),
        ("", "alter_broker = { settings = { 'replica.lag.time.max.ms' = 900 } }", "add `at_restart = true`"),
        ("", "alter_broker = { settings = { 'log.dirs' = 'x' }, at_restart = true }", "folders"),
        ("", "quota = { of = 'broker 1', producer_byte_rate = 1 }", "is no client"),
        ("", "quota = { of = 'producers' }", "without a limit"),
        ("", "reassign = { partition = 't/0', cancel = true, throttle = 1 }", "does not go with"),
        ("", "fail_log_dir = { broker = 'any' }", "add `log_dirs = 2`"),
        ("log_dirs = 2", "fail_log_dir = { broker = 'any', dir = 3 }", "1 to 2"),
        ("", "add_controller = { controller = 'controller 1' }", "add `dynamic_quorum = true`"),
        ("dynamic_quorum = true", "remove_controller = { controller = 'all' }", "is not one controller"),
        ("dynamic_quorum = true, spare_controllers = 3", ELECT, "0 to 2"),
        ("features = { 'kraft.version' = 1 }", ELECT, "use `dynamic_quorum`"),
        ("", "upgrade_features = { 'metadata.version' = '2.8' }", "no known level"),
        ("", "request = { api = 'UpdateRaftVoter', error = 'NOT_CONTROLLER' }", "is not possible"),
    ] {
        let (code, said) = run("operations-wrong", "validate", [cluster, "", fault]);
        assert!(code == 96 && said.contains(help), "{said}");
    }
}
