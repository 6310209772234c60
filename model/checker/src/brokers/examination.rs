//! The look at each broker after a period: its coordinators against their logs, its metadata against that of the others, and its
//! rewritten replicas against their files.

use tribunal_common::{METADATA_LOG, TopicIdPartition, lanes};
use tribunal_contract::{ConnId, Event, NodeId};
use tribunal_model::{Property, Violation};
use tribunal_oracles::examination::answers::{self, Replica};
use tribunal_oracles::examination::stored::{Folder, Stored};
use tribunal_oracles::examination::{files, memory};
use tribunal_protocol::Message;
use tribunal_sim::Step;

use super::cluster::Cluster;
use super::events::Target;
use super::machines::{ADMINISTRATOR, Plain};

impl Cluster {
    pub(super) fn examine(&mut self) {
        let at = self.kernel.now();
        for node in self.config.nodes_of(Target::Broker) {
            let Some(since) = self.kernel.calm_since(&[node]) else { continue };
            let mut oracles = std::mem::take(&mut self.kernel.observer_mut().oracles);
            if let Some(machine) = self.broker(node) {
                let (clock, disk) = (self.kernel.clock(node), self.kernel.disk(node));
                let step = Step { at, clock, node, machine, disk, is_harmed: false };
                super::with_view(step, self.truth(), tribunal_contract::Span::ZERO, |view| {
                    oracles.look(view, at.since(since))
                });
            }
            let judge = self.kernel.observer_mut();
            judge.found(oracles.take());
            judge.oracles = oracles;
        }
        let mut images = std::mem::take(&mut self.kernel.observer_mut().images);
        let all =
            self.kernel.machines().iter().filter_map(|(node, process)| Some((node, process.as_broker()?.image()?)));
        let differs = images.look(at, self.truth().partitions().count(), all, self.truth().names());
        self.kernel.observer_mut().images = images;
        self.kernel.observer_mut().found(differs);
        for (node, id) in std::mem::take(&mut self.kernel.observer_mut().rules.rewritten) {
            if id != METADATA_LOG
                && !self.is_over()
                && self.kernel.calm_since(&[node]).is_some()
                && let Err((property, wrong)) = self.compare(node, id)
            {
                let names = self.truth().names();
                let detail = format!("{}: {} {wrong}", names.of_partition(id), names.of_node(node));
                let violation = Violation { node: Some(node), ..Violation::new(property, Some(id), at, detail) };
                self.kernel.observer_mut().found(Some(violation));
            }
        }
    }

    fn compare(&mut self, node: NodeId, id: TopicIdPartition) -> Result<(), (Property, String)> {
        let Some(broker) = self.broker(node) else { return Ok(()) };
        let Some(own) = broker.replicas().filter(|all| !all.is_closing()).and_then(|all| all.get(id)) else {
            return Ok(());
        };
        let (disk, dir, of_files) = (self.kernel.disk(node), own.log.dir(), |wrong| (Property::FilesAgree, wrong));
        let file = |path: &str| Some((path[dir.len() + 1..].to_owned(), disk.contents(path)?));
        let folder = Folder(disk.paths_in(dir).filter_map(file).collect());
        let Some(stored) = Stored::of(&folder).map_err(of_files)? else { return Ok(()) };
        memory::compare(&own.log, &stored).map_err(of_files)?;
        files::indexes(&folder, &stored, broker.config().log.index_interval_bytes).map_err(of_files)?;
        let recent =
            self.kernel.clock(node).as_millis() - broker.config().producer_id_expiration.as_millis() as i64 + 1;
        let replica = Replica::of(own);
        let conn = ConnId { initiator: ADMINISTRATOR, acceptor: node, lane: lanes::CLIENT, attempt: u32::MAX };
        self.kernel.ask(conn, Event::Up { conn, peer: ADMINISTRATOR, inbound: true });
        let ask = &mut |version, body| {
            let msg = Plain(Box::new(Message::Request { version, body }));
            match *self.kernel.ask(conn, Event::Msg { conn, peer: ADMINISTRATOR, msg })?.0 {
                Message::Response { body, .. } => Some(body),
                Message::Request { .. } => None,
            }
        };
        answers::producers(&replica, &stored, Some(recent), ask).map_err(|wrong| (Property::AnswersAgree, wrong))
    }
}
