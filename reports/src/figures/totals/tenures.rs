//! The first acknowledgement of each leader of a partition.
//!
//! The history does not say which broker has acknowledged a record, and a leader that is cut off goes on acknowledging with
//! `acks=1` after it has been replaced. So an acknowledgement counts only if the new leader's log can have its record.

use serde::{Deserialize, Serialize};

use crate::figures::replica_rows::ReplicaState;

/// The leaders of one partition, in the order of time.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Tenures(Vec<Tenure>);

/// The time from the start of a leader to that of the next one.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Tenure {
    start_s: f64,
    first_acknowledgement_s: Option<f64>,
    #[serde(skip)]
    broker: u32,
    #[serde(skip)]
    epoch: i32,
    /// The leader's log end offset at its start.
    #[serde(skip)]
    first_log_end: i64,
    /// When its log first grew beyond that.
    #[serde(skip)]
    first_append_s: Option<f64>,
}

impl Tenures {
    /// Takes a state of a replica that acts as leader, in the order of time.
    pub(crate) fn note_leader(&mut self, time_s: f64, broker: u32, state: ReplicaState) {
        match self.0.last_mut() {
            // A replaced leader may not know its successor yet.
            Some(newest) if state.epoch < newest.epoch => {}
            Some(newest) if (state.epoch, broker) == (newest.epoch, newest.broker) => {
                if state.log_end > newest.first_log_end {
                    newest.first_append_s.get_or_insert(time_s);
                }
            }
            _ => {
                let (epoch, first_log_end) = (state.epoch, state.log_end);
                self.0.push(Tenure { start_s: time_s, broker, epoch, first_log_end, ..Tenure::default() });
            }
        }
    }

    /// Keeps the time of an acknowledgement if it is the first by the leader of that time. `offset` is -1 with `acks=0`.
    pub(super) fn note_acknowledgement(&mut self, time_s: f64, offset: i64) {
        let begun = self.0.partition_point(|tenure| tenure.start_s <= time_s);
        let Some(tenure) = self.0[..begun].last_mut() else { return };
        // A producer that repeats a record which the leader has got as follower is answered without an append.
        let was_replicated = (0..tenure.first_log_end).contains(&offset);
        let has_appended = tenure.first_append_s.is_some_and(|append_s| append_s <= time_s);
        if was_replicated || has_appended {
            let first_s = tenure.first_acknowledgement_s.get_or_insert(time_s);
            *first_s = first_s.min(time_s);
        }
    }

    /// The time of the first acknowledgement by the leader that started at `start_s`, or by a later one.
    pub(crate) fn first_acknowledgement_since(&self, start_s: f64) -> Option<f64> {
        let mut times_s = self.0.iter().filter_map(|tenure| tenure.first_acknowledgement_s);
        times_s.find(|time_s| *time_s >= start_s)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acknowledgements_of_a_replaced_leader_do_not_count() {
        let leading = |epoch, log_end| ReplicaState { leader: true, epoch, log_end, ..ReplicaState::UNKNOWN };
        let mut tenures = Tenures::default();
        for (time_s, broker, state) in
            [(0.0, 1, leading(0, 0)), (9.0, 2, leading(1, 5)), (10.0, 1, leading(0, 14)), (25.0, 2, leading(1, 6))]
        {
            tenures.note_leader(time_s, broker, state);
        }
        tenures.note_acknowledgement(10.1, 13);
        tenures.note_acknowledgement(25.1, 5);
        assert_eq!(tenures.first_acknowledgement_since(9.0), Some(25.1));
        tenures.note_acknowledgement(12.0, 4);
        assert_eq!(tenures.first_acknowledgement_since(9.0), Some(12.0), "a repeated record needs no append");
    }
}
