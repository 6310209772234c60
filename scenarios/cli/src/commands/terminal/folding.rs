//! Shortens the notes on a terminal. Files and JSON keep all of them.

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_reports::words::{count, shown_note};

use crate::commands::output::line_of;

/// Of more notes of one kind than this, only the first is printed.
const MOST_ALIKE: usize = 3;
/// The characters by which a note that was printed earlier is named.
const BEGINNING: usize = 32;
/// At most this many of those notes are named.
const MOST_NAMED: usize = 4;

/// The notes that a command has printed.
#[derive(Debug, Default)]
pub(in crate::commands) struct PrintedNotes(SortedSet<String>);

impl PrintedNotes {
    /// The lines for the notes of one result: each new note, and one line that names those printed before.
    pub(in crate::commands) fn fold<'n>(&mut self, notes: impl IntoIterator<Item = &'n String>) -> String {
        let mut seen = SortedSet::new();
        let distinct = notes.into_iter().filter(|note| seen.insert(*note));
        let (repeated, new): (Vec<&String>, Vec<&String>) = distinct.partition(|note| self.0.contains(*note));
        let mut alike: SortedMap<String, Vec<&String>> = SortedMap::new();
        new.iter().for_each(|note| alike.entry(kind(note)).or_default().push(note));
        let mut text = String::new();
        for note in new {
            let all = &alike[&kind(note)];
            let is_folded = all.len() > MOST_ALIKE;
            if !is_folded || all[0] == note {
                self.0.insert(note.clone());
                text += &super::notes([note]);
            }
            if is_folded && all[0] == note {
                let more = count(all.len() as u64 - 1, "more note");
                text += &format!("    and {more} like it; `--message-format json` prints all\n");
            }
        }
        if !repeated.is_empty() {
            let (named, others) = repeated.split_at(repeated.len().min(MOST_NAMED));
            let more =
                (!others.is_empty()).then(|| format!("{} more; `--message-format json` prints all", others.len()));
            let all = Vec::from_iter(named.iter().map(|note| beginning(&shown_note(note))).chain(more));
            text += &line_of(format!("  as noted above: {}", all.join(" · ")));
        }
        text
    }
}

/// A note without its figures. One about a line of the scenario is also without the details after its colon.
fn kind(note: &str) -> String {
    let details = note.find(" line ").and_then(|line| Some(line + note[line..].find(':')?));
    note[..details.unwrap_or(note.len())].chars().filter(|c| c.is_alphabetic()).collect()
}

/// The first words of a note.
fn beginning(note: &str) -> String {
    match note.match_indices(' ').find(|(place, _)| *place >= BEGINNING) {
        Some((end, _)) => format!("{}…", note[..end].trim_end_matches([',', ':', ';'])),
        None => note.to_owned(),
    }
}
