//! The keys of a configuration file, for the reference. `Budget` has those of `[budgets]`.

/// Each key with its table, its default and its meaning. A test compares them with the keys that a file can have.
pub const KEYS: [(&str, &str, &str, &str); 19] = [
    (
        "",
        "machines",
        "",
        "(required) \"quorum\": voters of the controller quorum. \"replicas\": brokers with one partition, and a controller.",
    ),
    ("", "nodes", "", "(required) Number of voters or brokers, from 1 to 7."),
    (
        "",
        "clients",
        "\"none\"",
        "With replicas: \"producer\", \"transactional-producer\", \"classic-members\" or \"consumer-members\".",
    ),
    (
        "",
        "syncs",
        "\"any\"",
        "\"eager\" completes each sync at once, which leaves fewer states. It excludes power losses and failed syncs.",
    ),
    ("", "replication", "\"any\"", "\"eager\" delivers messages between replicas at once, which leaves fewer states."),
    ("", "until", "", "With a quorum: \"leader\" ends each path at the first election."),
    ("", "nightly", "false", "Whether a built-in configuration runs only with --nightly."),
    ("", "without", "", "The name of a guard that is switched off."),
    ("", "start", "[]", "Operations that happen before the search."),
    ("", "sequence", "[]", "Operations that happen in this order, at any time of the search."),
    ("cluster", "min_insync", "1", "min.insync.replicas"),
    ("cluster", "transaction_version", "0", "Level of the feature transaction.version: 0, or 2 for KIP-890."),
    (
        "cluster",
        "truncation",
        "\"fetch\"",
        "How a follower finds where its log diverges: on \"fetch\", or by a \"lookup\".",
    ),
    ("cluster", "flush_every_write", "false", "Whether a record counts only once it is synced."),
    ("cluster", "unclean_election", "false", "unclean.leader.election.enable"),
    ("expect", "states", "", "Number of distinct states of an exhaustive search. Another number gets a note."),
    ("expect", "limit", "", "(required) Number of generated states after which the search gives up."),
    ("expect", "sometimes", "[]", "Observations that an exhaustive search must reach."),
    (
        "expect",
        "liveness_every",
        "0",
        "From one state in so many, all faults end and a write must be committed. 0 checks none.",
    ),
];
