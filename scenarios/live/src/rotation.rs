//! The restarts that let a recording drop its beginning: in order, one broker at a time, and only while the cluster is well.

use std::time::Duration;

use tokio::time::Instant;
use tribunal_contract::SortedSet;
use tribunal_server::PATIENCE;
use tribunal_server::recording::Recording;

use crate::dock::{Dock, Task};
use crate::undo::Undo;

/// The time between two looks at the recording.
const PAUSE: Duration = Duration::from_millis(20);

impl Dock {
    /// Takes the next step, if the recording rotates.
    pub(crate) fn rotate(&mut self) {
        if !self.cluster.recording().is_some_and(Recording::rotates) {
            return;
        }
        self.schedule(Instant::now() + PAUSE, Task::Rotate);
        if let Some((broker, since)) = self.restarting {
            if !self.cluster.is_up(broker) || since.elapsed() > PATIENCE {
                self.finish_restart();
            }
        } else if let Some(broker) = self.cluster.recording().and_then(Recording::next_to_restart)
            && self.is_well()
        {
            // Clients feel it as they feel a fault, so the report shows it as one.
            self.strikes(&format!("shutdown broker {broker}"), ", for the next part of the recording");
            self.cluster.leave(broker);
            self.restarting = Some((broker, Instant::now()));
        }
    }

    /// Starts the broker that was stopped for the recording, if there is one. A fault must find every broker that it expects.
    pub(crate) fn finish_restart(&mut self) {
        if let Some((broker, _)) = self.restarting.take() {
            self.undo(Undo::Start(broker));
        }
    }

    /// Whether no fault keeps a broker from working, and all that run serve and are in sync. Brokers that are down for good
    /// do not count.
    fn is_well(&self) -> bool {
        let is_mild = |undo: &Undo| {
            matches!(
                undo,
                Undo::Accept(_) | Undo::Hasten(..) | Undo::HealCpu(..) | Undo::HealDisk(..) | Undo::SetClock(..)
            )
        };
        let (up, down): (SortedSet<i32>, _) =
            self.cluster.addresses().map(|(id, _)| id).partition(|id| self.cluster.is_up(*id));
        self.active.values().flat_map(|active| &active.undo).all(is_mild)
            && !self.tasks.values().any(|task| matches!(task, Task::Start(_)))
            && up.iter().all(|id| self.cluster.serves(*id))
            && self.judges.look().out_of_sync(&down).is_none()
    }
}
