//! What happens while a request is held: `event` of a request fault.
//!
//! Each event changes the cluster or the sender, so the errors that follow are the brokers' own.

use std::time::Duration;

use tribunal_contract::SortedMap;
use tribunal_hosts::Mark;
use tribunal_hosts::clock::{duration, sleep};
use tribunal_language::{Action, RequestEvent, RequestFault};
use tribunal_protocol::Str;
use tribunal_server::faults::Logged;
use tribunal_world::external::Signal;
use tribunal_world::requests::{TAKES_EFFECT, leave_requests};

use super::handle::Handle;

/// The time in which SIGSTOP reaches every thread of a process, also on a busy machine.
const STOPS_WITHIN: Duration = Duration::from_millis(50);

/// An event at a request of the user's program. The run itself performs a failover.
pub(crate) struct Event {
    pub(crate) run: Handle,
    pub(crate) ticket: u64,
    pub(crate) kind: RequestEvent,
    pub(crate) fault: RequestFault,
}

impl Event {
    pub(crate) async fn perform(self, request: Logged) {
        let Event { run, ticket, kind, fault } = self;
        let release = |is_delivered| {
            run.send(move |context, _| context.cluster.requests().borrow_mut().release(ticket, is_delivered))
        };
        if kind == RequestEvent::Rebalance {
            let is_sender = |other: &Logged| {
                if request.member.is_some() { other.member == request.member } else { other.client == request.client }
            };
            expire_sessions(&run, is_sender).await;
            return release(true);
        }
        let (port, down, applied) = (request.port.upgrade().map(|port| *port), fault.down.map(duration), fault.applied);
        let owner = run.with(move |context, run| {
            let (senders, ports) = context.apps.borrow().owning(port);
            if senders.is_empty() {
                let (action, faults) = (Action::Request(fault), &run.plan().faults);
                let has_begun = |index: usize| context.cluster.requests().borrow().has_begun(index);
                let index = (0..faults.len()).rfind(|index| faults[*index].action == action && has_begun(*index));
                context.without_effect.borrow_mut().extend(index);
            }
            (senders, ports)
        });
        let (senders, ports) = owner.await;
        let say = |names: Option<String>| {
            run.say(format!("{} {}", kind.name(), names.as_deref().unwrap_or("nothing: no app has sent the request")))
        };
        if senders.is_empty() {
            say(None);
            return release(true);
        }
        let signal = |signal: Signal, down: Duration| {
            let senders = senders.clone();
            run.with(move |context, _| {
                if matches!(signal, Signal::Kill) {
                    context.apps.borrow().mark(Mark::Fault, Some(&senders));
                }
                context.apps.borrow_mut().signal(&senders, signal, Some(down))
            })
        };
        match kind {
            RequestEvent::Pause => {
                // Other members learn of a rebalance with their next heartbeat, by default within 3 s.
                let down = down.unwrap_or(Duration::from_secs(4));
                say(signal(Signal::Pause, down).await);
                expire_sessions(&run, |other| other.port.upgrade().is_some_and(|port| ports.contains(&port))).await;
                sleep(down).await;
                release(true);
            }
            RequestEvent::Restart => {
                say(signal(Signal::Terminate, down.unwrap_or_default()).await);
                release(true);
            }
            _ => {
                if applied {
                    // The process must not see the response.
                    signal(Signal::Pause, Duration::from_secs(60)).await;
                    sleep(STOPS_WITHIN).await;
                    release(true);
                    sleep(duration(TAKES_EFFECT)).await;
                }
                say(signal(Signal::Kill, down.unwrap_or_default()).await);
                release(applied);
            }
        }
    }
}

/// Removes from their groups the members whose last request is `chosen`, as their session timeout would.
pub(crate) async fn expire_sessions(cluster: &Handle, chosen: impl Fn(&Logged) -> bool) {
    let (log, brokers) = cluster.with(|context, _| (context.cluster.log(), context.running())).await;
    let members: SortedMap<(Str, Str), bool> = log.read(|requests| {
        let member = |of: &Logged| Some((of.groups.first()?.as_str().into(), of.member.as_deref()?.into()));
        requests.iter().filter_map(|request| Some((member(request)?, chosen(request)))).collect()
    });
    for ((group, member), _) in members.iter().filter(|(_, chosen)| **chosen) {
        // Only the coordinator acts, and only on the request of the group's protocol.
        for &broker in &brokers {
            for (version, body) in leave_requests(group.clone(), member.clone()) {
                cluster.request(broker, version, body).await;
            }
        }
    }
}
