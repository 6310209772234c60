//! The notes of a scenario's runs, each said once.

use tribunal_contract::SortedMap;
use tribunal_reports::thousands;
use tribunal_reports::words::kind_of_note;
use tribunal_world::run::RunOutcome;

#[derive(Debug, Default)]
pub(super) struct SeedNotes {
    runs: u64,
    /// By what the notes of a kind have in common.
    kinds: SortedMap<String, Kind>,
}

#[derive(Debug)]
struct Kind {
    first: String,
    seed: u64,
    runs: u64,
    varies: bool,
}

impl SeedNotes {
    pub(super) fn add(&mut self, run: &RunOutcome) {
        self.runs += 1;
        let mut own = SortedMap::new();
        run.notes.iter().for_each(|note| _ = own.entry(kind_of_note(note)).or_insert(note));
        for (kind, note) in own {
            let kind = self.kinds.entry(kind).or_insert_with(|| Kind {
                first: note.clone(),
                seed: run.seed,
                runs: 0,
                varies: false,
            });
            kind.runs += 1;
            kind.varies |= kind.first != *note;
        }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let lines = self.kinds.values().map(|Kind { first, seed, runs, varies }| match *runs {
            all if all == self.runs && !varies => first.clone(),
            1 => format!("seed {seed:#x}: {first}"),
            runs => format!("seed {seed:#x} and {} more: {first}", thousands(runs - 1)),
        });
        lines.collect()
    }
}
