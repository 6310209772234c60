//! What a user wants never to happen, and whether a run shows it.

use tribunal_reports::words::{count, duration};
use tribunal_reports::{Outage, thousands};

use crate::measure::Measured;

/// What a user wants never to happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    /// The leader lacks a record that the producer has reported as written.
    Lost,
    /// A record is committed twice.
    Duplicated,
    /// A record is committed behind one that was sent later.
    Reordered,
    /// The leader has another record, or none, at an offset that consumers could read before.
    OffsetChanged,
    /// No write is acknowledged until a node returns.
    WritesStop,
    /// A group gets an older offset than one whose commit was acknowledged, or none.
    CommitLost,
    /// A group goes past a record that the topic has.
    Skipped,
    /// A group gets no record until a node returns, although records are sent.
    ConsumersStop,
    /// No transaction ends until a node returns.
    TransactionsStop,
}

impl Harm {
    /// In the order of the output.
    pub const ALL: [Harm; 9] = [
        Harm::Lost,
        Harm::Duplicated,
        Harm::Reordered,
        Harm::OffsetChanged,
        Harm::WritesStop,
        Harm::CommitLost,
        Harm::Skipped,
        Harm::ConsumersStop,
        Harm::TransactionsStop,
    ];

    /// Its name in files and JSON, it as a clause, and its rank from the worst harm down.
    fn facts(self) -> (&'static str, &'static str, u8) {
        match self {
            Harm::Lost => ("lost", "an acknowledged record is lost", 0),
            Harm::Duplicated => ("duplicated", "a record is duplicated", 7),
            Harm::Reordered => ("reordered", "records are reordered", 8),
            Harm::OffsetChanged => ("offset-changed", "a record that was read loses its offset", 2),
            Harm::WritesStop => ("writes-stop", "writes stop", 4),
            Harm::CommitLost => ("commit-lost", "a committed offset is lost", 3),
            Harm::Skipped => ("skipped", "a group skips a record", 1),
            Harm::ConsumersStop => ("consumers-stop", "consumers stop", 6),
            Harm::TransactionsStop => ("transactions-stop", "transactions stop", 5),
        }
    }

    /// Its name in files and JSON.
    pub fn name(self) -> &'static str {
        self.facts().0
    }

    /// It as a clause.
    pub fn text(self) -> &'static str {
        self.facts().1
    }

    /// Its rank, with 0 for the worst harm.
    pub fn rank(self) -> u8 {
        self.facts().2
    }

    /// Whether it ends when the faults do.
    pub fn is_stop(self) -> bool {
        matches!(self, Harm::WritesStop | Harm::ConsumersStop | Harm::TransactionsStop)
    }

    /// The harm with its figure, if the run shows it at this topic. A stop must last from before `stop[0]` until `stop[1]`, in seconds.
    ///
    /// A lost commit shows as a record that a group gets again, so the run's groups must commit before they process.
    pub fn shown(self, measured: &Measured, topic: &str, stop: [u64; 2]) -> Option<String> {
        let (figures, own) = (&measured.figures, measured.topics.get(topic));
        let some = |records: u64| (records > 0).then_some(records);
        let lasts = |wait: &Option<Outage>| {
            let covers =
                |wait: &&Outage| wait.start_s <= stop[0] as f64 && wait.start_s + wait.length_s >= stop[1] as f64;
            wait.as_ref().filter(covers).map(|wait| duration(wait.length_s))
        };
        let no_write = || own.and_then(|own| lasts(&own.write_outage).or_else(|| lasts(&own.transaction_gap)));
        Some(match self {
            Harm::Lost => {
                format!(
                    "lost {} of {}",
                    thousands(some(figures.lost?)?),
                    count(figures.acknowledged, "acknowledged record")
                )
            }
            Harm::Duplicated => format!("duplicated {}", count(some(figures.duplicated?)?, "record")),
            Harm::Reordered => format!("reordered {}", count(some(figures.reordered)?, "record")),
            Harm::OffsetChanged => {
                measured.run.violations.iter().find(|one| one.property.name() == "inconsistent-offsets")?;
                "an offset has had two records".to_owned()
            }
            Harm::WritesStop => format!("no write was acknowledged for {}", no_write()?),
            Harm::CommitLost => match some(figures.redelivered) {
                Some(again) => format!("a group got {} again whose offsets it had committed", count(again, "record")),
                // The topic of such a run is synced, and is on every broker that has the offsets.
                None => {
                    some(figures.lost?).map(|_| "every broker with the group's offsets lost its disk".to_owned())?
                }
            },
            Harm::Skipped => format!("a group skipped {}", count(some(figures.skipped?)?, "record")),
            Harm::ConsumersStop => format!("a group got no record for {}", lasts(&own?.consumer_stall)?),
            Harm::TransactionsStop => format!("no transaction ended for {}", no_write()?),
        })
    }
}
