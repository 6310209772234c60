//! What the dock answers to the console.

use std::time::{Duration, Instant};

use tribunal_language::internal::{Source, Trigger};

use super::state::{Fault, Recorded, Requests};
use super::{Ask, Facts, State};
use crate::Script;
use crate::dock::{Dock, Task};

/// The time in which a broker must say what it knows. A paused one does not answer at all.
const LOOK_WITHIN: Duration = Duration::from_millis(200);

impl Dock {
    /// Answers the console. Whoever asked may have gone.
    pub(crate) fn answer(&mut self, ask: Ask) {
        match ask {
            Ask::Look(answer) => {
                let (facts, views) = (self.facts(), self.cluster.look(LOOK_WITHIN));
                tokio::spawn(async move { answer.send(State::new(facts, &views.await)) });
            }
            Ask::Inject(keys, answer) => {
                let done = self.inject(&keys);
                if let Ok(what) = &done {
                    self.strikes(what, ", by the console");
                }
                let _ = answer.send(done);
            }
            Ask::Attach(flags, answer) => {
                let prepared = self.attach(&flags);
                tokio::spawn(async move { answer.send(async { prepared?.await }.await) });
            }
            Ask::Heal(Some(fault), answer) => {
                let _ = answer.send(self.end(fault));
            }
            Ask::Heal(None, answer) => {
                self.buried.clear();
                self.heal();
                let _ = answer.send(true);
            }
        }
    }

    fn facts(&mut self) -> Facts {
        self.forget_spent();
        let judge = self.judges.look();
        let brokers = self.cluster.addresses();
        Facts {
            bootstrap: self.cluster.bootstrap(),
            brokers: brokers.map(|(id, address)| (id, address.to_string(), self.cluster.is_up(id))).collect(),
            requests: self
                .cluster
                .network()
                .traffic()
                .answered(Instant::now())
                .into_iter()
                .map(Requests::from)
                .collect(),
            recording: self.cluster.recording().map(|recording| {
                let (events, bytes) = recording.size();
                Recorded { folder: recording.folder().display().to_string(), events, bytes, full: recording.is_full() }
            }),
            faults: self.active.iter().map(|(&id, active)| Fault { id, what: active.what.clone() }).collect(),
            restarting: self.tasks.values().any(|task| matches!(task, Task::Start(_) | Task::Stop { .. })),
            violations: judge
                .violations
                .iter()
                .map(|broken| format!("{}: {}", broken.property, judge.tell(broken).1))
                .collect(),
            events: self.events.iter().cloned().collect(),
        }
    }

    /// Lets a fault begin that is given by the keys of its table.
    fn inject(&mut self, keys: &str) -> Result<String, String> {
        let topics = {
            let judge = self.judges.look();
            let own = judge.topics.iter().filter(|(name, _)| !name.starts_with("__"));
            let of = own.map(|(name, id)| {
                let partitions = judge.partitions.keys().filter(|partition| partition.topic == *id).count().max(1);
                format!("[[topic]]\nname = \"{name}\"\npartitions = {partitions}\n")
            });
            of.collect::<String>()
        };
        let cluster = &self.plan.cluster;
        let racks = if cluster.racks.is_empty() { String::new() } else { format!("racks = {:?}\n", cluster.racks) };
        let text = format!(
            "name = \"console\"\n[[fault]]\nat = \"0s\"\n{keys}\n[cluster]\nbrokers = {}\n{racks}{topics}",
            cluster.brokers
        );
        let script = Script::read(Source::new("fault", text)).map_err(|wrong| match wrong.0.first() {
            Some(wrong) if wrong.label.is_empty() => wrong.message.clone(),
            Some(wrong) => format!("{}: {}", wrong.message, wrong.label),
            None => "this is no fault".to_owned(),
        })?;
        match &script.plan.faults[..] {
            [fault] if fault.after.0 > 0 => Err("a fault of the console begins at once: leave out `after`".to_owned()),
            [fault] if matches!(fault.trigger, Trigger::At(at) if at.0 == 0) => {
                let chance = rand::random();
                self.act(&fault.action, None, chance)
            }
            _ => Err("one fault at a time, and no `random`".to_owned()),
        }
    }
}
