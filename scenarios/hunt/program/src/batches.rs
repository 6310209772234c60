//! Gives each single fault of a trial with fixed input its result.

use std::slice::from_ref;

use tribunal_host::lock;
use tribunal_reports::program_hunt::Outcome;

use crate::coverage::{Kind, attempt};
use crate::faults::Fault;
use crate::singles::{Single, schedule};
use crate::targets::{Injection, described};
use crate::trial::Trial;
use crate::{Hunter, Problem, Tried};

impl Hunter<'_> {
    /// Gives each fault a result, or returns it to the queue.
    pub(crate) fn settle_batch(&self, singles: Vec<Single>, trial: Tried) -> Result<(), Problem> {
        let Ok(Some(trial)) = trial else {
            self.put_back(singles);
            return trial.map(drop);
        };
        let injected = trial.injected(&schedule(&singles));
        let (mut hits, missed): (Vec<_>, Vec<_>) =
            singles.into_iter().partition(|one| injected.contains(&one.injection));
        if trial.failure().is_none() {
            missed.into_iter().for_each(|one| self.note_miss(one));
            self.pass(&hits, &trial);
            return Ok(());
        }
        // A program that fails may end before their requests.
        self.put_back(missed);
        match &injected[..] {
            [] => return Err(crate::flaky(&trial)),
            [one] if let Some(note) = self.refusal_excuse(one, &trial) => {
                let state = &mut *lock(self.state);
                state.settle(one, trial.timed(attempt(from_ref(one), Outcome::Passed, &note)));
                state.record.warnings.push(note);
                return Ok(());
            }
            _ => {}
        }
        let _saved = self.announce(&trial);
        let likeliest_first = hits.iter().map(|one| one.injection.clone()).collect();
        let result = self.attempt_of(likeliest_first, trial).inspect_err(|_| self.put_back(hits.clone()))?;
        match hits.iter().position(|one| described(from_ref(&one.injection)) == result.faults) {
            Some(blamed) => lock(self.state).settle(&hits.remove(blamed).injection, result),
            None => {
                hits.iter_mut().for_each(|one| one.needs_own_trial = true);
                lock(self.state).record.attempts.extend((result.outcome != Outcome::Waiting).then_some(result));
            }
        }
        self.put_back(hits);
        Ok(())
    }

    pub(crate) fn put_back(&self, singles: Vec<Single>) {
        let queue = &mut lock(self.state).queue.singles;
        queue.has_refused &=
            !singles.iter().any(|one| one.injection.fault.is_refusal()) || queue.has_met(Kind::RefusedSend);
        queue.waiting.extend(singles);
    }

    /// A fault whose request did not come gets a second trial.
    fn note_miss(&self, mut one: Single) {
        let state = &mut *lock(self.state);
        if !one.has_missed {
            // The number of requests varies with batching.
            one.injection.nth -= one.injection.nth / 4;
            return state.queue.singles.waiting.push(Single { has_missed: true, ..one });
        }
        let note = match one.injection.fault {
            Fault::Kill { .. } | Fault::Pause | Fault::Restart => "no process of an app sent the request in two runs",
            _ => "the request did not come in two runs",
        };
        state.settle(&one.injection, attempt(from_ref(&one.injection), Outcome::NotInjected, note));
    }

    fn pass(&self, hits: &[Single], trial: &Trial) {
        let (is_slow, mut state) = (self.is_slow(trial), lock(self.state));
        for Single { injection, .. } in hits {
            let note = if is_slow { crate::SLOW } else { "" };
            state.settle(injection, trial.timed(attempt(from_ref(injection), Outcome::Passed, note)));
            match is_slow {
                true if hits.len() == 1 => state.queue.postpone(injection),
                true => {}
                false => state.queue.survived.push(injection.clone()),
            }
        }
        drop(state);
        if !is_slow {
            self.learn_requests(&schedule(hits), trial);
        }
    }

    /// A request that appears only now belongs to the recovery from the fault before it.
    pub(crate) fn learn_requests(&self, injected: &[Injection], trial: &Trial) {
        for class in self.baseline.names.classes(&trial.observed) {
            let at = class.example.at;
            let Some(hit) = trial.observed.requests.iter().rfind(|one| one.injected && one.at < at) else { continue };
            let mut causes = injected.iter().filter(|one| one.selector.api == hit.api);
            if let (Some(cause), None) = (causes.next(), causes.next()) {
                lock(self.state).queue.learn(&[class], from_ref(cause));
            }
        }
    }
}
