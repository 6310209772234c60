//! The reports of brokers in this process, on their way to the checks.

use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::Duration;

use tribunal_common::TopicIdPartition;
use tribunal_server::{Acknowledged, Report, Witness};
use tribunal_world::external::News;

/// The number of reports that may wait for the checks. Then the brokers wait.
pub const WAITING: usize = 1 << 14;

/// Keeps what brokers report until their run begins, so that they never wait for it.
pub struct Reports {
    /// The thread ends once this is dropped.
    wanted: Arc<()>,
    thread: JoinHandle<(Vec<Report>, Receiver<Report>)>,
}

impl Reports {
    /// The brokers report to the witness.
    ///
    /// # Errors
    /// If no thread can be started.
    pub fn new() -> std::io::Result<(Reports, Witness)> {
        let ((witness, reports), wanted) = (sync_channel(WAITING), Arc::new(()));
        let (is_wanted, mut kept): (Weak<()>, _) = (Arc::downgrade(&wanted), Vec::new());
        let thread = std::thread::Builder::new().name("reports".into()).spawn(move || {
            while is_wanted.strong_count() > 0 {
                match reports.recv_timeout(Duration::from_millis(1)) {
                    Err(RecvTimeoutError::Disconnected) => break,
                    report => kept.extend(report),
                }
            }
            (kept, reports)
        })?;
        Ok((Reports { wanted, thread }, witness))
    }

    /// The reports so far, and the source of the later ones.
    pub fn take(self) -> (Vec<Report>, Receiver<Report>) {
        drop(self.wanted);
        self.thread.join().expect("the thread only receives")
    }
}

/// Tells a report as the checks take it, with its broker if it has one.
pub fn tell(report: Report, mut hear: impl FnMut(i32, News)) {
    match report {
        Report::Started { broker, is_new } => hear(broker, News::Started { is_new }),
        Report::Ended { broker, power_lost, .. } => hear(broker, News::Ended { power_lost }),
        Report::Named { topic, name, .. } => hear(0, News::Named(topic, name)),
        Report::Observed { broker, observations, .. } => {
            observations.into_iter().for_each(|obs| hear(broker, News::Observed(obs)))
        }
        Report::Acknowledged(Acknowledged { broker, topic, partition, base, count, all, .. }) => {
            hear(
                broker,
                News::Acknowledged {
                    partition: TopicIdPartition { topic, partition },
                    offsets: base..base + count,
                    all,
                },
            );
        }
        Report::Heard { .. } | Report::Sent { .. } | Report::Struck { .. } => {}
    }
}
