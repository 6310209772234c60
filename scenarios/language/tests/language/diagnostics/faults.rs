//! Mistakes in faults: their targets, triggers, times and conditions.

use super::{GOOD, brief, one, parse, said};

#[test]
fn targets_of_faults_must_exist() {
    for (target, expected) in [
        ("broker 4", "20:20 there is no broker 4 | brokers are 1 to 3"),
        ("broker 0", "20:20 there is no broker 0 | brokers are 1 to 3"),
        ("leader:orders/2", "20:20 `orders` has no partition 2 | it has partitions 0 to 1"),
        ("follower:clicks/0", "20:20 unknown topic `clicks` | known: orders"),
        ("clients", "20:20 `clients` is not a broker | this fault is for brokers, producers and members of groups"),
        ("subject", "20:9 `subject` needs a condition as trigger | a fault `at` a time has no subject; use `when`"),
    ] {
        assert_eq!(one("leader:orders/0", target), expected);
    }
    let reset = "reset = { between = [\"broker 1\", \"client consumer 1\"] }";
    let crash = "crash = { broker = \"leader:orders/0\", power = \"lost\" }\nrestart_after = \"5s\"";
    assert_eq!(one(crash, reset), "20:34 there is no consumer 1 | there is consumer 0 only");
    let itself = "reset = { between = [\"broker 1\", \"broker 1\"] }";
    assert_eq!(one(crash, itself), "20:34 `broker 1` has no connection with itself | the same as the first");
    let three = "reset = { between = [\"broker 1\"] }";
    assert_eq!(one(crash, three), "20:21 expected two targets, such as [\"broker 1\", \"broker 2\"] | there are 1");
}

#[test]
fn a_fault_must_begin_before_a_written_duration_ends() {
    let limited = GOOD.replace("[cluster]", "duration = \"20s\"\n[cluster]");
    for (trigger, expected) in [
        ("at = \"20s\"", "20:6 a fault at 20s is after the end | the run ends at 20s"),
        ("at = \"19s\"\nafter = \"2s\"", "21:9 a fault after the end | the run ends at 20s"),
    ] {
        let diagnostics = parse(&limited.replace("at = \"3s\"", trigger)).unwrap_err();
        assert_eq!(brief(&diagnostics), [expected]);
    }
}

#[test]
fn times_are_positive_and_within_the_run() {
    for (old, new, expected) in [
        (
            "at = \"3s\"",
            "at = \"-3s\"",
            "19:6 expected a duration, such as \"3s\", found \"-3s\" | a time cannot be negative",
        ),
        ("at = \"3s\"", "at = 3", "19:6 expected a duration, such as \"3s\", found an integer | "),
        (
            "at = \"3s\"",
            "at = \"3\"",
            "19:6 expected a duration, such as \"3s\", found \"3\" \
             | needs a unit: ns, us, ms, s, m or h, such as \"3s\"",
        ),
        (
            "at = \"3s\"",
            "at = \"3 fortnights\"",
            "19:6 expected a duration, such as \"3s\", found \"3 fortnights\" \
             | unknown unit `fortnights`; units are ns, us, ms, s, m and h",
        ),
        ("restart_after = \"5s\"", "restart_after = \"0s\"", "21:17 a time of zero | must be more than 0"),
        ("until = \"15s\"", "until = \"25s\"", "23:65 random faults after the end | the run ends at 20s"),
        (
            "mean_interval = \"4s\"",
            "mean_interval = \"4s\", restart_after = \"5s..1s\"",
            "23:73 expected a duration or a range of them, such as \"1ms..4ms\", found \"5s..1s\" \
             | the range ends (1s) before it begins (5s)",
        ),
        ("for = \"20s\"", "for = \"0s\"", "14:7 a time of zero | must be more than 0"),
        (
            "rate = \"200/s\"",
            "rate = \"1000000/s\"",
            "13:8 20000000 records are too many for the history of a run | no workload may send more than 10000000",
        ),
        (
            "rate = \"200/s\"",
            "rate = \"-1/s\"",
            "13:8 expected a rate, such as \"200/s\", found \"-1/s\" | a rate cannot be negative",
        ),
        (
            "rate = \"200/s\"",
            "rate = \"200\"",
            "13:8 expected a rate, such as \"200/s\", found \"200\" \
             | a rate is a number and a unit of time, such as \"200/s\"",
        ),
        (
            "name = \"orders-survive\"",
            "name = \"orders-survive\"\nseeds = \"5..5\"",
            "2:9 expected a range of seeds, such as \"0..20\", found \"5..5\" | there is no seed in 5..5",
        ),
        (
            "for = \"20s\"",
            "for = \"20s\"\ndelivery_timeout = \"1s\"",
            "15:20 delivery_timeout must be at least linger + request_timeout | linger and request_timeout are 30005ms",
        ),
    ] {
        let found = said(old, new);
        assert_eq!(brief(&found)[0], expected, "{found}");
    }
}

#[test]
fn a_fault_has_one_trigger_and_one_action() {
    let crash = "crash = { broker = \"leader:orders/0\", power = \"lost\" }\nrestart_after = \"5s\"";
    for (old, new, expected) in [
        (
            "at = \"3s\"\n",
            "",
            "18:1 a [[fault]] that never happens \
             | needs `at`, such as \"3s\", or `when`, such as { leader_elected = \"orders/0\" }",
        ),
        (
            "at = \"3s\"",
            "at = \"3s\"\nwhen = { isr_shrunk = \"orders/0\" }",
            "20:1 a [[fault]] has either `at` or `when` | this is the second",
        ),
        (
            crash,
            "pause = { broker = \"any\" }\nshutdown = { broker = \"any\" }",
            "21:1 a [[fault]] does one thing, this one has `pause` and `shutdown` | a second action",
        ),
        (
            crash,
            "heal_after = \"1s\"",
            "18:1 a [[fault]] without an action | needs one of add_controller, alter_broker, alter_topic, clock, corrupt, crash, decommission, \
             delete_records, detach_disk, disk, elect, extra_instance, fail_log_dir, full_disk, input, join, partition, pause, place, process, quota, reassign, recreate_topic, remove_controller, replace_controller, request, reset, restart_loop, rolling_restart, shutdown, slow_cpu, \
             slow_disk, slow_link, stall_disk, unregister, upgrade_features, random",
        ),
        (
            "restart_after = \"5s\"",
            "heal_after = \"5s\"",
            "21:1 `heal_after` does not go with `crash` | did you mean `restart_after`?",
        ),
        (
            "power = \"lost\" }\nrestart_after = \"5s\"",
            "restart_after = \"5s\" }",
            "20:39 unknown key `restart_after` in `crash` | `restart_after` stands beside the action, not inside it",
        ),
        (
            "[[fault]]\nrandom",
            "[[fault]]\nat = \"1s\"\nrandom",
            "23:1 `at` does not go with `random` | the times are drawn from the seed; see `from` and `until`",
        ),
        (
            crash,
            "partition = { isolate = \"all\" }",
            "20:25 isolating all brokers leaves no other node | name one, or use `groups`",
        ),
        (
            crash,
            "partition = { direction = \"in\" }",
            "20:13 a partition without nodes | needs `isolate`, `groups` or `shape`",
        ),
        (
            crash,
            "partition = { groups = [[\"broker 1\"], [\"broker 2\", \"broker 1\"]] }",
            "20:52 `broker 1` is in two places of the partition | this is the second",
        ),
        (crash, "partition = { groups = [[\"broker 1\"]] }", "20:24 a partition needs two groups | at least two lists"),
        ("random = { kinds = [\"partition\"]", "random = { kinds = []", "23:20 no kind of fault | name at least one"),
    ] {
        assert_eq!(one(old, new), expected);
    }
}

#[test]
fn joining_brokers_are_absent_and_replicas_are_on_existing_ones() {
    let crash = "crash = { broker = \"leader:orders/0\", power = \"lost\" }\nrestart_after = \"5s\"";
    for (action, expected) in [
        (
            "join = { broker = \"broker 3\" }",
            "20:19 `broker 3` is not a broker that joins later | set `join_later` of the cluster",
        ),
        (
            "reassign = { partition = \"orders/0\" }",
            "20:12 a reassignment without replicas | needs `replicas`, or `cancel = true`",
        ),
        (
            "reassign = { partition = \"orders/0\", replicas = [1], cancel = true }",
            "20:63 `cancel` does not go with `replicas` | leave one out",
        ),
        (
            "reassign = { partition = \"orders/0\", replicas = [1, 2, 1] }",
            "20:56 broker 1 would hold two replicas | this is the second",
        ),
        (
            "reassign = { partition = \"orders/0\", replicas = [1, 4] }",
            "20:53 there is no broker 4 | brokers are 1 to 3",
        ),
        (
            "delete_records = { partition = \"orders/7\" }",
            "20:32 `orders` has no partition 7 | it has partitions 0 to 1",
        ),
        (
            "delete_records = { partition = \"orders/0\", before = \"120%\" }",
            "20:53 expected an offset, \"high-watermark\", or a share such as \"50%\", found \"120%\" \
             | a share is from \"0%\" to \"100%\"",
        ),
        (
            "delete_records = { partition = \"orders/0\", before = -1 }",
            "20:53 expected an offset, \"high-watermark\", or a share such as \"50%\", found -1 | cannot be negative",
        ),
        (
            "alter_topic = { topic = \"order\", retention_ms = 5 }",
            "20:25 unknown topic `order` | did you mean `orders`?",
        ),
        (
            "alter_topic = { topic = \"orders\" }",
            "20:1 an `alter_topic` that changes no setting | needs partitions, min_insync, retention_ms, retention_bytes or max_message_bytes",
        ),
        (
            "alter_topic = { topic = \"orders\", partitions = 1 }",
            "20:48 1 partitions are not more than before | `orders` has 2 from the start",
        ),
        (
            "alter_topic = { topic = \"orders\", max_message_bytes = 100 }",
            "20:55 a limit of 100 bytes for batches | at least 1KiB, for the records that probe the healed cluster",
        ),
        (
            "alter_topic = { topic = \"orders\", max_message_bytes = \"4GiB\" }",
            "20:55 more than max.message.bytes can be | at most 2147483647",
        ),
        (
            "pause = { broker = \"rack:a\" }",
            "20:20 no broker is on rack `a` | no broker has a rack: set `racks` of the cluster",
        ),
        (
            "pause = { broker = \"rack:\" }",
            "20:20 expected a target, such as \"broker 2\" or \"leader:orders/0\", found \"rack:\" \
             | a rack has a name, such as \"rack:a\"",
        ),
        ("unregister = { broker = \"clients\" }", "20:25 `clients` is not a broker | this fault is for brokers"),
        ("decommission = { broker = \"any\", look = \"0s\" }", "20:41 a time of zero | must be more than 0"),
    ] {
        assert_eq!(one(crash, action), expected);
    }
    for (cluster, expected) in [
        ("brokers = 0", "3:11 `brokers` cannot be 0 | must be from 1 to 200"),
        ("brokers = 3\nretention_check = \"1ns\"", "4:19 a time below Kafka's resolution | must be at least 1ms"),
        ("brokers = 3\nleader_rebalance = \"1us\"", "4:20 a time below Kafka's resolution | must be at least 1ms"),
        ("brokers = 3\ndisk_throughput = 0", "4:19 a disk throughput of zero | leave it out for no limit"),
        (
            "brokers = 3\nracks = [\"a\", \"b\", \"c\", \"d\"]",
            "4:9 4 racks for 3 brokers | name fewer, or raise `brokers`",
        ),
        (
            "brokers = 3\nracks = [\"a\", \"b\", \"c d\"]",
            "4:20 `c d` is no name of a rack | letters, digits, dashes, dots and underscores",
        ),
        (
            "brokers = 3\njoin_later = 3",
            "4:14 every broker joins later, so none is there at the start | there are 3 in all",
        ),
        ("brokers = 3\njoin_later = 1", "8:15 3 replicas need as many brokers | there are 2 brokers"),
        (
            "brokers = 4\njoin_later = 1\ncontrollers = 5",
            "5:15 5 controllers are more than there are brokers | there are 3 brokers; `dedicated_controllers` adds voters that are no brokers",
        ),
    ] {
        assert_eq!(one("brokers = 3", cluster), expected);
    }
}

#[test]
fn a_condition_names_one_thing_and_its_amount() {
    for (when, expected) in [
        (
            "{ high_watermark = \"orders/0\" }",
            "19:8 `high_watermark` needs `at_least` | write the number, such as at_least = 500",
        ),
        (
            "{ high_watermark = \"orders/0\", count = 3 }",
            "19:47 `count` does not go with `high_watermark` | write `at_least`",
        ),
        (
            "{ isr_shrunk = \"orders/0\", fetch = \"orders/0\" }",
            "19:43 `when` waits for one thing | this is a second one",
        ),
        ("{ isr_shrunk = \"orders/0\", count = 0 }", "19:43 `count` is counted from 1 | "),
        (
            "{ event = \"vote-grant\" }",
            "19:18 expected the name of an observation, found \"vote-grant\" | did you mean `vote-granted`?",
        ),
        ("{ event = \"vote-granted\", of = \"broker 9\" }", "19:39 there is no broker 9 | brokers are 1 to 3"),
        ("{ leader_elected = \"orders/7\" }", "19:27 `orders` has no partition 7 | it has partitions 0 to 1"),
        (
            "{ count = 2 }",
            "19:8 `when` has no condition \
             | needs one of high_watermark, acknowledged, leader_elected, isr_shrunk, isr_expanded, fetch, event",
        ),
    ] {
        assert_eq!(one("at = \"3s\"", &format!("when = {when}")), expected);
    }
}

#[test]
fn partitions_may_overlap() {
    let cut = |at: &str, cut: &str, heal: &str| {
        format!("[[fault]]\nat = \"{at}\"\npartition = {cut}\nheal_after = \"{heal}\"\n")
    };
    let with = |a: String, b: String| parse(&GOOD.replace("[expect]\n", &(a + &b + "[expect]\n")));
    let isolate = "{ isolate = \"broker 1\" }";
    with(cut("2s", isolate, "4s"), cut("5s", isolate, "2s")).expect("each ends only its own cut");
    with(cut("2s", isolate, "4s"), cut("6s", isolate, "2s")).expect("one after the other");
    let (a, b) = ("{ groups = [[\"broker 1\"], [\"broker 2\"]] }", "{ groups = [[\"broker 2\"], [\"broker 3\"]] }");
    with(cut("2s", a, "9s"), cut("3s", b, "9s")).expect("they cut different links");
}
