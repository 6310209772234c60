//! Random programs of file operations, and what the man pages say must survive a power loss after them.
//!
//! 1. `fsync` and `fdatasync` save a file's length, and the bytes that were written since its last sync, failed or not (fsync(2)).
//! 2. A write with `O_SYNC`, `O_DSYNC` or `RWF_DSYNC` saves its own bytes, and so does `MS_SYNC` (open(2), readv(2), msync(2)).
//! 3. `fsync` of a folder saves its names (fsync(2)). `syncfs` saves everything (sync(2)).
//! 4. Every other byte, length and name has one of the values that it has had since it was saved. A new byte may be zero.
//! 5. With `data=writeback`, such a byte may also be one of an earlier file (ext4(5)). Only the brokers' disk does that.

use std::collections::BTreeSet;
use std::ops::{Range, RangeInclusive};

use super::Seed;

pub const NAMES: [&str; 4] = ["a", "b", "c", "d"];

/// One call of a program. `files.c` has the meaning of each word.
#[derive(Clone, Debug)]
pub struct Step {
    pub call: &'static str,
    pub name: usize,
    pub other: usize,
    pub range: Range<usize>,
    pub byte: u8,
}

#[derive(Clone)]
struct File {
    cached: Vec<u8>,
    is_dirty: Vec<bool>,
    /// For each position, a bit for each value that it may have on the medium.
    values: Vec<u64>,
    lengths: RangeInclusive<usize>,
}

#[derive(Default)]
pub struct Program {
    pub steps: Vec<Step>,
    pub has_stale_blocks: bool,
    files: Vec<File>,
    names: [Option<usize>; 4],
    saved_names: [BTreeSet<Option<usize>>; 4],
}

impl File {
    fn resize(&mut self, length: usize) {
        let longest = self.values.len().max(length);
        self.values.resize(longest, 1);
        self.is_dirty.resize(longest, false);
        for at in length..longest {
            (self.values[at], self.is_dirty[at]) = (self.values[at] | 1, true);
        }
        self.cached.resize(length, 0);
        self.lengths = length.min(*self.lengths.start())..=length.max(*self.lengths.end());
    }

    fn write(&mut self, range: Range<usize>, byte: u8) {
        self.resize(range.end.max(self.cached.len()));
        range.for_each(|at| {
            (self.cached[at], self.is_dirty[at], self.values[at]) = (byte, true, self.values[at] | 1 << byte)
        });
    }

    fn save(&mut self, range: Range<usize>) {
        for at in range.filter(|at| self.is_dirty[*at]) {
            self.values[at] = 1 << self.cached.get(at).unwrap_or(&0);
            if self.cached.get(at).is_some_and(|byte| *byte != 0) {
                self.lengths = (at + 1).max(*self.lengths.start())..=*self.lengths.end();
            }
        }
    }

    fn sync(&mut self) {
        self.save(0..self.values.len());
        if self.values.iter().all(|values| values.is_power_of_two()) {
            self.lengths = self.cached.len()..=self.cached.len();
        }
    }

    fn allows(&self, found: &[u8], has_stale_blocks: bool) -> bool {
        self.lengths.contains(&found.len())
            && found
                .iter()
                .zip(&self.values)
                .all(|(byte, all)| *byte < 64 && all >> byte & 1 == 1 || has_stale_blocks && all & 1 == 1)
    }
}

impl Program {
    /// `calls` are separated by spaces. Without `has_holes`, no step begins beyond the end of its file.
    pub fn draw(seed: Seed, calls: &'static str, has_holes: bool) -> Program {
        let (mut program, mut drawn, calls) = (Program::default(), 0, Vec::from_iter(calls.split(' ')));
        let mut below = |n: usize| {
            drawn += 1;
            seed.below(drawn, n as u64) as usize
        };
        program.saved_names = program.names.map(|none| [none].into());
        for byte in 1..=6 + below(40) as u8 {
            let (among, other) = (1 + below(4), below(4));
            let (name, unit) = (below(among), [1, 512, 4_096][below(3)]);
            let length = program.names[name].map(|file| program.files[file].cached.len());
            let (call, end) = length.map_or(("create", 0), |length| (calls[below(calls.len())], length));
            let start = if call.contains("append") {
                end
            } else {
                below(end + if has_holes { 5_000 } else { 1 }) / unit * unit
            };
            let mut range = start..start + (1 + below(10_000)).next_multiple_of(unit);
            if call.contains("map") || call == "punch" {
                range.end = range.end.min(end);
            }
            let is_possible = match call {
                "exchange" => program.names[other].is_some(),
                "link" => program.names[other].is_none(),
                "rename" => name != other,
                _ => !range.is_empty(),
            };
            if is_possible {
                program.take(Step { call, name, other, range, byte });
            }
        }
        program
    }

    fn take(&mut self, step: Step) {
        let Step { call, name, other, ref range, byte } = step;
        let index = *self.names[name].get_or_insert(self.files.len());
        self.files.extend((call == "create").then(|| File {
            cached: vec![],
            is_dirty: vec![],
            values: vec![],
            lengths: 0..=0,
        }));
        let file = &mut self.files[index];
        match call {
            "create" | "fsync-folder" | "sync_file_range" | "wait" => {}
            "exchange" => self.names.swap(name, other),
            "failed-fsync" => file.is_dirty.fill(false),
            "fallocate" => file.resize(range.end.max(file.cached.len())),
            "fdatasync" | "fsync" => file.sync(),
            "ftruncate" | "truncate" => file.resize(range.start),
            "link" => self.names[other] = Some(index),
            "O_TRUNC" => file.resize(0),
            "punch" => file.write(range.clone(), 0),
            "rename" if self.names[other] == Some(index) => {}
            "rename" => self.names[other] = self.names[name].take(),
            "syncfs" => self.files.iter_mut().for_each(File::sync),
            "unlink" => self.names[name] = None,
            _ => {
                file.write(range.clone(), byte);
                if call.ends_with("SYNC") && !call.ends_with("ASYNC") {
                    file.save(range.clone());
                }
            }
        }
        for (saved, present) in self.saved_names.iter_mut().zip(self.names) {
            saved.retain(|_| !matches!(call, "fsync-folder" | "syncfs"));
            saved.insert(present);
        }
        self.steps.push(step);
    }

    /// Checks what is left after a power loss. Returns the kinds of permitted damage that it has.
    pub fn check(&self, read: impl Fn(&str) -> Option<Vec<u8>>) -> Vec<&'static str> {
        let mut damage = Vec::new();
        for (at, name) in NAMES.into_iter().enumerate() {
            let found = read(name);
            let fits = |file: &Option<usize>| match (file, &found) {
                (Some(file), Some(found)) => self.files[*file].allows(found, self.has_stale_blocks),
                _ => file.is_none() && found.is_none(),
            };
            let runs = found.as_ref().map(|all| Vec::from_iter(all.chunk_by(u8::eq).map(|run| (run[0], run.len()))));
            assert!(self.saved_names[at].iter().any(fits), "{name} is {runs:?} after {}", self.text());
            let own = self.names[at].filter(|file| fits(&Some(*file))).map(|file| &self.files[file].cached);
            match own.zip(found.as_ref()) {
                Some((cached, found)) if cached != found => {
                    let count = |all: &[u8], byte| all.iter().filter(|own| **own == byte).count();
                    let is_torn = (1..64).any(|byte| (1..count(cached, byte)).contains(&count(found, byte)));
                    damage.push(if found.is_empty() {
                        "an empty file"
                    } else if is_torn {
                        "a torn write"
                    } else {
                        "a lost write"
                    });
                }
                _ => damage.extend((!fits(&self.names[at])).then_some("an old name")),
            }
        }
        damage
    }

    /// The arguments of `files.c`.
    pub fn text(&self) -> String {
        let words = self.steps.iter().map(|Step { call, name, other, range, byte }| {
            format!("{call},{},{},{},{},{byte} ", NAMES[*name], NAMES[*other], range.start, range.len())
        });
        words.collect()
    }
}
