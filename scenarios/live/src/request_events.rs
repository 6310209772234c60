//! What happens while a request is held: `event` of a request fault.
//!
//! Each event changes the cluster or the sender, so the errors that follow are the brokers' own.

use std::time::Duration;

use rustix::process::Signal;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::sleep;
use tribunal_contract::{SortedMap, Span};
use tribunal_language::Stop;
use tribunal_language::live::RequestEvent;
use tribunal_protocol::Str;
use tribunal_protocol::messages::{ConsumerGroupHeartbeatRequest, LeaveGroupRequest};
use tribunal_server::faults::{End, Held, Logged};

use crate::dock::real;
use crate::handle::{Handle, request};
use crate::undo::Undo;

/// The time in which a released request takes effect.
const TAKES_EFFECT: Duration = Duration::from_millis(150);

/// An event with its keys.
#[derive(Clone, Copy)]
pub(crate) struct Event {
    pub(crate) kind: RequestEvent,
    pub(crate) applied: bool,
    pub(crate) down: Option<Span>,
}

impl Event {
    /// Performs the event at each request that its fault holds.
    pub(crate) async fn serve(self, cluster: Handle, mut requests: UnboundedReceiver<Held>) {
        while let Some(held) = requests.recv().await {
            match self.kind {
                RequestEvent::Rebalance => {
                    let sender = held.request.clone();
                    let is_sender = move |other: &Logged| match sender.member {
                        Some(_) => other.member == sender.member,
                        None => other.client == sender.client,
                    };
                    expire_sessions(&cluster, is_sender).await;
                    held.release();
                }
                RequestEvent::Failover => self.fail_over(&cluster, held).await,
                RequestEvent::Kill | RequestEvent::Pause | RequestEvent::Restart => self.signal(&cluster, held).await,
            }
        }
    }

    /// With `applied`, the broker serves the request and dies before a follower has fetched from it.
    async fn fail_over(self, cluster: &Handle, held: Held) {
        let (broker, me) = (held.broker, End::Broker(held.broker));
        let (network, all) =
            cluster.with(|dock| (dock.cluster.network().clone(), dock.judges.look().brokers.clone())).await;
        let peers = || all.iter().map(|peer| End::Broker(*peer)).filter(|peer| *peer != me);
        peers().for_each(|peer| network.cut(me, peer));
        let mut held = Some(held);
        if let Some(held) = held.take_if(|_| self.applied) {
            held.release();
            sleep(TAKES_EFFECT).await;
        }
        let kill = cluster.with(move |dock| {
            // By default it stays away until it is fenced, even if the quorum must elect a controller first.
            let down = self.down.unwrap_or(dock.plan.cluster.session_timeout + dock.plan.cluster.fetch_timeout);
            let what = format!("crash broker {broker}");
            dock.stop(broker, Stop::Kill);
            dock.say(&what);
            dock.begin_consequence(what, Undo::Start(broker), down);
        });
        kill.await;
        for peer in peers() {
            network.reset(me, peer);
            network.uncut(me, peer);
        }
    }

    async fn signal(self, cluster: &Handle, held: Held) {
        let port = held.request.port.upgrade().map(|port| *port);
        let (senders, ports) = cluster.with(move |dock| dock.apps.owning(port)).await;
        let signal = |signal: Signal, down: Duration| {
            let senders = senders.clone();
            cluster.with(move |dock| {
                let names = dock.apps.signal(&senders, signal, Some(down));
                names.unwrap_or_else(|| "nothing: no app has sent the request".to_owned())
            })
        };
        let say = |names: String| cluster.with(move |dock| dock.say(&format!("{} {names}", self.kind.name())));
        let down = self.down.map(real);
        match self.kind {
            RequestEvent::Pause => {
                // Other members learn of a rebalance with their next heartbeat, by default within 3 s.
                let down = down.unwrap_or(Duration::from_secs(4));
                say(signal(Signal::STOP, down).await).await;
                let is_paused = move |other: &Logged| other.port.upgrade().is_some_and(|port| ports.contains(&port));
                expire_sessions(cluster, is_paused).await;
                sleep(down).await;
                held.release();
            }
            RequestEvent::Restart => {
                say(signal(Signal::TERM, down.unwrap_or_default()).await).await;
                held.release();
            }
            _ => {
                let mut held = Some(held);
                if let Some(held) = held.take_if(|_| self.applied) {
                    // The process must not see the response.
                    signal(Signal::STOP, Duration::from_secs(60)).await;
                    held.release();
                    sleep(TAKES_EFFECT).await;
                }
                say(signal(Signal::KILL, down.unwrap_or_default()).await).await;
            }
        }
    }
}

/// Removes from their groups the members whose last request is `chosen`, as their session timeout would.
pub(crate) async fn expire_sessions(cluster: &Handle, chosen: impl Fn(&Logged) -> bool) {
    let (log, brokers) = cluster.with(|dock| (dock.cluster.network().log().clone(), dock.running())).await;
    let members: SortedMap<(Str, Str), bool> = log.read(|requests| {
        let member = |of: &Logged| Some((of.groups.first()?.as_str().into(), of.member.as_deref()?.into()));
        requests.iter().filter_map(|request| Some((member(request)?, chosen(request)))).collect()
    });
    for ((group, member), _) in members.iter().filter(|(_, chosen)| **chosen) {
        // Only the coordinator acts, and only on the request of the group's protocol.
        for &broker in &brokers {
            let (group_id, member_id) = (group.clone(), member.clone());
            request(broker, 2, LeaveGroupRequest { group_id, member_id, ..Default::default() }.into()).await;
            let (group_id, member_id) = (group.clone(), member.clone());
            let leave = ConsumerGroupHeartbeatRequest { group_id, member_id, member_epoch: -1, ..Default::default() };
            request(broker, 1, leave.into()).await;
        }
    }
}
