//! Faults at the Kafka requests of a program.

use tribunal_contract::Span;
use tribunal_language::{Action, Fault as PlanFault};
use tribunal_protocol::ErrorCode;
use tribunal_sim::stable_hash;

use super::places::{KEEPS_FAILING_MS, RESTART_MS, RETRY_MS};
use super::profile::{BUSY, Profile};
use crate::fault::{Class, Fault, Generator, Position, Step};
use crate::requests::{Effect, Injection, RequestClass, SIDE_TOPIC, described, suited};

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
/// What each further occurrence adds to a rank: first, middle, last.
pub(crate) const PER_OCCURRENCE: u32 = 20;

impl Profile<'_> {
    pub(crate) fn skips_client(&self, class: &RequestClass) -> bool {
        class.is_spared || self.options.skipped_clients.contains(&class.example.client)
    }

    /// Each fault that suits a class, at its first, a middle and its last request. With `is_divided`, only those of this hunt's part.
    pub(crate) fn at_class(&self, class: &RequestClass, is_divided: bool) -> Vec<Fault> {
        let (RequestClass { selector, example, occurrences, .. }, (part, parts)) = (class, self.options.part);
        let mut chosen = [0, occurrences.len() / 2, occurrences.len() - 1].map(|place| occurrences[place]).to_vec();
        chosen.dedup();
        let (checked, mut all) = (self.options.checked_topics(), Vec::new());
        let is_aside = !checked.is_empty() && selector.topic.as_ref().is_some_and(|topic| !checked.contains(topic));
        for (rank, effect) in suited(example, self.scope()).into_iter().filter(|_| !self.skips_client(class)) {
            // An error takes little time, so a delivery's input gets one even if restarts use up a short budget.
            let is_at_input = !checked.is_empty() && selector.api == "Fetch" && matches!(effect, Effect::Error(_));
            let rank = if is_at_input { rank / 4 } else { rank } + u32::from(is_aside) * SIDE_TOPIC;
            let rounds = match effect {
                // Only the first request of a class has its time in `example`.
                Effect::Below(..) => 1,
                // A later one may leave the group. If that fails, the group waits a session, whatever the program does.
                Effect::Error(_) if selector.api == "ConsumerGroupHeartbeat" => 1,

                Effect::Refused(_) if self.baseline.records.is_some() => chosen.len(),
                // Each needs a trial of its own.
                Effect::Outlasting(_) | Effect::Refused(_) => 1,
                _ => chosen.len(),
            };
            // Parts may count different numbers of requests, so `nth` must not decide whose fault it is.
            let is_own =
                |(round, _): &(u32, &u32)| !is_divided || stable_hash(&(selector, effect, round)) % parts + 1 == part;
            all.extend((0..).zip(&chosen[..rounds]).filter(is_own).map(|(round, &nth)| {
                self.fixed(Injection { selector: selector.clone(), nth, effect }, rank + round * PER_OCCURRENCE)
            }));
        }
        all.retain(|one| self.allows(one));
        all
    }

    /// A fault at a request of the scenario's own input, or of a command.
    pub(crate) fn fixed(&self, injection: Injection, rank: u32) -> Fault {
        Fault {
            generator: Generator::Requests,
            position: Position::Fixed,
            steps: steps(&injection, None),
            input: Vec::new(),
            cost_ms: (injection.effect.seconds() * 1e3) as u64,
            ..self.at_request(injection, rank)
        }
    }

    /// The likeliest request faults again: for a long time, beside another instance, in a burst, and at the scenario's own input.
    pub(crate) fn at_requests(&self) -> Vec<Fault> {
        let (classes, mut all) = (&self.baseline.classes, Vec::new());
        let is_steady = |class: &&RequestClass| {
            ["EndTxn", "Fetch", "OffsetCommit", "Produce", "TxnOffsetCommit"].contains(&&*class.selector.api)
                && !self.skips_client(class)
                && classes
                    .iter()
                    .find(|first| first.selector == class.selector)
                    .is_some_and(|first| std::ptr::eq(first, *class))
        };
        for class in classes.iter().filter(is_steady).filter(|_| self.can_feed) {
            let suits = |(rank, effect): &(u32, Effect)| *rank <= LIKELY && !effect.is_refusal();
            let (is_rare, middle) = (class.occurrences.len() <= 2, class.occurrences[class.occurrences.len() / 2]);
            for (rank, effect) in suited(&class.example, self.scope()).into_iter().filter(suits) {
                let at = |nth, rank| self.at_request(Injection { selector: class.selector.clone(), nth, effect }, rank);
                if let Effect::Error(ErrorCode::NotCoordinator | ErrorCode::NotLeaderOrFollower) = effect {
                    all.push(
                        self.lasting(Injection { selector: class.selector.clone(), nth: 1, effect }, KEEPS_FAILING_MS),
                    );
                }
                // The partitions then go to a process that has been running, with whatever it remembers.
                for app in
                    self.own_apps().filter(|app| effect == Effect::Pause && app.instances == 1 && self.is_client(app))
                {
                    let pause = Fault { kind: "pause beside another instance", ..at(1, rank + 3) };
                    all.push(pause.during(&self.scaled(app, 18), JOINED_MS));
                }
                if matches!(effect, Effect::Kill { .. } | Effect::Rebalance) {
                    all.push(self.with_backlog(at(
                        if effect == (Effect::Kill { applied: true }) { 1 } else { 2 - u32::from(is_rare) },
                        8 + rank,
                    )));
                    // Only before the first commit does `auto.offset.reset` decide where a new process begins.
                    let own = at(
                        if effect == (Effect::Kill { applied: false }) { class.occurrences[0] } else { middle },
                        rank,
                    );
                    all.push(Fault {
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
    pub(crate) fn lasting(&self, injection: Injection, length_ms: u64) -> Fault {
        let mut once = self.at_request(injection, LIKELY / 2);
        if let Some(step) = once.steps.first_mut()
            && let Action::Request(request) = &mut step.untimed.action
        {
            request.times = 0;
            step.untimed.lasts = Some(Span::from_millis(length_ms));
        }
        once.what += &format!(" for {:.1} s", length_ms as f64 / 1e3);
        Fault {
            kind: "request that keeps failing",
            class: Class::LastingError,
            cost_ms: length_ms + RETRY_MS,
            input: self.steady(length_ms / 1_000),
            ..once
        }
    }

    /// The same fault for an episode, unless only its `nth` finds its request, or it needs a trial of its own.
    pub(crate) fn for_episode(&self, fixed: &Fault) -> Option<Fault> {
        let injection @ Injection { selector, nth, effect } = fixed.request.as_ref()?;
        let classes = Vec::from_iter(self.baseline.classes.iter().filter(|class| class.selector == *selector));
        let is_steady = OF_RECORDS.iter().chain(&OF_TIMERS).any(|api| *api == selector.api);
        let planned = match (effect, &classes[..]) {
            (Effect::Refused(_) | Effect::RegistryOutage, _) => return None,
            _ if !is_steady => Fault {
                class: Class::StartUp,
                position: Position::First,
                input: Vec::new(),
                ..self.at_request(injection.clone(), fixed.rank)
            },
            (_, [class]) => {
                let is_later = *nth != class.occurrences[0] && !self.is_timed(injection);
                self.at_request(Injection { nth: 1 + u32::from(is_later), ..injection.clone() }, fixed.rank)
            }
            _ => return None,
        };
        Some(Fault { id: fixed.id, generator: Generator::Requests, fixed: Some(Box::new(fixed.clone())), ..planned })
    }

    fn is_timed(&self, Injection { selector, .. }: &Injection) -> bool {
        let is_rare = |class: &RequestClass| class.selector == *selector && class.occurrences.len() <= 2;
        OF_TIMERS.contains(&&*selector.api)
            || selector.api == "OffsetCommit" && self.baseline.classes.iter().any(is_rare)
    }

    pub(crate) fn at_request(&self, injection: Injection, rank: u32) -> Fault {
        let (place, what) = described(std::slice::from_ref(&injection)).remove(0);
        let (own, subject, is_timed) = (injection.effect, injection.selector.subject(), self.is_timed(&injection));
        let mut steps = steps(&injection, Some(self.lead_ms()));
        // Its session is expired for it, and no other member has to learn of that.
        if let (Effect::Pause, [step]) = (own, &mut steps[..])
            && let Action::Request(request) = &mut step.untimed.action
            && self.own_apps().map(|app| app.instances).sum::<u32>() == 1
        {
            request.down = Some(Span::from_millis(500));
        }
        let (class, recovery_ms) = match own {
            // Two faults of the brokers at once could be more than the cluster survives.
            Effect::Below(..) | Effect::Failover { .. } => (Class::Alone, RETRY_MS),
            Effect::Kill { .. } | Effect::Restart => (Class::Stop, RESTART_MS.1),
            Effect::Pause | Effect::Rebalance => (Class::Pause, RESTART_MS.1),
            Effect::SlowResponse(_) => (Class::Delay, 200),
            _ => (Class::Error, RETRY_MS),
        };
        // In real time the brokers have short timeouts, and no time is left between faults.
        let length_ms = (own.seconds() * 1e3) as u64;
        let cost_ms = match own {
            _ if self.options.is_simulated() => length_ms + recovery_ms,
            Effect::Failover { .. } => length_ms / 5,
            _ => length_ms + recovery_ms / 3,
        };
        let mut planned = Fault {
            place,
            what,
            steps,
            class,
            holds_up: subject.clone(),
            subject,
            cost_ms: cost_ms + u64::from(is_timed) * TIMER_MS,
            suspects: vec![(own.family(), None)],
            request: Some(injection),
            delay_ms: if let Effect::SlowResponse(ms) = own { ms.into() } else { 0 },
            ..self.blank(Generator::Places, own.kind(), rank, 0)
        };
        if is_timed {
            planned.input = self.input(0, BUSY / 2, 1, 200);
        }
        planned
    }
}

/// A fault below requests has a time: `lead_ms` in an episode, and otherwise that of its request.
fn steps(injection: &Injection, lead_ms: Option<u64>) -> Vec<Step> {
    if let Effect::Below(what, at_ms) = injection.effect {
        let after_ms = lead_ms.unwrap_or(at_ms);
        return what.actions().into_iter().map(|untimed| Step { after_ms, untimed }).collect();
    }
    let Some(request) = injection.request_fault() else { return Vec::new() };
    let untimed = PlanFault { lasts: injection.effect.length(), ..PlanFault::new(request) };
    vec![Step { after_ms: 0, untimed }]
}
