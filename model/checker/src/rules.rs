//! Applies the protocol rules of `tribunal_oracles` to the steps of parts, in the checker and in the kernel.

use tribunal_common::Obs;
use tribunal_contract::{ConnId, Time};
use tribunal_model::Violation;
use tribunal_oracles::PartStep;
use tribunal_protocol::Message;

use crate::hash::{Fingerprint, Hashed};
use crate::node::{Happening, NOW, Node, Out, Outcome};
use crate::parts::Part;
use crate::{Truth, World};

/// What a part has received and done in one step.
#[derive(Clone, Debug, Default)]
pub struct Stepped {
    /// The part before the step.
    pub before: Option<Part>,
    /// The message that has caused the step, if one has.
    pub received: Option<(ConnId, Message)>,
    /// Its observations.
    pub observed: Vec<Obs>,
    /// The messages that it has sent.
    pub sent: Vec<(ConnId, Message)>,
}

impl Stepped {
    /// The first rule that the step breaks. `unsynced_segment` gives a file of records in a folder that a power loss could shorten.
    pub fn broken_rule(
        &self,
        at: Time,
        after: &Part,
        unsynced_segment: &dyn Fn(&str) -> Option<String>,
        truth: &Truth,
    ) -> Option<Violation> {
        let received = self.received.as_ref().map(|(conn, message)| (*conn, message));
        let sent = self.sent.iter().map(|(conn, message)| (*conn, message));
        step(self.before.as_ref(), after, unsynced_segment, truth)?.check(at, received, &self.observed, sent)
    }
}

/// `None` for a client, whose rules need its earlier steps.
fn step<'s>(
    before: Option<&'s Part>,
    after: &'s Part,
    unsynced_segment: &'s dyn Fn(&str) -> Option<String>,
    truth: &'s Truth,
) -> Option<PartStep<'s>> {
    let ((config, after), before) = (after.for_rules()?, before.and_then(Part::for_rules));
    Some(PartStep::new(config, (before.map(|(_, state)| state), after), unsynced_segment, truth.invariants.truth()))
}

impl World {
    pub(crate) fn broken_rule(
        &self,
        before: &Hashed<Node>,
        what: &Happening,
        outcome: &Outcome,
        truth: &Hashed<Truth>,
    ) -> Option<Violation> {
        let received = if let Happening::Msg(conn, _, message) = what { Some((*conn, message)) } else { None };
        let fingerprint =
            Fingerprint::of(&(before, &outcome.node, &outcome.observed, received.map(|(_, message)| message)));
        self.bench.by_rules(fingerprint, truth, || {
            let unsynced_segment = |folder: &str| outcome.node.disk.unsynced_segment(folder);
            let sent = outcome
                .out
                .iter()
                .filter_map(|out| if let Out::Send(conn, message) = out { Some((*conn, &**message)) } else { None });
            let step = step(before.part.as_deref(), outcome.node.part.as_deref()?, &unsynced_segment, truth)?;
            step.check(NOW, received.map(|(conn, message)| (conn, &**message)), &outcome.observed, sent)
        })
    }
}
