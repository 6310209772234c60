//! Describes plans and the kernel's steps to the protocol rules and the checks of client calls, which know neither.

use tribunal_contract::Event;
use tribunal_language::Plan;
use tribunal_model::{Truth, Violation};
use tribunal_oracles::{CallChecks, NodeView, Oracles, Rules};
use tribunal_sim::Step;

use crate::node::packet::Packet;
use crate::node::{Node, NodeInput};

pub(crate) fn call_checks(plan: &Plan) -> CallChecks {
    let mut checks = CallChecks::default();
    plan.topics.iter().for_each(|topic| checks.add_topic(&topic.name, topic.log_append_time, topic.cleanup.compacts()));
    checks
}

pub(crate) fn begin_step(rules: &mut Rules, step: &Step<'_, Node>, event: &Event<Packet, NodeInput>, truth: &Truth) {
    rules.begin_step();
    if let Node::Broker(broker) = step.machine {
        rules.broker_steps(step.node, broker.config().incarnation);
    }
    match (event, step.machine) {
        (Event::Msg { msg: Packet(message), .. }, Node::Consumer(_) | Node::Member(_)) => {
            rules.consumer_receives(step.node, message, truth.names())
        }
        (Event::Msg { conn, msg: Packet(message), .. }, Node::Broker(_)) => {
            with_view(step, truth, |view| rules.broker_receives(view, *conn, message))
        }
        _ => {}
    }
}

pub(crate) fn end_step(
    rules: &mut Rules,
    step: &Step<'_, Node>,
    oracles: Option<&Oracles>,
    truth: &Truth,
) -> Option<Violation> {
    with_view(step, truth, |view| rules.stepped(view, oracles))
}

pub(crate) fn with_view<R>(step: &Step<'_, Node>, truth: &Truth, read: impl FnOnce(&NodeView<'_>) -> R) -> R {
    let unsynced_segment = |folder: &str| tribunal_checker::brokers::unsynced_segment(step.disk, folder);
    let broker = if let Node::Broker(broker) = step.machine { Some(broker) } else { None };
    read(&NodeView::new((step.at, step.node), broker, &unsynced_segment, truth))
}
