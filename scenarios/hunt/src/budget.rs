//! Divides a hunt's time among its generators. Time is counted in events, which are the same on every machine.

use tribunal_world::run::HuntScope;

use crate::space::focus::Focus;
use crate::space::themes::Theme;

/// Where the scenario of a run comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Generator {
    /// An earlier run up to a rare activity, and another continuation.
    Branch,
    Catalog,
    Focus(Focus),
    Handovers,
    Lasting,
    /// A variation of an earlier run.
    Neighbour,
    /// The cluster and the workloads of a focus, with the faults of a theme.
    Theme(Theme, Focus),
    /// The whole space, in which features meet and traffic may be heavy.
    Whole,
}

/// Each generator with its usual share of the time, and the thousands of events that a run is taken to cost at first.
const SHARES: [(Generator, u64, u64); 19] = [
    (Generator::Branch, 16, 4),
    (Generator::Catalog, 20, 10),
    (Generator::Focus(Focus::Apis), 10, 6),
    (Generator::Focus(Focus::Clients), 7, 3),
    (Generator::Focus(Focus::Compaction), 5, 4),
    (Generator::Focus(Focus::Groups), 9, 4),
    (Generator::Focus(Focus::Listener), 4, 4),
    (Generator::Focus(Focus::Operations), 5, 3),
    (Generator::Focus(Focus::Outbox), 2, 3),
    (Generator::Focus(Focus::Pipeline), 4, 4),
    (Generator::Focus(Focus::Quorum), 5, 3),
    (Generator::Focus(Focus::Registry), 3, 4),
    (Generator::Focus(Focus::Replication), 6, 4),
    (Generator::Focus(Focus::Storage), 5, 4),
    (Generator::Focus(Focus::Transactions), 7, 4),
    (Generator::Handovers, 4, 3),
    (Generator::Lasting, 4, 7),
    (Generator::Neighbour, 6, 4),
    (Generator::Whole, 8, 18),
];

/// The shares of the runs where they start programs: in a hunt of a client library, and in one of brokers.
const SHARES_OF_PROGRAMS: [(Generator, u64, u64); 30] = [
    (Generator::Branch, 10, 10),
    (Generator::Focus(Focus::Clients), 8, 3),
    (Generator::Focus(Focus::Compaction), 3, 6),
    (Generator::Focus(Focus::Groups), 9, 7),
    (Generator::Focus(Focus::Operations), 2, 9),
    (Generator::Focus(Focus::Pipeline), 5, 5),
    (Generator::Focus(Focus::Quorum), 0, 7),
    (Generator::Focus(Focus::Replication), 0, 9),
    (Generator::Focus(Focus::Storage), 0, 9),
    (Generator::Focus(Focus::Transactions), 6, 7),
    (Generator::Handovers, 2, 3),
    (Generator::Lasting, 0, 5),
    (Generator::Neighbour, 4, 4),
    (Generator::Theme(Theme::CleanRebalances, Focus::Groups), 12, 1),
    (Generator::Theme(Theme::CleanRebalances, Focus::Pipeline), 2, 0),
    (Generator::Theme(Theme::LongStop, Focus::Clients), 2, 1),
    (Generator::Theme(Theme::LongStop, Focus::Groups), 4, 1),
    (Generator::Theme(Theme::LongStop, Focus::Pipeline), 4, 0),
    (Generator::Theme(Theme::LongStop, Focus::Transactions), 6, 1),
    (Generator::Theme(Theme::OfflinePartition, Focus::Clients), 2, 0),
    (Generator::Theme(Theme::OfflinePartition, Focus::Groups), 6, 0),
    (Generator::Theme(Theme::OneBroker, Focus::Clients), 2, 1),
    (Generator::Theme(Theme::OneBroker, Focus::Groups), 3, 1),
    (Generator::Theme(Theme::OneBroker, Focus::Pipeline), 2, 1),
    (Generator::Theme(Theme::OneBroker, Focus::Transactions), 2, 1),
    (Generator::Theme(Theme::Requests, Focus::Clients), 10, 1),
    (Generator::Theme(Theme::Requests, Focus::Groups), 6, 1),
    (Generator::Theme(Theme::Requests, Focus::Pipeline), 5, 3),
    (Generator::Theme(Theme::Requests, Focus::Transactions), 7, 5),
    (Generator::Whole, 0, 3),
];

/// What drawing, starting and judging a run cost, in events.
const OVERHEAD: u64 = 1_000;
/// A run has this part in the moving averages.
const WINDOW: u64 = 16;
/// More new marks than this in one run count no more. Early runs have hundreds, whatever their generator.
const MOST_NEW: u64 = 8;
const SCALE: u64 = 1 << 10;

#[derive(Clone, Copy, Debug)]
struct Account {
    generator: Generator,
    share: u64,
    /// Moving averages for a run: its events, and its new marks times [`SCALE`].
    events: u64,
    new_marks: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Budget(Vec<Account>);

impl Default for Budget {
    fn default() -> Budget {
        Budget(
            SHARES
                .map(|(generator, share, thousands)| Account {
                    generator,
                    share,
                    events: thousands * 1_000,
                    new_marks: MOST_NEW * SCALE,
                })
                .into(),
        )
    }
}

impl Budget {
    /// The start of programs costs more than events, so all runs count alike.
    pub(super) fn of_programs(scope: &HuntScope) -> Budget {
        let all = SHARES_OF_PROGRAMS.into_iter().map(|(generator, of_library, of_brokers)| {
            let share = if scope.library.is_some() { of_library } else { of_brokers };
            Account { generator, share, events: OVERHEAD, new_marks: MOST_NEW * SCALE }
        });
        Budget(all.filter(|one| one.share > 0).collect())
    }

    /// The generator of a seed. Its share of the time is halved or doubled at most, by the new marks that it finds per event.
    pub(super) fn choose(&self, seed: u64, has_parents: bool) -> Generator {
        let gain = |one: &Account| 1 + one.new_marks * SCALE * SCALE / one.events;
        let usual = self.0.iter().map(gain).sum::<u64>() / self.0.len() as u64;
        let weights = Vec::from_iter(self.0.iter().map(|one| match one.generator {
            Generator::Branch | Generator::Neighbour if !has_parents => 0,
            _ => 1 + one.share * (gain(one) * SCALE / usual).clamp(SCALE / 2, SCALE * 2) * SCALE / one.events,
        }));
        // Multiples of the golden ratio spread evenly, so any few consecutive seeds use every generator.
        let place = ((seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) * weights.iter().sum::<u64>()) >> 32;
        let mut sum = 0;
        let before = weights.iter().take_while(|weight| {
            sum += **weight;
            sum <= place
        });
        self.0[before.count()].generator
    }

    pub(super) fn charge(&mut self, generator: Generator, events: u64, new_marks: u64) {
        for one in self.0.iter_mut().filter(|one| one.generator == generator) {
            one.events = (one.events * (WINDOW - 1) + events + OVERHEAD) / WINDOW;
            one.new_marks = (one.new_marks * (WINDOW - 1) + new_marks.min(MOST_NEW) * SCALE) / WINDOW;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of 10,000 seeds, those of one generator whose runs have this cost and gain.
    fn seeds(events: u64, new_marks: u64) -> usize {
        let mut budget = Budget::default();
        for (generator, ..) in SHARES.repeat(100) {
            let (events, new_marks) = if generator == Generator::Lasting { (events, new_marks) } else { (9_000, 2) };
            budget.charge(generator, events, new_marks);
        }
        (0..10_000).filter(|seed| budget.choose(*seed, true) == Generator::Lasting).count()
    }

    #[test]
    fn cheap_runs_and_runs_that_find_more_get_more_seeds() {
        let usual = seeds(9_000, 2);
        assert!(seeds(4_000, 1) > usual * 18 / 10 && seeds(9_000, 8) > usual * 18 / 10);
        assert!((usual * 4 / 10..usual * 6 / 10).contains(&seeds(9_000, 0)));
    }
}
