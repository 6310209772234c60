//! `outbox = { … }` of a producer: its messages are in a table of a database until Kafka has them.

use tribunal_contract::Span;

use crate::syntax::keys::tables;
use crate::syntax::units::word_value;
use crate::workload::retries::Retries;

/// An application with SQLite on its disk, and a polling service that sends what is in the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outbox {
    /// The name by which faults strike its process: `app:outbox`.
    pub name: String,
    /// The messages that go into the table.
    pub store: Store,
    /// The number of instances of the service. They share the table and the process.
    pub pollers: u32,
    /// The pause between two looks of an instance.
    pub poll_every: Span,
    /// The most messages that an instance claims at a time.
    pub batch: u32,
    /// The time for which they belong to it; none for twice the producer's delivery timeout.
    pub lease: Option<Span>,
    /// The attempts at a message, each of which is a whole delivery.
    pub retries: Retries,
    /// Whether later messages with the key of one that has failed for good stay in the table.
    pub stop_key: bool,
}

/// The messages that go into the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Store {
    /// Each one, in a transaction with its business row.
    All,
    /// Those whose delivery has failed.
    Failed,
}

impl Default for Outbox {
    fn default() -> Outbox {
        Outbox {
            name: "outbox".to_owned(),
            store: Store::All,
            pollers: 1,
            poll_every: Span::from_millis(100),
            batch: 100,
            lease: None,
            retries: Retries::default(),
            stop_key: false,
        }
    }
}

impl Outbox {
    /// The time for which claimed messages belong to an instance whose producer has this delivery timeout.
    pub fn lease_with(&self, delivery_timeout: Span) -> Span {
        self.lease.unwrap_or(delivery_timeout.times(3))
    }
}

tables! {
    Outbox, "a table such as { name = \"bank\", store = \"all\" }", |this, v| {
        v.key("name", "Name of the application; faults target its process and disk as \"app:outbox\".", &mut this.name);
        v.key(
            "store",
            "\"all\": each message is written with its business row in one transaction; \"failed\": it is sent at once, and stored if its delivery fails.",
            &mut this.store,
        );
        v.key("pollers", "Number of instances of the polling service; they share the table.", &mut this.pollers);
        v.key("poll_every", "Pause between two looks of an instance.", &mut this.poll_every);
        v.key("batch", "Most messages that an instance claims at a time.", &mut this.batch);
        v.key("lease", "Time for which claimed messages belong to an instance; three times delivery_timeout.", &mut this.lease);
        this.retries.keys(v);
        v.key("stop_key", "Whether later messages with the key of one that has failed for good stay in the table.", &mut this.stop_key);
    };
}

word_value! {
    Store, "\"all\" or \"failed\"", { "all" => Store::All, "failed" => Store::Failed };
}
