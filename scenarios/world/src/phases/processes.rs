//! The parts of the phases that run simulated processes between the kernel's events.

use std::rc::Rc;

use tribunal_contract::Time;
use tribunal_sim::Ran;

use super::Run;
use crate::kernel::images::newest;
use crate::kernel::{Nodes, Processes, take_news};

impl Run<'_> {
    pub(super) fn processes(&self) -> Option<Rc<dyn Processes>> {
        self.kernel.observer().outside.processes.clone()
    }

    /// Like `Kernel::run_until`, with the processes taking their turns on the way.
    pub(super) async fn run_with_processes(&mut self, processes: &dyn Processes, limit: Time) -> Ran {
        processes.follow(&Nodes(&mut self.kernel));
        let is_waiting = |run: &Self| run.faults.program.as_ref().is_some_and(|program| program.is_waiting());
        let was_waiting = is_waiting(self);
        loop {
            self.name_topics_of_programs(processes);
            if let Some(slot) = processes.ask_for_turn(&mut Nodes(&mut self.kernel)).and_then(|links| links.0.upgrade())
            {
                self.kernel.lend_for_a_turn(&slot).await;
            }
            let due = processes.run(&mut Nodes(&mut self.kernel));
            take_news(processes, &mut self.kernel);
            if self.reaches_limit_of_processes() {
                return Ran::Limit;
            }
            let until = due.map_or(limit, |due| due.min(limit));
            // The end of a process wakes the task that waits for it. While the brokers start, no task runs.
            let has_woken = !was_waiting && is_waiting(self);
            let ran = if processes.is_waiting() || has_woken { Ran::Interrupted } else { self.kernel.run_until(until) };
            processes.see(self.kernel.now());
            let observer = self.kernel.observer();
            let concerns_phases = self.kernel.stop().is_some()
                || observer.triggers.has_fired()
                || observer.requests.borrow().has_fresh()
                || observer.gate.as_ref().is_some_and(|gate| gate.holds_messages())
                || is_waiting(self);
            match ran {
                _ if self.kernel.stop().is_some() => return Ran::Stopped,
                Ran::Limit if until == limit => return ran,
                Ran::Limit | Ran::Interrupted if concerns_phases => return Ran::Interrupted,
                Ran::Limit | Ran::Interrupted => {}
                Ran::Stopped | Ran::Token(_) => return ran,
            }
        }
    }

    /// Ends the run early if its processes cannot go on. Returns true the first time.
    pub(super) fn reaches_limit_of_processes(&mut self) -> bool {
        let control = self.kernel.observer().process_control().filter(|_| self.limit.is_none());
        let Some(why) = control.and_then(|control| control.limit()) else { return false };
        (self.limit, self.until) = (Some(why), Some(self.kernel.now().since(self.zero)));
        self.end_serving();
        true
    }

    /// Tells the processes and the checks of the topics that were created or deleted. Requests name topics, and checks need ids.
    fn name_topics_of_programs(&mut self, processes: &dyn Processes) {
        let observer = self.kernel.observer();
        let known = (observer.known.partitions.len(), observer.known.gone.len());
        if std::mem::replace(&mut self.looks.topics_named_at, known) == known {
            return;
        }
        let topics = newest(&self.kernel).into_iter().flat_map(|image| image.topics());
        let topics = Vec::from_iter(topics.map(|topic| (topic.name.clone(), topic.id)));
        for (name, id) in &topics {
            self.kernel.observer_mut().checks.invariants.name_topic(*id, name);
        }
        processes.facts().borrow_mut().topics = topics.into_iter().collect();
    }

    /// Ends the processes. The trace then covers what they have done.
    pub(super) fn finish_processes(&mut self) {
        let Some(processes) = self.kernel.observer().process_control() else { return };
        self.take_findings();
        self.processes().iter().for_each(|processes| processes.conclude());
        for digest in [processes.finish(self.zero)].into_iter().chain(self.real().and_then(|real| real.files_digest()))
        {
            self.kernel.mix_into_trace(digest);
        }
    }
}
