//! Lets the final examination read the files of running brokers and send them requests.
//!
//! The calls block the proxy's thread, so no client and no follower changes a log meanwhile.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use tribunal_contract::SortedMap;
use tribunal_hosts::RunLoop;
use tribunal_hosts::caller::Caller;
use tribunal_protocol::frame::MAX_FRAME;
use tribunal_protocol::{Bytes, Frames, RequestBody, ResponseBody, decode_response, encode_request};
use tribunal_server::faults::INTERNAL_CLIENT;
use tribunal_world::external::RunningReplica;

use super::cluster::Cluster;
use super::logs::entries;
use super::node::{Listener, Node};
use crate::drivers::DrivenCluster;

/// The most replicas of a broker that are examined, and the most bytes of one.
const MAX_REPLICAS: usize = 32;
const MAX_BYTES: u64 = 64 << 20;
const RESPONDS_WITHIN: Duration = Duration::from_secs(5);
const SETTLES_WITHIN: Duration = Duration::from_millis(300);

struct Replica<'a> {
    node: &'a Node,
    folder: PathBuf,
    /// `None` once the broker has failed to respond.
    stream: &'a mut Option<Connection>,
}

enum Connection {
    Real(TcpStream),
    Simulated(Caller, Rc<RunLoop>),
}

impl Connection {
    fn open(cluster: &Cluster, address: SocketAddr) -> Option<Connection> {
        let Some(run_loop) = cluster.hosts.as_ref().map(|hosts| hosts.run_loop.clone()) else {
            return TcpStream::connect(address).ok().map(Connection::Real);
        };
        Some(Connection::Simulated(run_loop.without_tasks(RESPONDS_WITHIN, Caller::connect(address))??, run_loop))
    }

    fn call(&mut self, version: i16, body: RequestBody) -> Option<ResponseBody> {
        let stream = match self {
            Connection::Real(stream) => stream,
            Connection::Simulated(caller, run_loop) => {
                return run_loop.without_tasks(RESPONDS_WITHIN, caller.call(version, body))?;
            }
        };
        let (mut frames, mut chunk) = (Frames::new(MAX_FRAME), [0; 4096]);
        stream.set_read_timeout(Some(RESPONDS_WITHIN)).ok()?;
        stream.write_all(&encode_request(0, Some(&INTERNAL_CLIENT.into()), version, &body).ok()?).ok()?;
        loop {
            if let Some(frame) = frames.next_frame().ok()? {
                return Some(decode_response(frame, body.api_key(), version).ok()?.1);
            }
            let read = stream.read(&mut chunk).ok().filter(|read| *read > 0)?;
            frames.received().extend_from_slice(&chunk[..read]);
        }
    }
}

impl Cluster {
    /// Examines the in-sync replicas of users' topics on the brokers that serve.
    pub(super) fn examine_brokers(&self) {
        let (view, serving) = (self.view.borrow(), self.facts.borrow().serving.clone());
        for node in self.nodes.iter().filter(|node| serving.contains(&node.id) && self.has_kafka_files()) {
            let stream = &mut Connection::open(self, node.own(Listener::Client));
            let in_sync = view.partitions.iter().filter(|(_, state)| state.isr.contains(&(node.id.0 as i32)));
            let named = in_sync.filter_map(|(id, _)| Some((self.topic_name(id.topic)?, *id)));
            for (topic, id) in named.filter(|(topic, _)| !topic.starts_with("__")).take(MAX_REPLICAS) {
                let folder = super::log_dirs::find(&node.data(), &format!("{topic}-{}", id.partition));
                self.checks.borrow_mut().examine(node.id, (&topic, id), &mut Replica { node, folder, stream });
            }
        }
    }
}

impl RunningReplica for Replica<'_> {
    fn files(&mut self) -> Option<SortedMap<String, Bytes>> {
        let (mut files, mut left) = (SortedMap::new(), MAX_BYTES);
        for path in entries(&self.folder) {
            let name = path.file_name()?.to_str()?;
            if [".log", ".swap", ".txnindex"].iter().any(|suffix| name.ends_with(suffix)) {
                left = left.checked_sub(path.metadata().ok()?.len())?;
                files.insert(name.to_owned(), Bytes::from(std::fs::read(&path).ok()?));
            }
        }
        // With `preallocate`, a segment is longer than its batches.
        let is_preallocated = files.values().any(|bytes| bytes.ends_with(&[0; 61]));
        (!files.is_empty() && !is_preallocated).then_some(files)
    }

    fn ask(&mut self, version: i16, body: RequestBody) -> Option<ResponseBody> {
        let version = self.node.versions.borrow().as_ref()?.choose(body.api_key(), version).ok()?;
        let mut connection = self.stream.take()?;
        connection.call(version, body).inspect(|_| *self.stream = Some(connection))
    }

    fn wait(&mut self) {
        match self.stream {
            Some(Connection::Simulated(_, run_loop)) => {
                _ = run_loop.without_tasks(SETTLES_WITHIN, std::future::pending::<()>())
            }
            _ => std::thread::sleep(SETTLES_WITHIN),
        }
    }
}
