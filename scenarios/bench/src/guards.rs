//! Switches the brokers' guards off, one by one, and searches the checker's configurations for one that notices.
//!
//! A configuration notices if a property breaks, or if the number of distinct states differs from the known one. A guard
//! that none notices is exercised by none, so a mistake in it would be found by none.

use std::sync::Arc;

use tribunal_checker::config::{Clients, Machines};
use tribunal_checker::{CheckConfig, Order, Search, Stopped, World, shipped};
use tribunal_common::Guard;
use tribunal_contract::StableSort;

use super::{BenchError, Figure};
use crate::error::Failure;

/// A guard with an argument is looked for only in configurations up to this many states, which take seconds.
const SMALL: u64 = 150_000;

/// Reports for every guard the first configuration that notices its absence, the smallest configurations first. Those
/// that are searched only nightly are left out. Fails if none notices a guard that has no argument.
pub(super) fn measure(tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    let mut configs = shipped().map_err(|wrong| Failure::Measured(wrong.into()))?;
    configs.retain(|config| !config.nightly && config.clients == Clients::None);
    configs.stable_sort_by_key(|config| config.states);
    let mut missed = Vec::new();
    for &guard in Guard::ALL {
        let machines = if guard.is_of_quorum() { Machines::Quorum } else { Machines::Replicas };
        let most = argument(guard).map_or(u64::MAX, |_| SMALL);
        let able: Vec<_> = configs.iter().filter(|one| one.machines == machines && one.states <= Some(most)).collect();
        let noticed = able.iter().find_map(|config| notices(config, guard).map(|how| (config, how)));
        let (name, tried) = (guard.name(), able.len() as u64);
        let (name, unit, value) = match (noticed, argument(guard)) {
            (Some((config, (how, states))), _) => (format!("{name} in {}: {how}", config.name), "states", states),
            (None, Some(why)) => (format!("{name}: not noticed, because {why}"), "configurations", tried),
            (None, None) => {
                missed.push(name);
                (format!("{name}: NOT NOTICED, {}", guard.about()), "configurations", tried)
            }
        };
        tell(&Figure::new(name, unit, vec![value as f64], None));
    }
    match missed.is_empty() {
        true => Ok(()),
        false => Err(Failure::UnexercisedGuards(missed.iter().map(ToString::to_string).collect()).into()),
    }
}

/// Why no configuration can notice that only this guard is off.
fn argument(guard: Guard) -> Option<&'static str> {
    Some(match guard {
        Guard::NewQuorumFetch => {
            "a voter fetches only from the leader of its epoch, whose own epoch is durable and no lower"
        }
        Guard::SnapshotOfOldEpoch => {
            "only answers of the present epoch get that far, and a voter gives up an earlier epoch's snapshot before it asks again"
        }
        Guard::ProduceOfOldEpoch => {
            "a replica that follows fails its waiting writes at once. One that leads on has truncated nothing, so its high \
             watermark still vouches for the same records"
        }
        Guard::AlterOfNewVersion => {
            "only a deposed controller can know less than a leader. It commits nothing, so the guard only makes its refusal \
             come sooner"
        }
        Guard::AnswerOfOldLeader => "every new leader has a new leader epoch, which answer-of-old-epoch compares",
        Guard::AnswerForOldEnd | Guard::AnswerInOldPhase => {
            "a partition has one request at a time, and within a leader epoch only its outcome moves the log end or the phase"
        }
        Guard::IsrOfOldEpoch => "every new leader epoch has a new partition epoch, which isr-of-old-version compares",
        Guard::AlterOfOldBroker => {
            "a broker loses its leaderships before it registers again, so alter-partition-of-old-leader refuses as well. \
             Only two processes with one id at a time could differ, and the checker has none"
        }
        _ => return None,
    })
}

/// How a configuration notices that the guard is off, and the number of states that it then has or that were searched.
fn notices(config: &CheckConfig, guard: Guard) -> Option<(String, u64)> {
    let known = config.states?;
    let mut without = config.clone().without(guard);
    // Progress is another question, and takes longer.
    without.liveness_every = 0;
    let search = Search { order: Order::Depth, limit: config.limit, time: None };
    let found = Arc::new(World::new(without)).search(search);
    match &found.stopped {
        Stopped::Violation { violation, .. } => Some((violation.property.to_string(), found.unique)),
        Stopped::Exhausted | Stopped::Limit if found.unique == known => None,
        Stopped::Exhausted | Stopped::Limit => Some((format!("{known} states with it"), found.unique)),
    }
}
