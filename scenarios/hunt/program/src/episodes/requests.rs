//! Faults at the Kafka requests of a service.

use super::places::{KEEPS_FAILING_MS, RESTART_MS, RETRY_MS};
use super::profile::{BUSY, Profile};
use super::{Class, Generator, Position, ServiceFault};
use crate::coverage::Kind;
use crate::faults::Fault;
use crate::queue::Queue;
use crate::singles::Single;
use crate::suited::suited;
use crate::targets::{self, Injection, described};

/// The requests that records bring about, and those that a timer sends. A client sends the others when it starts or recovers.
const OF_RECORDS: [&str; 7] =
    ["AddOffsetsToTxn", "AddPartitionsToTxn", "EndTxn", "Fetch", "OffsetCommit", "Produce", "TxnOffsetCommit"];
const OF_TIMERS: [&str; 2] = ["ConsumerGroupHeartbeat", "Heartbeat"];
/// The usual interval of those timers.
const TIMER_MS: u64 = 3_000;
/// The highest rank of a request fault that is also tried in a burst.
const LIKELY: u32 = 23;
/// The time after which a further instance has joined its group and has done some work.
const JOINED_MS: u64 = 8_000;

impl Profile<'_> {
    /// The likeliest request faults again: for a long time, beside another instance, in a burst, and at the scenario's own input.
    pub(super) fn at_requests(&self, queue: &Queue) -> Vec<ServiceFault> {
        let (classes, mut all) = (&self.baseline.classes, Vec::new());
        let is_steady = |class: &&targets::Class| {
            ["EndTxn", "Fetch", "OffsetCommit", "Produce", "TxnOffsetCommit"].contains(&&*class.selector.api)
                && !queue.skipped_clients.contains(&class.example.client)
                && classes
                    .iter()
                    .find(|first| first.selector == class.selector)
                    .is_some_and(|first| std::ptr::eq(first, *class))
        };
        for class in classes.iter().filter(is_steady).filter(|_| self.can_feed) {
            let suits = |(rank, fault): &(u32, Fault)| {
                *rank <= LIKELY
                    && !fault.is_refusal()
                    && fault.assumes().is_none_or(|what| !queue.never.contains(&what))
            };
            let (is_rare, middle) = (class.occurrences.len() <= 2, class.occurrences[class.occurrences.len() / 2]);
            for (rank, fault) in suited(&class.example, queue.scope).into_iter().filter(suits) {
                let at = |nth, rank| self.at_request(Injection { selector: class.selector.clone(), nth, fault }, rank);
                if let Fault::Error("NOT_COORDINATOR" | "NOT_LEADER_OR_FOLLOWER") = fault {
                    all.push(
                        self.lasting(Injection { selector: class.selector.clone(), nth: 1, fault }, KEEPS_FAILING_MS),
                    );
                }
                // The partitions then go to a process that has been running, with whatever it remembers.
                for app in
                    self.own_apps().filter(|app| fault == Fault::Pause && app.instances == 1 && self.is_client(app))
                {
                    let pause = ServiceFault { kind: "pause beside another instance", ..at(1, rank + 3) };
                    all.push(pause.during(&self.scaled(app, 18), JOINED_MS));
                }
                if matches!(fault, Fault::Kill { .. } | Fault::Rebalance) {
                    all.push(self.with_backlog(at(
                        if fault == (Fault::Kill { applied: true }) { 1 } else { 2 - u32::from(is_rare) },
                        8 + rank,
                    )));
                    // Only before the first commit does `auto.offset.reset` decide where a new process begins.
                    let own =
                        at(if fault == (Fault::Kill { applied: false }) { class.occurrences[0] } else { middle }, rank);
                    all.push(ServiceFault {
                        kind: "fault during the workload",
                        place: format!("{} during the workload", own.place),
                        input: Vec::new(),
                        position: Position::First,
                        class: Class::Alone,
                        ..own
                    });
                }
            }
        }
        all
    }

    /// A request that keeps failing.
    pub(super) fn lasting(&self, injection: Injection, length_ms: u64) -> ServiceFault {
        let mut once = self.at_request(injection, LIKELY / 2);
        once.steps[0].keys += &format!("\nfor = \"{length_ms}ms\"");
        once.fault += &format!(" for {:.1} s", length_ms as f64 / 1e3);
        ServiceFault {
            kind: "request that keeps failing",
            class: Class::LastingError,
            cost_ms: length_ms + RETRY_MS,
            input: self.steady(length_ms / 1_000),
            ..once
        }
    }

    /// A single fault for an episode, unless only its `nth` finds its request, or it needs a trial of its own.
    pub(super) fn of_single(&self, single: &Single) -> Option<ServiceFault> {
        let Injection { selector, nth, fault } = &single.injection;
        let classes = Vec::from_iter(self.baseline.classes.iter().filter(|class| class.selector == *selector));
        let is_steady = OF_RECORDS.iter().chain(&OF_TIMERS).any(|api| *api == selector.api);
        let planned = match (fault, &classes[..]) {
            (Fault::Refused(_) | Fault::RegistryOutage, _) => return None,
            _ if !is_steady => ServiceFault {
                class: Class::StartUp,
                position: Position::First,
                input: Vec::new(),
                ..self.at_request(single.injection.clone(), single.rank)
            },
            (_, [class]) => {
                let is_later = *nth != class.occurrences[0] && !self.is_timed(&single.injection);
                self.at_request(Injection { nth: 1 + u32::from(is_later), ..single.injection.clone() }, single.rank)
            }
            _ => return None,
        };
        Some(ServiceFault { generator: Generator::Requests, single: Some(single.clone()), ..planned })
    }

    fn is_timed(&self, Injection { selector, .. }: &Injection) -> bool {
        let is_rare = |class: &targets::Class| class.selector == *selector && class.occurrences.len() <= 2;
        OF_TIMERS.contains(&&*selector.api)
            || selector.api == "OffsetCommit" && self.baseline.classes.iter().any(is_rare)
    }

    pub(super) fn at_request(&self, injection: Injection, rank: u32) -> ServiceFault {
        let (place, fault) = described(std::slice::from_ref(&injection)).remove(0);
        let (own, subject, is_timed) = (injection.fault, injection.selector.subject(), self.is_timed(&injection));
        let mut request = injection.request();
        // Its session is expired for it, and no other member has to learn of that.
        if own == Fault::Pause && self.own_apps().map(|app| app.instances).sum::<u32>() == 1 {
            request.insert("down", "500ms".into());
        }
        let (class, recovery_ms) = match own {
            // Two faults of the brokers at once could be more than the cluster survives.
            Fault::Below(..) | Fault::Failover { .. } => (Class::Alone, RETRY_MS),
            Fault::Kill { .. } | Fault::Restart => (Class::Stop, RESTART_MS.1),
            Fault::Pause | Fault::Rebalance => (Class::Pause, RESTART_MS.1),
            Fault::SlowResponse(_) => (Class::Delay, 200),
            _ => (Class::Error, RETRY_MS),
        };
        // In real time the brokers have short timeouts, and no time is left between faults.
        let length_ms = (own.seconds() * 1e3) as u64;
        let cost_ms = match own {
            _ if self.is_simulated => length_ms + recovery_ms,
            Fault::Failover { .. } => length_ms / 5,
            _ => length_ms + recovery_ms / 3,
        };
        let mut planned = ServiceFault {
            place,
            fault,
            class,
            holds_up: subject.clone(),
            subject,
            cost_ms: cost_ms + u64::from(is_timed) * TIMER_MS,
            suspects: vec![(own.family(), None)],
            request: Some(injection),
            delay_ms: if let Fault::SlowResponse(ms) = own { ms.into() } else { 0 },
            ..self.blank(Generator::Places, Kind::of(own).name(), rank, 0)
        };
        if is_timed {
            planned.input = self.input(0, BUSY / 2, 1, 200);
        }
        let Fault::Below(what, _) = own else { return planned.step(0, format!("request = {request}")) };
        what.tables("clients", 0).into_iter().fold(planned, |planned, mut table| {
            table.remove("at");
            planned.step(self.lead_ms(), table.to_string())
        })
    }
}
