//! Wakes the tasks around a simulated program when something has happened, so that a quiet second costs them nothing.
//!
//! In real time a look costs little beside the wait, and they poll.

use std::cell::Cell;
use std::time::Duration;

use tokio::sync::watch;
use tribunal_hosts::clock;
use tribunal_world::external::Control;

use super::context::Context;
use super::handle::Handle;

/// What a task waits for.
#[derive(Clone, Copy)]
pub(crate) enum Subject {
    /// A process starts, ends or gets a signal, or a member waits for its group.
    Processes,
    /// The inputs of commands, and whether all input is sent.
    Input,
    /// Those, requests that are not routine, and the beginning or end of all faults.
    Anything,
}

/// For each subject, counts that differ after any change of it, and the signal of that.
#[derive(Default)]
pub(crate) struct Activity([(Cell<[u64; 3]>, watch::Sender<()>); 3]);

impl Context {
    pub(crate) fn note_activity(&self, run: &Control<'_, '_>) {
        let (requests, processes) = (self.request_summary(), self.apps.borrow().changes());
        let input = 2 * self.inputs.borrow().changes() + u64::from(run.is_fed());
        let unstable = requests.last_unstable.and_then(clock::time_of).map_or(0, |at| at.0);
        let counts = [
            [processes, requests.joins.len() as u64, unstable],
            [input, 0, 0],
            [processes, input, 2 * requests.events + u64::from(run.is_healed())],
        ];
        for ((known, signal), counts) in self.activity.0.iter().zip(counts) {
            if known.replace(counts) != counts {
                signal.send_replace(());
            }
        }
    }
}

pub(crate) struct Changes(watch::Receiver<()>);

impl Handle {
    pub(crate) async fn changes(&self, subject: Subject) -> Changes {
        self.with(move |context, _| Changes(context.activity.0[subject as usize].1.subscribe())).await
    }
}

impl Changes {
    /// Waits for a change since the last call. In real time it waits for `poll` instead.
    pub(crate) async fn next(&mut self, poll: Duration) {
        if !clock::is_simulated() || self.0.changed().await.is_err() {
            clock::sleep(poll).await;
        }
    }

    /// Waits for at least `shortest`, and in simulated time also for a change or until `longest` is over.
    pub(crate) async fn next_between(&mut self, shortest: Duration, longest: Duration) {
        clock::sleep(shortest).await;
        if clock::is_simulated() && longest > shortest {
            clock::timeout(longest - shortest, self.next(shortest)).await;
        }
        self.0.mark_unchanged();
    }
}
