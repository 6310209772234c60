//! Async functions that perform the producers and members of a plan instead of our own machines.
//!
//! That is how somebody else's client becomes a workload. Faults strike it under the workload's name, and it is held to the
//! workload's promises. So it must tell the properties what our clients tell: each send and its outcome, each polled and each
//! processed record.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::rc::Rc;

use tribunal_app::{Application, TopicPartition};
use tribunal_common::TopicIdPartition;
use tribunal_contract::SortedMap;
use tribunal_language::Plan;
use tribunal_protocol::{Str, Uuid};

use crate::apps::{MemberAppConfig, ProducerAppConfig};

/// The ids of a run's topics, by name. They are known before any client starts.
pub(crate) type TopicIds = Rc<RefCell<BTreeMap<Str, Uuid>>>;

/// Makes the processes that stand in.
pub trait StandIn: Debug + Send + Sync {
    /// A process that performs this duty. None leaves it to our own machine. It is asked at each start of the process.
    fn process(&self, plan: &Plan, duty: Rc<Duty>) -> Option<Application>;
}

/// A client of a workload.
#[derive(Clone, Debug)]
pub enum Part {
    /// A member of a group.
    Member(Box<MemberAppConfig>),
    /// A producer.
    Producer(Box<ProducerAppConfig>),
}

/// What a process must do, and how far it has come. The run reads that to know when it may end.
#[derive(Debug)]
pub struct Duty {
    /// The client that it stands in for.
    pub part: Part,
    /// The number of earlier starts of the process.
    pub incarnation: u32,
    topics: TopicIds,
    pub(crate) is_stopped: Cell<bool>,
    pub(crate) is_drained: Cell<bool>,
    pub(crate) positions: RefCell<SortedMap<TopicPartition, i64>>,
}

impl Duty {
    pub(crate) fn new(part: Part, incarnation: u32, topics: TopicIds) -> Duty {
        let (is_stopped, is_drained, positions) = Default::default();
        Duty { part, incarnation, topics, is_stopped, is_drained, positions }
    }

    /// A partition as observations name it: with the id that its topic had when the workload began.
    pub fn partition(&self, topic: &str, partition: i32) -> TopicIdPartition {
        TopicIdPartition { topic: self.topics.borrow().get(topic).copied().unwrap_or_default(), partition }
    }

    /// Whether a producer must send nothing more, or a member must leave its group and return.
    pub fn is_stopped(&self) -> bool {
        self.is_stopped.get()
    }

    /// Says that a producer will send nothing more, and waits for no outcome.
    pub fn drained(&self) {
        self.is_drained.set(true);
    }

    /// Says which partitions a member owns, and the offset below which it has processed each.
    pub fn reached(&self, positions: impl IntoIterator<Item = (TopicPartition, i64)>) {
        *self.positions.borrow_mut() = positions.into_iter().collect();
    }
}
