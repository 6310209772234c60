//! What users want never to happen.

use tribunal_model::Property;

/// The properties whose violations are told as a loss, if their partition lacks acknowledged records.
pub const LOSSES: [Property; 4] =
    [Property::InconsistentOffsets, Property::LostWrite, Property::NoCommittedRecordLost, Property::Unseen];

/// The properties of readers that go past acknowledged records.
pub const SKIPS: [Property; 2] = [Property::GroupSkipped, Property::ReaderSkipped];

const OBJECTIVES: [Property; 5] = [
    Property::AvailabilityObjective,
    Property::LagObjective,
    Property::LatencyObjective,
    Property::OutageObjective,
    Property::RebalanceObjective,
];

macro_rules! harms {
    ($($(#[$doc:meta])* $harm:ident: $name:literal, $once:literal, $in_general:literal;)*) => {
        /// A kind of harm. The order is that of severity, so the worse of two harms is the greater one.
        ///
        /// Each command looks for some of them, and decides by its own evidence whether a run shows one.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Harm {
            $($(#[$doc])* $harm,)*
        }

        impl Harm {
            /// Its name in files and JSON.
            pub fn name(self) -> &'static str {
                match self {
                    $(Harm::$harm => $name,)*
                }
            }

            /// A clause for one occurrence, as `check` finds it: "a record is duplicated".
            pub fn once(self) -> &'static str {
                match self {
                    $(Harm::$harm => $once,)*
                }
            }

            /// A clause for any number of occurrences, as a drill counts them: "records are duplicated".
            pub fn in_general(self) -> &'static str {
                match self {
                    $(Harm::$harm => $in_general,)*
                }
            }
        }
    };
}

harms! {
    /// Clients wait much longer than a failover takes.
    LongWait: "long-wait", "a client waits much longer", "clients wait much longer";
    /// A group gets records again that it had not committed.
    Redelivery: "redelivery", "a record is redelivered", "records are redelivered";
    /// A record ends up behind one that was sent later.
    Reordered: "reordered", "records are reordered", "records are reordered";
    /// A record is written, or reaches a program's output, more than once.
    Duplicated: "duplicated", "a record is duplicated", "records are duplicated";
    /// A client fails for good, and the application must create a new one.
    ReplacedClients: "replaced-clients", "a client must be replaced", "clients must be replaced";
    /// A producer reports an error for a record.
    FailedSends: "failed-sends", "a send fails", "sends fail";
    /// The deployment has a risk that no run can show.
    NotSimulated: "not-simulated", "not simulated", "not simulated";
    /// A reader gets no record until the fault ends, although records are sent.
    ConsumersStop: "consumers-stop", "consumers stop", "consumers stop";
    /// No transaction ends until the fault does.
    TransactionsStop: "transactions-stop", "transactions stop", "transactions stop";
    /// A partition acknowledges no write until the fault ends.
    WritesStop: "writes-stop", "writes stop", "writes stop";
    /// A record has not reached a program's output, but may still do so.
    Missing: "missing", "a record has not arrived", "records have not arrived";
    /// A record is the last of its key, but a program's output ends with an earlier one.
    Outdated: "outdated", "a key keeps an old value", "keys keep old values";
    /// A group gets an older offset than one whose commit was acknowledged, or none.
    CommitLost: "commit-lost", "a committed offset is lost", "committed offsets are lost";
    /// The leader has another record, or none, at an offset that consumers could read before.
    OffsetChanged: "offset-changed", "a record that was read loses its offset", "records that were read lose their offsets";
    /// A reader goes past a record without processing it.
    Skipped: "skipped", "a group skips a record", "consumers skip records";
    /// The evidence does not say what harm there is, as when a limit has ended the run or a user's verifier has rejected it.
    Unknown: "unknown", "there is no result", "there is no result";
    /// A figure is worse than the scenario's objective allows.
    Objective: "objective", "an objective is missed", "an objective is missed";
    /// A property is violated that no other harm stands for.
    Violation: "violation", "a property is violated", "a property is violated";
    /// A record that was acknowledged is gone, or will never reach a program's output.
    Lost: "lost", "an acknowledged record is lost", "records are lost";
}

impl Harm {
    /// The harm that any violation of a property means. A loss needs more evidence: the records that are missing.
    pub fn of_property(property: Property) -> Harm {
        if SKIPS.contains(&property) {
            Harm::Skipped
        } else if OBJECTIVES.contains(&property) {
            Harm::Objective
        } else {
            Harm::Violation
        }
    }

    /// Whether clients make no progress until the fault ends.
    pub fn is_stop(self) -> bool {
        matches!(self, Harm::ConsumersStop | Harm::TransactionsStop | Harm::WritesStop)
    }

    /// Whether this harm says nothing new beside a graver one.
    pub fn follows_from(self, graver: Harm) -> bool {
        match graver {
            Harm::ConsumersStop => self == Harm::LongWait,
            Harm::WritesStop => matches!(self, Harm::LongWait | Harm::FailedSends | Harm::ConsumersStop),
            _ => false,
        }
    }
}
