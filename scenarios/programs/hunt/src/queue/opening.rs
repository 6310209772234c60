//! The first trials of a simulated service, and of a command. Their faults show the most common mistakes, and a failure with one fault needs no shrinking.

use tribunal_contract::{SortedSet, StableSort};
use tribunal_language::PlaceEvent;

use super::{Draft, Origin, Queue};
use crate::fault::{Episode, Fault, Position};
use crate::generators::PER_OCCURRENCE;
use crate::requests::Effect;

/// The most faults, and of those the most that end a process, without and with a JVM.
const FAULTS: usize = 12;
const KILLS: (usize, usize) = (5, 2);

/// The turn of a fault, and the app, peer or request for which the trial has one such fault.
fn turn(fault: &Fault) -> Option<(u32, String)> {
    if let Some(request) = fault.request.as_ref().filter(|_| fault.fixed.is_some()) {
        let is_before_effect = request.effect == Effect::Kill { applied: false } && request.selector.api != "Fetch";
        return is_before_effect.then(|| (1, fault.subject.clone()));
    }
    let at = fault.at_place.as_ref().filter(|_| fault.parts.is_empty() && fault.kind != "fault in a burst")?;
    let (link, is_lasting) = (format!("{} {}", at.app, at.seen.place.to), at.seen.place.is_lasting);
    match at.event {
        PlaceEvent::Reset if at.length_ms == 0 => Some((if at.applied { 3 } else { 0 }, link)),
        PlaceEvent::Kill if is_lasting => Some((if at.applied { 2 } else { 4 }, at.app.clone())),
        PlaceEvent::NoReply if at.seen.timeout_ms.is_none() => Some((5, link)),
        _ => None,
    }
}

impl Queue<'_> {
    /// A command first gets the faults that show a silent loss. In real time that is one for each topic.
    fn refused_send(&mut self) -> Option<Draft> {
        let is_due = |one: &Fault| {
            one.request.as_ref().is_some_and(|at| matches!(at.effect, Effect::Refused(_)))
                && (self.profile.options.is_simulated() || one.rank < PER_OCCURRENCE)
                && !one.has_missed
                && !self.fixed.is_postponed(one)
        };
        let place =
            (0..self.waiting.len()).filter(|at| is_due(&self.waiting[*at])).min_by_key(|at| self.waiting[*at].rank)?;
        Some(Draft { origin: Origin::Singles, episodes: vec![Episode::fixed(vec![self.waiting.remove(place)])] })
    }

    /// Every peer fails once, every app is killed around its writes and commits, and a call without a timeout gets no reply.
    pub(crate) fn opening(&mut self) -> Option<Draft> {
        if self.profile.baseline.records.is_some() {
            return self.refused_send();
        }
        let is_due = self.profile.can_feed && self.profile.options.is_simulated();
        (is_due && !std::mem::replace(&mut self.has_opened, true)).then_some(())?;
        let usable = self
            .waiting
            .iter()
            .filter(|one| one.position == Position::Any && one.is_single() && !self.is_postponed(one));
        let mut all = Vec::from_iter(usable.filter_map(|one| Some((turn(one)?, one.clone()))));
        all.stable_sort_by_key(|((turn, _), one)| (*turn, one.rank));
        let (mut seen, mut kills) = (SortedSet::new(), 0);
        let most_kills = if self.profile.baseline.has_jvm() { KILLS.1 } else { KILLS.0 };
        let (mut others, mut places) = (all.clone(), SortedSet::new());
        all.retain(|(turn, one)| {
            let is_new = seen.insert(turn.clone());
            kills += usize::from(is_new && one.restarts());
            is_new && (!one.restarts() || kills <= most_kills)
        });
        // A reset costs little, and each write has its own handling of errors.
        let is_reset_of_write = |((turn, _), one): &((u32, String), Fault)| {
            *turn == 0 && one.at_place.as_ref().is_some_and(|at| at.seen.place.is_lasting)
        };
        places.extend(all.iter().filter(|one| is_reset_of_write(one)).map(|(_, one)| one.subject.clone()));
        others.retain(|one| is_reset_of_write(one) && places.insert(one.1.subject.clone()));
        all.append(&mut others);
        all.truncate(FAULTS);
        self.waiting.retain(|one| all.iter().all(|(_, taken)| taken.id != one.id));
        let episodes = Vec::from_iter(all.into_iter().map(|(_, one)| Episode::of(one)));
        (!episodes.is_empty()).then_some(Draft { origin: Origin::Opening, episodes })
    }
}
