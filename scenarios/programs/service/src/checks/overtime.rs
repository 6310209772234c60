//! Waits for missing output beyond `within`, to tell late records from lost ones. Only simulated time makes that cheap.

use std::time::Duration;

use tribunal_contract::SortedMap;
use tribunal_hosts::{Programs, clock};
use tribunal_language::Action;
use tribunal_model::delivery::Compared;
use tribunal_process::Slowed;

use super::outputs::Outputs;
use super::verify::Settled;
use super::{LIMIT, QUIET_UNSURE, Service, has_committed_all, topics_of};

/// The further time without progress. It outlasts the longest default timers of clients, which are 5 min: `metadata.max.age.ms`,
/// `max.poll.interval.ms` and librdkafka's `message.timeout.ms`.
pub(super) const OVERTIME: Duration = Duration::from_secs(330);
/// The most time that progress extends it to.
const LONGEST: Duration = Duration::from_secs(1_800);
/// The first pause between two looks. Later ones grow, because each look may start a query.
const FIRST_PAUSE: Duration = Duration::from_secs(2);

/// What the further wait has shown.
#[derive(Default)]
pub(super) struct Overtime {
    /// For each delivery, the inputs that were missing at the end of `within`, and have arrived since.
    pub(super) late: Vec<usize>,
    /// A value of `within` that would have waited for them.
    pub(super) needed: Duration,
    /// The time for which nothing has arrived at the end. `None` if the run has not waited beyond `within`.
    pub(super) silence: Option<Duration>,
}

impl Service {
    /// Whether a further wait is cheap, and a process is left that could use it.
    pub(super) async fn can_wait(&self) -> bool {
        clock::is_simulated()
            && !self
                .cluster
                .with(|context, _| context.apps.borrow().are_over() || context.episodes.borrow().is_stuck)
                .await
    }

    /// Keeps the service running until `wait` completes. A crash loop meanwhile adds nothing to the failed check.
    pub(super) async fn supervised<T>(&self, wait: impl Future<Output = T>) -> T {
        let mut wait = std::pin::pin!(wait);
        tokio::select! {
            biased;
            result = &mut wait => result,
            _ = self.restart_processes() => wait.await,
        }
    }

    /// Gives the service more time, in which nothing is looked at.
    pub(super) async fn wait_longer(&self, time: Duration, slowed: Slowed) {
        Programs::slow_down(slowed);
        self.supervised(clock::sleep(time)).await;
        Programs::slow_down(Slowed::Nothing);
    }

    /// Waits for the records that a delivery lacks, and brings `settled` up to date.
    pub(super) async fn await_missing(&self, settled: &mut Settled) -> Overtime {
        let (overdue, mut overtime) = (settled.overdue.clone(), Overtime::default());
        if settled.is_cut_short || overdue.iter().all(|count| *count == 0) || !self.can_wait().await {
            return overtime;
        }
        // A further fault could bring the records back, and hide the harm of the earlier ones.
        let disarm = self.cluster.with(|context, run| {
            for index in 0..run.plan().faults.len() {
                let is_request = matches!(run.plan().faults[index].action, Action::Request(_));
                if is_request && !context.cluster.requests().borrow().has_begun(index) {
                    run.heal(Some(index));
                }
            }
        });
        disarm.await;
        let mut outputs = Outputs::new(&self.deliveries, &self.environment);
        let (began, mut missing) = (clock::now(), overdue.iter().sum::<usize>());
        // The time of the last arrival, and the longest silence that may have come before it.
        let recovery = self.cluster.with(|context, _| context.recovery()).await;
        let (mut progressed, mut before) = (began, self.within.unwrap_or_default() + recovery);
        // An episode has waited already, and no group is left that would read the records again.
        let is_committed =
            !settled.groups.is_empty() && settled.groups.iter().all(|group| has_committed_all(group, &settled.reader));
        let limit = if (is_committed || self.terms.is_brief) && !recovery.is_zero() { FIRST_PAUSE } else { OVERTIME };
        Programs::slow_down(Slowed::Everything);
        while missing > 0 && clock::since(progressed) < limit && clock::since(began) < LONGEST {
            let silence = clock::since(progressed);
            let pause = (silence / 2).min(limit - silence).max(FIRST_PAUSE);
            clock::sleep(pause).await;
            if settled.reader.records > LIMIT.0 || settled.reader.bytes > LIMIT.1 {
                break;
            }
            self.read_again(settled).await;
            // A query may fail while the service works.
            if outputs.query().await.is_err() {
                continue;
            }
            let left = lacking(&outputs.compare(&settled.reader, &settled.given));
            if left.iter().sum::<usize>() < missing {
                overtime.late = overdue.iter().zip(&left).map(|(all, left)| all.saturating_sub(*left)).collect();
                let needed = Duration::from_secs((before + clock::since(progressed)).as_secs() + 1);
                overtime.needed = overtime.needed.max(needed);
                (missing, progressed, before) = (left.iter().sum(), clock::now(), pause);
                Programs::slow_down(Slowed::Everything);
            }
        }
        Programs::slow_down(Slowed::Nothing);
        let silence = clock::since(progressed) + if progressed == began { before } else { Duration::ZERO };
        Overtime { silence: Some(Duration::from_secs(silence.as_secs())), ..overtime }
    }

    pub(super) async fn read_again(&self, settled: &mut Settled) {
        let look = self.cluster.with(|context, _| {
            let brokers = context.cluster.brokers().into_iter().map(|(id, address, _)| (id, address));
            (context.cluster.views(QUIET_UNSURE), SortedMap::from_iter(brokers))
        });
        let (views, brokers) = look.await;
        let views = views.await;
        settled.groups = views.iter().flat_map(|view| view.groups.clone()).collect();
        let topics = self.declared_topics().chain(settled.groups.iter().flat_map(topics_of)).collect();
        settled.is_read = settled.reader.read(&self.cluster, &topics, &views, &brokers).await;
    }
}

/// For each delivery, the number of inputs that must arrive and have not.
pub(super) fn lacking(compared: &[Compared]) -> Vec<usize> {
    compared.iter().map(|one| if one.lacks_output() { one.missing } else { 0 }).collect()
}
