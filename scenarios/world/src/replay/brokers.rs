//! Follows a counterexample of whole brokers. The checker has found it on the kernel, so it follows it itself.

use tribunal_checker::brokers::{Event, NodeRole, PARTITIONS, Story};
use tribunal_checker::configuration::Subject;
use tribunal_checker::parts::TOPIC;
use tribunal_reports::steps::StepRecord;
use tribunal_reports::{NodeRecord, Role, TopicRecord};

use super::errors::{FollowError, ScriptError};
use super::folder::{Faults, Recorded, ReplayedRun};
use crate::replay::counterexample::Script;
use crate::replay::script::Followed;

/// `None` if the script's configuration has parts of brokers.
pub(super) fn story(script: &Script) -> Result<Option<Story>, FollowError> {
    match script.configuration()?.subject() {
        Subject::Brokers(config) => Story::of(config, &script.events).map(Some).map_err(FollowError::ImpossibleEvents),
        Subject::Parts(_) => Ok(None),
    }
}

pub(super) fn outcome(story: &Story) -> Followed {
    story.violation.as_ref().map_or(Followed::Held, |violation| Followed::Broke {
        property: violation.property.name().to_owned(),
        detail: violation.detail.clone(),
        step: story.steps.len(),
    })
}

pub(super) fn replayed<'s>(story: &'s Story, script: &Script) -> Result<ReplayedRun<'s>, ScriptError> {
    let (config, mut recorded, mut faults) = (script.configuration()?, Recorded::default(), Faults::default());
    for (number, (at, node, obs)) in (0..).zip(&story.observations) {
        recorded.observe(*at, *node, obs, story.broken_at == Some(number));
    }
    for step in &story.steps {
        let fault = step.event.filter(|(_, event, _)| *event != Event::Recovery);
        recorded.steps.push(StepRecord::new(step.text.clone(), fault.is_some(), step.states.clone()));
        match step.event {
            Some((at, Event::Recovery, only)) => {
                let of_node = faults.0.iter_mut().filter(|(_, nodes, ..)| only.is_none_or(|only| *nodes == [only]));
                of_node.for_each(|(.., ended)| *ended = ended.or(Some(at)));
            }
            Some((at, event, node)) => {
                faults.0.push((event.key(), Vec::from_iter(node), at, (!event.lasts()).then_some(at)))
            }
            None => {}
        }
    }
    let node = |(id, (name, role)): (u32, &(String, NodeRole))| NodeRecord {
        id,
        name: name.clone(),
        role: match role {
            NodeRole::Server { .. } => Role::Broker,
            NodeRole::Consumer => Role::Consumer,
            _ => Role::Producer,
        },
        controller: *role == NodeRole::Server { is_controller: true },
    };
    let (partitions, replication, min_insync) = (PARTITIONS as _, story.brokers, config.min_insync() as _);
    Ok(ReplayedRun {
        config,
        recorded,
        faults,
        nodes: (0..).zip(&story.nodes).map(node).collect(),
        topic: Some(TopicRecord { name: TOPIC.to_owned(), partitions, replication, min_insync }),
        names: story.names.clone(),
        times: story.times.clone(),
        healed: None,
        violation: story.violation.clone(),
        trace: story.trace.as_ref(),
        trace_hash: story.trace_hash,
    })
}
