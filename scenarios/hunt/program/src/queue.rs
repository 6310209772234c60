//! The order of a hunt: single faults, then faults during a recovery, then pairs, then seeded random schedules.

use std::ops::Range;
use std::time::Duration;

use tribunal_contract::{SortedSet, StableSort};
use tribunal_language::internal::Circumstance;
use tribunal_sim::stable_hash;

use crate::draws::Draws;
use crate::faults::{Fault, Scope};
use crate::schedule::{RESEMBLES, SIDE_TOPIC, Schedule, is_fair};
use crate::singles::{Single, Singles};
use crate::suited::suited;
use crate::targets::{Class, Injection, Selector};

/// What each further occurrence adds to a fault's rank: first, middle, last.
const PER_OCCURRENCE: u32 = 20;
/// The number of draws for a dense trial.
const DENSE: u32 = 48;
/// The number of survived faults whose pairs are enumerated.
const PAIRED: usize = 12;
/// The number of seeds in a row without a new schedule that ends the hunt.
const BARREN_SEEDS: usize = 1_000;

#[derive(Debug, Default)]
pub(crate) struct Queue {
    pub(crate) scope: Scope,
    /// What the scenario rules out for the senders of requests.
    pub(crate) never: Vec<Circumstance>,
    /// This hunt's part from 1, and the number of parts.
    pub(crate) part: (u64, u64),
    pub(crate) seeds: Range<u64>,
    pub(crate) max_delay: Duration,
    pub(crate) skipped_clients: Vec<String>,
    /// The topics of the deliveries. Empty without any.
    pub(crate) checked_topics: SortedSet<String>,
    pub(crate) singles: Singles,
    /// The combinations that wait, with their ranks.
    pub(crate) waiting: Vec<(u32, Schedule)>,
    /// The single faults that need a longer delay than is allowed.
    pub(crate) too_slow: Vec<Injection>,
    /// Each class so far, and whether it aborts transactions.
    pub(crate) classes: SortedSet<(Selector, bool)>,
    pub(crate) known: SortedSet<Schedule>,
    /// The single faults that the program has survived.
    pub(crate) survived: Vec<Injection>,
    /// The number of dense trials that had more faults than the retries and deadlines of the program allow. Each halves the later ones.
    pub(crate) overloads: u32,
}

impl Queue {
    /// Enumerates the faults of the classes that are new in a run with the faults `after`.
    pub(crate) fn learn(&mut self, classes: &[Class], after: &[Injection]) {
        let key = |class: &Class| (class.selector.clone(), class.example.aborts);
        let is_skipped = |class: &Class| self.skipped_clients.contains(&class.example.client);
        let new: Vec<&Class> =
            classes.iter().filter(|class| !self.classes.contains(&key(class)) && !is_skipped(class)).collect();
        for class in new {
            self.classes.insert(key(class));
            let Class { selector, example, occurrences } = class;
            let mut chosen = [0, occurrences.len() / 2, occurrences.len() - 1].map(|place| occurrences[place]).to_vec();
            chosen.dedup();
            let checked = &self.checked_topics;
            let is_aside = !checked.is_empty() && selector.topic.as_ref().is_some_and(|topic| !checked.contains(topic));
            for (rank, fault) in suited(example, self.scope) {
                if fault.assumes().is_some_and(|what| self.never.contains(&what)) {
                    continue;
                }
                // An error takes little time, so a delivery's input gets one even if restarts use up a short budget.
                let is_at_input =
                    !self.checked_topics.is_empty() && selector.api == "Fetch" && matches!(fault, Fault::Error(_));
                let rank = if is_at_input { rank / 4 } else { rank } + u32::from(is_aside) * SIDE_TOPIC;
                let rounds = match fault {
                    // Only the first request of a class has its time in `example`, and only in a run without faults.
                    Fault::Below(..) => usize::from(after.is_empty()),
                    // A later one may leave the group. If that fails, the group waits a session, whatever the program does.
                    Fault::Error(_) if selector.api == "ConsumerGroupHeartbeat" => 1,
                    // Each needs a trial of its own.
                    Fault::Refused(_) => 1,
                    _ => chosen.len(),
                };
                for (round, &nth) in (0..).zip(&chosen[..rounds]) {
                    // Parts may count different numbers of requests, so `nth` must not decide whose fault it is.
                    if after.is_empty() && stable_hash(&(selector, fault, round)) % self.part.1 + 1 != self.part.0 {
                        continue;
                    }
                    let injection = Injection { selector: selector.clone(), nth, fault };
                    let rank = rank + round * PER_OCCURRENCE;
                    let is_too_slow =
                        matches!(fault, Fault::SlowResponse(ms) if u128::from(ms) > self.max_delay.as_millis());
                    match (after, is_too_slow) {
                        ([], true) => self.too_slow.push(injection),
                        ([], false) => {
                            let single = Single {
                                injection,
                                rank,
                                has_missed: false,
                                is_postponed: false,
                                needs_own_trial: false,
                            };
                            self.singles.waiting.push(single);
                        }
                        (_, true) => {}
                        (_, false) => self.push(rank, [after, &[injection]].concat()),
                    }
                }
            }
        }
    }

    fn push(&mut self, rank: u32, schedule: Schedule) {
        if schedule.len() > 1 && is_fair(&schedule) && self.known.insert(schedule.clone()) {
            self.waiting.push((rank, schedule));
        }
    }

    /// Tries the faults like this one last.
    pub(crate) fn postpone(&mut self, like: &Injection) {
        let resembles = |one: &Injection| one.selector == like.selector && one.fault.family() == like.fault.family();
        self.singles.postponed.insert((like.selector.clone(), like.fault.family()));
        self.waiting
            .iter_mut()
            .filter(|(_, schedule)| schedule.iter().any(resembles))
            .for_each(|(rank, _)| *rank += RESEMBLES);
    }

    /// The next combination.
    pub(crate) fn next(&mut self) -> Option<Schedule> {
        if self.waiting.is_empty() {
            self.pair();
        }
        for _ in 0..BARREN_SEEDS {
            if let Some(first) = (0..self.waiting.len()).min_by_key(|place| self.waiting[*place].0) {
                return Some(self.waiting.remove(first).1);
            }
            self.draw()?;
        }
        None
    }

    /// Many short faults of a few kinds, at any requests of the classes. `None` if there are no two.
    pub(crate) fn dense(&self, classes: &[Class], seed: u64) -> Option<Schedule> {
        let (mut draws, mut schedule) = (Draws::new((seed, self.part)), Schedule::new());
        let family = *draws.pick(&[None, Some("failed request"), Some("unknown outcome")])?;
        for _ in 0..DENSE.checked_shr(self.overloads).unwrap_or(0) {
            let class = draws.pick(classes)?;
            let mut faults = suited(&class.example, Scope { is_simulated: true, ..Scope::default() });
            faults.retain(|(_, fault)| {
                !fault.is_long()
                    && family.is_none_or(|family| family == fault.family())
                    && !self.singles.postponed.contains(&(class.selector.clone(), fault.family()))
            });
            let (Some(&(_, fault)), Some(&nth)) = (draws.pick(&faults), draws.pick(&class.occurrences)) else {
                continue;
            };
            let new = Injection { selector: class.selector.clone(), nth, fault };
            let fits = |old: &Injection| {
                (&old.selector.api, old.nth) != (&new.selector.api, nth) && is_fair(&[old.clone(), new.clone()])
            };
            if schedule.iter().all(fits) && !self.skipped_clients.contains(&class.example.client) {
                schedule.push(new);
            }
        }
        schedule.stable_sort_by_key(|one| one.nth);
        (schedule.len() > 1).then_some(schedule)
    }

    /// Two faults at one request hit it and its retry.
    fn pair(&mut self) {
        let likeliest: Vec<Injection> = self.survived.iter().take(PAIRED).cloned().collect();
        for (a, first) in likeliest.iter().enumerate() {
            for (b, second) in likeliest.iter().enumerate().skip(a) {
                self.push(2 * RESEMBLES + (a + b) as u32, vec![first.clone(), second.clone()]);
            }
        }
    }

    /// Three or four survived faults, each at any occurrence up to its own.
    fn draw(&mut self) -> Option<()> {
        self.survived.first()?;
        let (seed, mut schedule) = (self.seeds.next()?, Schedule::new());
        let random = |draw: u64, what: &str, below: usize| (stable_hash(&(seed, draw, what)) % below as u64) as usize;
        for draw in 0..16 {
            let chosen = &self.survived[random(draw, "fault", self.survived.len())];
            let nth = if chosen.selector.api == "JoinGroup" {
                chosen.nth
            } else {
                1 + random(draw, "nth", chosen.nth as usize) as u32
            };
            schedule.push(Injection { nth, ..chosen.clone() });
            if !is_fair(&schedule) || schedule.len() > 3 + random(0, "length", 2) {
                schedule.pop();
            }
        }
        self.push(0, schedule);
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::targets::StableNames;
    use super::*;
    use tribunal_service::run::observed::{Observed, Request};

    fn run(topics: &[&str]) -> Observed {
        let produce = |topic: &&str| Request {
            api: "Produce".into(),
            topics: vec![topic.to_string()],
            acks: Some(-1),
            timeout_ms: Some(30_000),
            ..Request::default()
        };
        let mut names: Vec<String> = topics.iter().map(ToString::to_string).collect();
        names.dedup();
        Observed {
            requests: topics.iter().map(produce).collect(),
            names: [vec![], names, vec![]],
            ..Observed::default()
        }
    }

    fn queue(part: (u64, u64)) -> Queue {
        let mut queue = Queue { part, seeds: 0..20, max_delay: Duration::from_secs(6), ..Queue::default() };
        queue.learn(&StableNames::of(&[], &[]).classes(&run(&["orders"; 9])), &[]);
        queue
    }

    fn singles(queue: &Queue) -> SortedSet<Injection> {
        queue.singles.waiting.iter().map(|one| one.injection.clone()).collect()
    }

    #[test]
    fn batches_hold_each_fault_once_and_pairs_follow() {
        let mut queue = queue((1, 1));
        let (all, mut trials) = (singles(&queue), 0);
        while let Some(batch) = queue.singles.next() {
            let schedule = Vec::from_iter(batch.into_iter().map(|one| one.injection));
            assert!(is_fair(&schedule) && schedule.windows(2).all(|pair| pair[0].nth != pair[1].nth));
            queue.survived.extend(schedule);
            trials += 1;
        }
        assert!(trials < all.len() && queue.survived.len() == all.len());
        assert_eq!(all.iter().map(|one| one.nth).collect::<SortedSet<_>>(), [1, 5, 9].into());
        assert_eq!((queue.too_slow.len(), queue.too_slow[0].fault), (3, Fault::SlowResponse(30_500)));
        let first = queue.survived[0].clone();
        assert_eq!((first.fault, queue.next()), (Fault::LostResponse, Some(vec![first.clone(), first])));
        while queue.next().is_some() {}
        assert!(queue.seeds.is_empty());
    }

    #[test]
    fn checked_topics_and_a_kill_of_each_group_come_first() {
        let mut observed = run(&["status", "status", "out"]);
        let commit =
            |group: &str| Request { api: "OffsetCommit".into(), groups: vec![group.into()], ..Request::default() };
        observed.requests.extend(["first", "second"].map(commit));
        let (scope, checked_topics) = (Scope { apps: true, ..Scope::default() }, ["out".to_owned()].into());
        let mut queue = Queue { part: (1, 1), scope, checked_topics, ..Queue::default() };
        queue.learn(&StableNames::of(&[], &[]).classes(&observed), &[]);
        let order = Vec::from_iter(std::iter::from_fn(|| queue.singles.next()).map(|batch| batch[0].injection.clone()));
        let topics = Vec::from_iter(order.iter().filter_map(|one| one.selector.topic.as_deref()));
        assert!(topics.contains(&"status") && topics.is_sorted(), "{topics:?}");
        let kills = order[..6].iter().filter(|one| one.fault == Fault::Kill { applied: false });
        assert_eq!(Vec::from_iter(kills.filter_map(|one| one.selector.group.as_deref())), ["first", "second"]);
    }

    #[test]
    fn a_client_is_named_only_where_needed() {
        let named = |runs: [[&str; 2]; 2], skipped: &[String]| {
            let runs = runs.map(|clients| {
                let mut run = run(&["orders"; 2]);
                run.requests.iter_mut().zip(clients).for_each(|(request, client)| request.client = client.into());
                run.names[0] = clients.map(String::from).to_vec();
                run
            });
            let classes = StableNames::of(&runs, skipped).classes(&runs[0]);
            Vec::from_iter(classes.into_iter().map(|class| class.selector.client.unwrap_or_default()))
        };
        assert_eq!(named([["a", "a"], ["a", "a"]], &[]), [""]);
        assert_eq!(named([["a", "b"], ["b", "a"]], &[]), ["a", "b"]);
        assert_eq!(named([["a1", "b1"], ["b2", "a2"]], &[]), [""]);
        assert_eq!(named([["a", "b1"], ["a", "b2"]], &["a".into()]), ["a", "#2"]);
    }

    #[test]
    fn a_lost_producer_id_joins_no_other_disconnect() {
        let at = |api: &str, fault| Injection {
            selector: Selector { api: api.into(), ..Selector::default() },
            nth: 1,
            fault,
        };
        let [init, fetch, produce] = ["InitProducerId", "Fetch", "Produce"].map(|api| at(api, Fault::LostResponse));
        assert!(!is_fair(&[fetch.clone(), init.clone()]));
        assert!(is_fair(&[fetch, produce]) && is_fair(&[init, at("OffsetCommit", Fault::Rebalance)]));
    }

    #[test]
    fn parts_divide_the_single_faults() {
        let [whole, one, two] = [(1, 1), (1, 2), (2, 2)].map(|part| singles(&queue(part)));
        assert!(one.is_disjoint(&two) && !one.is_empty() && !two.is_empty());
        assert_eq!(SortedSet::from_iter(one.iter().chain(&two).cloned()), whole);
    }

    #[test]
    fn requests_of_a_recovery_become_targets() {
        let mut queue = queue((1, 1));
        let first = [queue.singles.waiting[0].injection.clone()];
        queue.learn(&StableNames::of(&[], &[]).classes(&run(&["orders", "dead"])), &first);
        let pair = queue.next().unwrap();
        assert_eq!((&pair[0], pair[1].selector.topic.as_deref(), pair[1].nth), (&first[0], Some("dead"), 1));
    }

    #[test]
    fn generated_names_are_addressed_by_their_order() {
        let runs = [run(&["orders", "test-17"]), run(&["orders", "test-93"])];
        let topics: Vec<_> =
            StableNames::of(&runs, &[]).classes(&runs[0]).into_iter().flat_map(|class| class.selector.topic).collect();
        assert_eq!(topics, ["orders", "#2"]);
    }
}
