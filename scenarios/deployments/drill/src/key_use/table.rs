//! The answer of each command for each key. A new key of the language needs an entry here.

use super::Use::{self, CannotMatter, Named, NamedElsewhere, NamedWithWorld, Used};
use super::{Reason, Row};

const fn row(keys: &'static str, check: Use, drill: Use, compare: Use) -> Row {
    Row { keys, check, drill, compare }
}

const fn named(why: &'static str, instead: &'static str) -> Use {
    Named(Reason { why, instead })
}

const DESCRIPTION: Use = CannotMatter("it is only a description");
const LOAD: Use = CannotMatter("the check has its own light load");
const SPEED: Use = CannotMatter("the check counts faults, not seconds");
const TIMEOUT: Use = CannotMatter("each fault lasts until the timeouts have expired");
const SEARCH: Use = CannotMatter("the check tries every sequence of faults in simulated time");

const CHECK_FAULTS: Use = named("the check chooses its own faults", "`tribunal run` injects the file's");
const CHECK_EXPECT: Use = named("the check has its own properties", "`tribunal run` checks the file's");
const CHECK_APPLICATIONS: Use =
    named("the check has only plain producers, consumers and groups", "`tribunal drill` runs your workloads");
pub(super) const CHECK_LACKS: Reason = Reason {
    why: "not simulated in the check",
    instead: "`tribunal drill --world kafka:VERSION` applies most settings",
};
pub(super) const CHECK_FLUSHES: Reason =
    Reason { why: "the check syncs every write or none", instead: "`tribunal drill` follows your flush policy" };

const DRILL_FAULTS: Use = named("left out, because a drill has its own faults", "`tribunal run` uses them");
const DRILL_START: Use = NamedElsewhere("the workloads run throughout each failure");
const ONE_VALUE: Use = named("only the file's own value runs", "`tribunal sweep` tries the others");
const OWN_FLAGS: Use = named("a comparison follows only its flags", "use --world and --deterministic");
const OF_DEPLOYMENT: Use = named("a comparison uses no facts about your real cluster", "`tribunal drill` does");
const WITHOUT_EFFECT: Use = NamedElsewhere("the settings without effect are listed");

/// Each row has the keys, and the answers of `check`, `drill` and `compare`. A note lists its keys in this order.
pub const ROWS: &[Row] = &[
    row(
        "top: name; \
         cluster: settings settings_file brokers controllers dedicated_controllers controller_racks spare_controllers racks broker_rack \
         assignment truncation flush internal_replication offsets_min_insync transaction_version verify_transactions \
         strict_min_insync; \
         topic: name settings settings_file partitions replication min_insync unclean_election flush; \
         producer: topic acks max_in_flight retries idempotent transactional_id bootstrap client settings settings_file; \
         consumer: topic isolation bootstrap client settings settings_file; \
         group: topics protocol commit to isolation from static bootstrap client settings settings_file",
        Used,
        Used,
        Used,
    ),
    row("top: about", DESCRIPTION, DESCRIPTION, DESCRIPTION),
    row("top: time", SEARCH, Used, OWN_FLAGS),
    row("top: world", Used, Used, OWN_FLAGS),
    row(
        "top: seeds",
        SEARCH,
        named("a drill has its own seeds and durations", "--seeds chooses the seeds"),
        NamedWithWorld(Reason { why: "a comparison of worlds has its own seeds", instead: "--seeds chooses them" }),
    ),
    row("top: duration", SPEED, named("a drill has its own seeds and durations", "--seeds chooses the seeds"), Used),
    row("fault: *", CHECK_FAULTS, DRILL_FAULTS, Used),
    row(
        "budget: *",
        named("the check counts faults, not sends", "`tribunal drill` adds up the error budget"),
        Used,
        named("a comparison has no error budget", "`tribunal drill` adds it up"),
    ),
    row("sweep: *", ONE_VALUE, ONE_VALUE, ONE_VALUE),
    row(
        "serve: *; app: *; delivery: *; registry_outage: *; schema: *; image: *",
        named("the check starts none of the file's programs", "`tribunal hunt` tests them"),
        named("a drill starts none of the file's programs", "`tribunal hunt` tests them"),
        Used,
    ),
    // The cluster and its topics.
    row("cluster: fault_atlas", CannotMatter("the check protects no copy of a record"), DRILL_FAULTS, Used),
    row("cluster: behaviour", CannotMatter("the check takes the defects of the release"), Used, Used),
    row("cluster: join_later", Used, DRILL_FAULTS, Used),
    row(
        "cluster: features",
        named(
            "of the features, the check follows only eligible.leader.replicas.version and metadata.version",
            "`tribunal drill --world kafka:VERSION` sets all",
        ),
        Used,
        Used,
    ),
    row("cluster: log_dirs bootstrap_controllers; consumer: rack; group: rack", Named(CHECK_LACKS), Used, Used),
    row("cluster: ignored_settings", Named(CHECK_LACKS), WITHOUT_EFFECT, WITHOUT_EFFECT),
    row(
        "cluster: rare_paths fuzz_clients clock_skew leader_rebalance",
        named("in the check, only its faults disturb the cluster", "`tribunal drill` uses these keys"),
        Used,
        Used,
    ),
    row(
        "cluster: offsets_retention; \
         topic: retention_ms retention_bytes cleanup min_dirty_percent min_compaction_lag_ms max_compaction_lag_ms \
         delete_retention_ms",
        named("in the check, nothing expires or is compacted", "`tribunal drill` applies retention and compaction"),
        Used,
        Used,
    ),
    row(
        "cluster: defaults session_timeout heartbeat_interval replica_lag replica_fetch_wait election_timeout fetch_timeout \
         request_timeout rebalance_delay retention_check cleaner_backoff; \
         producer: linger retry_backoff metadata_max_age request_timeout delivery_timeout transaction_timeout; \
         consumer: fetch_max_wait metadata_max_age request_timeout; \
         group: commit_interval session_timeout heartbeat_interval max_poll_interval metadata_max_age fetch_max_wait \
         transaction_timeout request_timeout",
        TIMEOUT,
        Used,
        Used,
    ),
    row(
        "cluster: latency bandwidth machine_bandwidth rack_latency sync_latency link_spread disk_throughput timing",
        SPEED,
        Used,
        Used,
    ),
    row(
        "cluster: calibration start_time",
        SPEED,
        Used,
        NamedWithWorld(Reason {
            why: "only Tribunal's brokers in simulated time use these times",
            instead: "`tribunal calibrate` measures those of other brokers",
        }),
    ),
    row(
        "cluster: segment_bytes snapshot_every fetch_sessions_from consumer_sessions_from offsets_partitions \
         offsets_segment_bytes dynamic_quorum; \
         topic: log_append_time segment_bytes max_message_bytes segment_ms inherited; \
         producer: compression batch_size max_request_size; \
         consumer: max_poll_records fetch_min_bytes max_partition_fetch_bytes; \
         group: max_poll_records compression",
        CannotMatter("sizes and formats do not change which replicas have a record"),
        Used,
        Used,
    ),
    row(
        "deployment: release ephemeral_brokers assumed unchangeable zookeeper risks node_ids machines out_of_sync down guesses",
        Used,
        Used,
        OF_DEPLOYMENT,
    ),
    row("deployment: not_simulated", Named(CHECK_LACKS), NamedElsewhere("they follow the risks"), OF_DEPLOYMENT),
    // Workloads.
    row(
        "producer: clients rate at null_every headers partitioner partition serializer value_size timestamp_lag \
         transaction_records abort_percent file columns null_value file_checksum; \
         consumer: clients partitions from seek_every; \
         group: group by_pattern members assignor",
        LOAD,
        Used,
        Used,
    ),
    row(
        "producer: zone; consumer: zone; group: zone",
        named("in the check, clients run outside all zones", "`tribunal drill` lets them fail with theirs"),
        Used,
        Used,
    ),
    row("producer: keys", LOAD, NamedElsewhere("a compacted topic gets more keys"), Used),
    row("producer: start for; consumer: start; group: start start_apart", LOAD, DRILL_START, Used),
    row(
        "producer: outbox; \
         group: instances processing; \
         listener: fail_percent fail_every fail_keys failures fatal_percent error_handler retry_topics; \
         registry: registries rate subjects; \
         share-group: group topics members isolation processing from max_poll_records session_timeout heartbeat_interval \
         max_poll_interval metadata_max_age fetch_max_wait client settings request_timeout release_percent reject_percent \
         lock_duration commit_sync",
        CHECK_APPLICATIONS,
        Used,
        Used,
    ),
    row("registry: start; share-group: start start_apart", CHECK_APPLICATIONS, DRILL_START, Used),
    // Expectations.
    row(
        "expect: must sometimes",
        CHECK_EXPECT,
        DRILL_FAULTS,
        named("a comparison does not require that some seed reaches them", "`tribunal run` does"),
    ),
    row("expect: at_most", CHECK_EXPECT, DRILL_FAULTS, Used),
    row(
        "expect: never allow allow_on excuse",
        CHECK_EXPECT,
        named("a lost record fails a drill even where [expect] allows it", "`tribunal run` follows the file"),
        Used,
    ),
    row(
        "expect: latency delivery_latency availability longest_outage consumer_lag consumer_stall rebalance_time objectives",
        CHECK_EXPECT,
        named(
            "the objectives do not apply to the failures of two or more replicas",
            "`tribunal run` always checks them",
        ),
        Used,
    ),
    row("expect: also_never protocol_rules eventually available_within", CHECK_EXPECT, Used, Used),
];
