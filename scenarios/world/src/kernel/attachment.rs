//! The handles through which a kernel reaches real brokers and simulated processes.

use std::cell::RefCell;
use std::io;
use std::rc::Rc;
use std::task::Context;
use std::time::Duration;

use tribunal_common::SaferPath;
use tribunal_contract::{NodeId, Time, TimerId};
use tribunal_explain::evidence::LibraryEvidence;
use tribunal_protocol::{RequestBody, Str};

use crate::capabilities::Capabilities;
use crate::checks::external::ExternalChecks;
use crate::kernel::processes::ProcessControl;
use crate::node::app::App;
use crate::node::stand_in::Duty;
use crate::outside::simulator::{Local, Socket};
use crate::outside::{Facts, News, Order};
use crate::requests::Armed;

/// What a run has outside its kernel: real brokers, or simulated processes.
pub trait Attachment {
    /// What the run can do.
    fn capabilities(&self) -> Capabilities;
    /// What it has seen.
    fn facts(&self) -> &RefCell<Facts>;
    /// The request faults of the run.
    fn requests(&self) -> Rc<RefCell<Armed>>;
    /// Adds to [`Facts::news`] whatever brokers have reported by now. The run calls it before a client sees a response.
    fn collect(&self) {}
    /// The `client.id` of a node's connections, in place of one that encodes the connection.
    fn client_id(&self, _node: NodeId) -> Option<Str> {
        None
    }
    /// The machine of a client that has a driver. A consumer without a group has no duty.
    fn drive(&self, _node: NodeId, _incarnation: u32, _duty: Option<Rc<Duty>>) -> Option<App> {
        None
    }
    /// Its simulated processes, if it has any.
    fn process_control(&self) -> Option<Rc<dyn ProcessControl>> {
        None
    }
    /// The Produce and EndTxn requests that its request log does not have, each with its response. They are kept from the first call on.
    fn take_writes(&self) -> Vec<(tribunal_protocol::RequestBody, tribunal_protocol::ResponseBody)> {
        Vec::new()
    }
    /// What the requests of client libraries say about their reports.
    fn library_evidence(&self) -> LibraryEvidence {
        LibraryEvidence::default()
    }
}

/// Passes what an attachment has seen on to the checks.
pub(crate) fn take_news(attachment: &dyn Attachment, kernel: &mut crate::kernel::SimKernel) {
    attachment.collect();
    let (now, all) = (kernel.now(), std::mem::take(&mut attachment.facts().borrow_mut().news));
    for (node, news) in all {
        match news {
            News::Exited => kernel.report_exit(node),
            News::Observed(obs) if kernel.observer().keeps(&obs) => {
                kernel.report(node, &crate::node::packet::Report { obs, client: None })
            }
            news => kernel.observer_mut().hear(now, node, news),
        }
    }
}

/// Real brokers.
pub trait RealCluster: Attachment {
    /// Performs an order without waiting for its effect.
    fn perform(&self, order: Order);
    /// Fits a request of our clients to a broker's release.
    fn adapt(&self, broker: NodeId, version: &mut i16, body: &mut RequestBody);
    /// The checks that it feeds from outside the brokers.
    fn external_checks(&self) -> Option<Rc<RefCell<ExternalChecks>>> {
        None
    }
    /// The paths on which its brokers were safer than Kafka.
    fn safer_paths(&self) -> Vec<SaferPath> {
        Vec::new()
    }
    /// The time at which DeleteRecords was last acknowledged, if the brokers do not report that themselves.
    fn last_deletion(&self) -> Option<Time> {
        None
    }
    /// The timer that the machine of a driven client gets when its driver has written something.
    fn poll_driver(&self, _node: NodeId, _cx: &mut Context<'_>) -> Option<TimerId> {
        None
    }
    /// The files of a broker that faults can corrupt, each with its length.
    fn files(&self, _broker: NodeId) -> Vec<(String, u64)> {
        Vec::new()
    }
    /// The contents of one of those.
    fn read_file(&self, _broker: NodeId, _name: &str) -> Option<Vec<u8>> {
        None
    }
    /// A hash of the brokers' files after [`Order::Examine`], if they repeat from the seed.
    fn files_digest(&self) -> Option<u64> {
        None
    }
    /// The run has reached the early end that was asked for.
    fn see_early_end(&self) {}
    /// Like [`RealCluster::connect`], for a cluster in which the client's links decide whether it can connect.
    fn connect_from(&self, _client: NodeId, broker: NodeId) -> Local<io::Result<Box<dyn Socket>>> {
        self.connect(broker)
    }
    /// The time since the Unix epoch.
    fn now(&self) -> Duration;
    /// Waits.
    fn sleep(&self, duration: Duration) -> Local<()>;
    /// Connects one of our clients to a broker.
    fn connect(&self, broker: NodeId) -> Local<io::Result<Box<dyn Socket>>>;
}
