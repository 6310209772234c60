//! Applies a request fault to a client's connection.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::task::{JoinHandle, spawn_local};
use tribunal_contract::{ConnId, Event};
use tribunal_protocol::Message;

use crate::core::Core;
use crate::faults::{Held, Hit, Hold, Instead, Network, Strike, Verdict};
use crate::link::Link;

/// The time that the broker has for a late request, before it learns that the connection has ended.
const LATE_SERVICE: Duration = Duration::from_secs(1);

/// The connection on which a request has arrived.
pub(crate) struct Connection {
    pub(crate) core: Rc<Core>,
    pub(crate) link: Rc<Link>,
    pub(crate) network: Arc<Network>,
    pub(crate) conn: ConnId,
}

impl Connection {
    /// `answered` is whether the client expects a response. Returns the task that delivers a late request: the broker must
    /// keep the connection until that task ends.
    pub(crate) fn inject(self, hit: Hit, answered: bool, mut msg: Message) -> Option<JoinHandle<()>> {
        let Hit { mut verdict, fault, request } = hit;
        if let Message::Request { body, .. } = &mut msg {
            verdict.forward(body);
        }
        self.core.note_strike(&Strike::of(&verdict, self.conn, &msg));
        let Some(delay) = verdict.delay else {
            self.at_once(verdict, answered, msg);
            return None;
        };
        self.link.hold(true);
        let is_late = matches!(fault.hold, Hold::Disconnected);
        let task = spawn_local(async move {
            // The delay also ends when the fault is healed.
            let delay = async { drop(tokio::time::timeout(delay, self.network.accepted(&fault)).await) };
            match &fault.hold {
                Hold::Request => {
                    delay.await;
                    self.deliver(msg);
                }
                Hold::Response => {
                    self.link.mute(true);
                    self.deliver(msg);
                    delay.await;
                    self.link.mute(false);
                }
                Hold::Disconnected => {
                    self.link.close();
                    delay.await;
                    self.deliver(msg);
                    tokio::time::sleep(LATE_SERVICE).await;
                }
                Hold::Until(owner) => {
                    let (release, released) = oneshot::channel();
                    // Without an owner the request is dropped.
                    drop(owner.send(Held { broker: self.conn.acceptor.0 as i32, request, release }));
                    if released.await.is_ok() { self.deliver(msg) } else { self.link.close() }
                }
            }
            self.link.hold(false);
        });
        is_late.then_some(task)
    }

    fn at_once(&self, Verdict { dropped, instead, .. }: Verdict, answered: bool, msg: Message) {
        match instead {
            Some(Instead::Answer(body)) if dropped && answered => {
                self.link.send(Message::Response { version: msg.version(), body: *body });
            }
            _ if dropped => self.link.close(),
            // A client that expects no response can only be told by the end of its connection.
            Some(Instead::Answer(_) | Instead::Merge(_) | Instead::Close) if !answered => {
                self.deliver(msg);
                self.link.close();
            }
            instead => {
                instead.filter(|_| answered).into_iter().for_each(|instead| self.link.replace_answer(instead));
                self.deliver(msg);
            }
        }
    }

    fn deliver(&self, msg: Message) {
        if self.core.has(self.conn) {
            self.core.step(Event::Msg { conn: self.conn, peer: self.conn.initiator, msg });
        }
    }
}
