//! The features that a plan may need, and that not every world has.

macro_rules! features {
    ($($variant:ident = $text:literal,)*) => {
        /// Something that not every world has.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Feature { $(#[doc = $text] $variant),* }

        impl Feature {
            /// Every feature, with its description in Markdown.
            pub const ALL: &[(Feature, &str)] = &[$((Feature::$variant, $text)),*];
        }
    };
}

features! {
    Repeatable = "The same seed gives the same run",
    Programs = "Under `serve`: a command, `[[app]]`, `[[delivery]]`, the schema registry server and the console",
    Internals = "Invariants and events of the brokers' internals",
    BrokerState = "API specifications, `protocol_rules`, `at_most` of requests and causal chains",
    FuzzClients = "`fuzz_clients`",
    RegistryWorkload = "Registry workloads, which `serve` leaves out with a note",
    ConsumerProtocol = "Group workloads with the consumer protocol of KIP-848",
    ClientLibraries = "`client`: workloads through real client libraries",
    ProcessFaults = "`process`, `new_address`, `[[schema]]`, an app's `server`, and the faults of an app's power, clock, disk and processor",
    DataLoss = "A broker's `crash` that loses power or wipes the disk",
    StartFaults = "Faults with `during_start`",
    PartialCrash = "A broker's `crash` with `mid_step`",
    MetadataLoss = "A broker's `crash` with `metadata`",
    OldDisk = "A broker's `crash` with `disk = \"old\"`",
    Zombie = "`crash` with `zombie`",
    MachineFaults = "A broker's `clock` and `slow_cpu`, and the faults of its disk except `corrupt`",
    Corruption = "A broker's `corrupt`",
    DedicatedControllers = "`dedicated_controllers`",
    Join = "`join` and `join_later`",
    Decommission = "`decommission`",
    Truncation = "`rolling_restart` with `truncation`",
    SlowLink = "`slow_link`",
    HalfOpen = "`reset` with `half_open`",
    BrokerRequests = "`request` with `from`, and for requests between brokers",
    LinkSettings = "`bandwidth` and `rack_latency`",
    Calibration = "`calibration`",
    MachineBandwidth = "`machine_bandwidth`",
    ServerSettings = "Implemented broker settings that workloads do not depend on, such as `delete.topic.enable`",
    AllSettings = "Broker and topic settings that Tribunal's brokers do not implement, and a consumer's `rack`",
    KafkaRequests = "`alter_broker`, `quota`, and `reassign` with `throttle`",
    KafkaFiles = "`log_dirs`, `fail_log_dir`, and `alter_broker` with `at_restart`",
    FeatureLevels = "`features` and `upgrade_features`",
    DynamicQuorum = "`dynamic_quorum` and the changes of its voters, from Kafka 3.9 on",
    ShareGroups = "Share groups and faults of their requests, from Kafka 4.1 on",
    Branches = "`[[branch]]` in a plan, and the reruns of `shrink` with other seeds",
}
