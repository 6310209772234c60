//! A run as its programs know it, whichever brokers it has.

use tribunal_common::{Obs, TopicIdPartition};
use tribunal_contract::NodeId;
use tribunal_language::Plan;
use tribunal_protocol::{Str, Uuid};
use tribunal_world::external::{Attachment, News};

/// Why a run has no result. Each kind of cluster, and each of its drivers, has its own type of error.
pub type ClusterFailure = Box<dyn std::error::Error + Send + Sync>;

/// What drivers and other programs need of their run.
pub trait DrivenCluster: Attachment {
    /// The plan that the run follows.
    fn plan(&self) -> &Plan;
    /// Ends the run for a reason that says nothing about the brokers' guarantees.
    fn fail(&self, why: ClusterFailure);
    /// The value of `bootstrap.servers` for the programs' clients.
    fn bootstrap_servers(&self) -> String;

    /// Identifies a partition by its topic's name, or by `id` if the name is empty. `None` for an unknown name.
    fn partition(&self, name: &Str, id: Uuid, partition: i32) -> Option<TopicIdPartition> {
        self.facts().borrow().partition(name, id, partition)
    }

    /// The name of the topic with this id. `None` if the id is unknown.
    fn topic_name(&self, id: Uuid) -> Option<Str> {
        self.facts().borrow().topic_name(id)
    }

    /// Reports an observation of a node to the run.
    fn observe(&self, node: NodeId, obs: Obs) {
        self.facts().borrow_mut().tell(node, News::Observed(obs));
    }
}
