//! A cluster in a test's simulation.

use std::ops::Deref;

use madsim::net::NetSim;
use madsim::runtime::Handle;
use madsim::task::NodeId;

use crate::world::{Madsim, node, register, wait_for};
use crate::{Builder, Checked, Client, Failure, Kafka};

/// Brokers on the nodes `b1`, `b2` and so on. A clone is the same cluster. [`Kafka`] has more methods.
#[derive(Clone, Debug)]
pub struct Cluster(Kafka);

impl Cluster {
    /// Adds the cluster's nodes, and waits until every topic is in sync. The seed is madsim's.
    ///
    /// # Errors
    /// If the description is invalid.
    pub async fn start(builder: Builder) -> Result<Cluster, Failure> {
        let kafka = Kafka::new(&Madsim, Handle::current().seed(), builder)?;
        register(kafka.hosts());
        wait_for(|| kafka.is_ready().then_some(())).await;
        Ok(Cluster(kafka))
    }

    /// Our clients, on the calling node's network. They end with the node. Reports show them by `name`.
    ///
    /// Call it inside the node's async block: the closure of `init` itself runs on the node that starts it.
    /// The node needs an IP address, which the test's own node lacks until `NetSim::set_ip` gives it one.
    pub fn client(&self, name: &str) -> Client {
        let (client, task) = self.0.attach(name);
        madsim::task::spawn(task);
        client
    }

    /// The id of a broker's node, for `NetSim`.
    pub fn node(&self, host: &str) -> NodeId {
        node(host)
    }

    /// Kills a broker's node, whose disk loses what was not synced. `Handle::restart` starts it again.
    pub fn lose_power(&self, host: &str) {
        self.0.cut_power(host);
        Handle::current().kill(host);
    }

    /// Ends our clients, heals the cluster, reads every topic, and checks the whole run. The cluster serves nobody afterwards.
    ///
    /// # Errors
    /// A violated property, with the seed and a report.
    pub async fn check(&self) -> Result<Checked, Failure> {
        let (handle, net) = (Handle::current(), NetSim::current());
        let nodes: Vec<NodeId> = self.0.hosts().names().iter().map(|name| node(name)).collect();
        net.update_config(|config| config.packet_loss_rate = 0.0);
        for &id in &nodes {
            net.unclog_node(id);
            nodes.iter().for_each(|&other| net.unclog_link(id, other));
            handle.resume(id);
            if handle.is_exit(id) {
                handle.restart(id);
            }
        }
        wait_for(|| self.0.finish()).await
    }
}

impl Deref for Cluster {
    type Target = Kafka;

    fn deref(&self) -> &Kafka {
        &self.0
    }
}
