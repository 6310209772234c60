//! Runs the registry's machine in a world of real connections.

use std::collections::HashMap;

use tokio::sync::{mpsc, oneshot, watch};
use tribunal_common::Bugs;
use tribunal_contract::{Event, Span};
use tribunal_host::{ClientHost, wall_clock};
use tribunal_protocol::messages::metadata_response::MetadataResponse;
use tribunal_protocol::{Message, ResponseBody, Str};
use tribunal_registry::{Answer, TOPIC};
use tribunal_registry_node::{Input, Peer, Relayed, Remark, Served};

use crate::Status;
use crate::http::{Asked, Standing, Task};

/// A leader that is silent for so long is replaced. Kafka's brokers allow no less by default.
const SESSION_TIMEOUT: Span = Span::from_secs(6);

/// Runs a registry that others reach at `address`, until its requests end or it cannot continue.
pub(crate) async fn run(
    bootstrap: Vec<String>,
    address: String,
    mut inbox: mpsc::Receiver<Asked>,
    status: watch::Sender<Status>,
    standing: watch::Sender<Standing>,
) {
    let (mut host, nodes) = ClientHost::new("tribunal-registry", bootstrap);
    let address = standing.borrow().address(&address);
    let mut peer = Peer::new(nodes, address, SESSION_TIMEOUT, Bugs::NONE);
    // Where each answer goes, and whether that is another registry.
    let mut asked: HashMap<u64, (oneshot::Sender<Answer>, bool)> = HashMap::new();
    peer.handle(wall_clock(), Event::Start, &mut host);
    for ticket in 0.. {
        let mut wrong = None;
        tokio::select! {
            biased;
            event = host.next() => {
                wrong = wrong_topic(&event);
                peer.handle(wall_clock(), event, &mut host);
            }
            next = inbox.recv() => {
                let Some((task, to)) = next else { return };
                asked.insert(ticket, (to, matches!(task, Task::Lead(_))));
                match task {
                    Task::Decide(request) | Task::Lead(request) => {
                        peer.handle(wall_clock(), Event::Input(Input { ticket, request }), &mut host);
                    }
                    Task::Relay(relayed) => peer.relay(ticket, relayed, &mut host),
                }
            }
        }
        while let Some(Served { ticket, mut answer }) = peer.next_served() {
            let Some((to, is_registry)) = asked.remove(&ticket) else { continue };
            if is_registry {
                answer =
                    Answer { status: 200, body: Relayed { answer, position: peer.registry().position() }.encode() };
            }
            // The client may have gone.
            let _ = to.send(answer);
        }
        while let Some(remark) = peer.next_remark() {
            log(&remark);
        }
        if let Some(why) = wrong.or_else(|| host.halted().map(str::to_owned)) {
            status.send_replace(Status::Ended(why));
            return;
        }
        publish(&peer, &status, &standing);
    }
}

/// Tells the other tasks what has changed.
fn publish(peer: &Peer, status: &watch::Sender<Status>, standing: &watch::Sender<Standing>) {
    if peer.registry().is_ready() && *status.borrow() == Status::Loading {
        status.send_replace(Status::Ready);
    }
    let mut now = standing.borrow().clone();
    (now.member, now.leader) = (peer.member().clone(), peer.leader().cloned());
    if *standing.borrow() != now {
        match now.leader_at() {
            Some(leader) => tracing::info!("changes are passed on to the leader at {leader}"),
            None => tracing::info!("changes are decided here"),
        }
        standing.send_replace(now);
    }
}

fn log(remark: &Remark) {
    match remark {
        Remark::Skipped { offset, why } => tracing::warn!(offset, "a record of {TOPIC} is left out: {why}"),
        Remark::OtherWriter { offset } => {
            tracing::info!(offset, "another registry has written to {TOPIC} at the same time");
        }
        Remark::Rewound { offset } => {
            tracing::error!(offset, "{TOPIC} has lost records, as after an unclean election; it is read again");
        }
        Remark::NotWritable { error } => {
            tracing::warn!("{TOPIC} cannot be written, and will be tried again: {}", error.sentence());
        }
    }
}

/// The reason that the registry's topic cannot be used, if an answer tells one.
fn wrong_topic(event: &Event<Message, Input>) -> Option<String> {
    let Event::Msg { msg: Message::Response { body: ResponseBody::Metadata(metadata), .. }, .. } = event else {
        return None;
    };
    let partitions = partitions(metadata).filter(|partitions| *partitions > 1)?;
    Some(format!(
        "the topic {TOPIC} has {partitions} partitions and must have 1, or schemas are in no order: create it again"
    ))
}

/// The number of partitions of the registry's topic. `None` if the metadata does not say it.
fn partitions(metadata: &MetadataResponse) -> Option<usize> {
    let is_ours = |name: &Option<Str>| name.as_ref().is_some_and(|name| *name == TOPIC);
    metadata.topics.iter().find(|topic| is_ours(&topic.name)).map(|topic| topic.partitions.len())
}
