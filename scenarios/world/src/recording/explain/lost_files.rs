//! The files that brokers of a recorded run have lost between a stop and the next start.

use tribunal_common::METADATA_LOG;
use tribunal_contract::{NodeId, SortedMap, SortedSet, StableSort, Time};
use tribunal_model::{CauseStep, Entity, Names, Property, Violation};
use tribunal_reports::words::{count, list};
use tribunal_sim::{NodeDisk, stable_hash};

/// An explanation has so many starts, and names so many files of each.
const MOST_STARTS: usize = 2;
const MOST_FILES: usize = 3;

/// The length of each file, and a hash of those that are replaced as a whole.
pub(crate) type Listing = SortedMap<String, (u64, Option<u64>)>;

#[derive(Default)]
pub(crate) struct LostFiles {
    /// The files of each broker that is stopped, or about to be.
    before: SortedMap<NodeId, Listing>,
    starts: Vec<Start>,
}

struct Start {
    at: Time,
    node: NodeId,
    losses: Vec<(Loss, String)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Loss {
    Missing,
    /// So many bytes at its end.
    Shorter(u64),
    /// A replacement or a truncation is undone.
    Outdated,
    /// Its removal is undone.
    Back,
}

pub(crate) fn listing(disk: &NodeDisk) -> Listing {
    let entry = |path: &str| {
        let is_appended = path.ends_with(".log") || path.ends_with("index");
        Some((path.to_owned(), (disk.lengths(path)?.0, (!is_appended).then(|| stable_hash(&disk.contents(path))))))
    };
    // The checkpoints of the log directory are being replaced all the time.
    disk.paths().filter(|path| path.contains('/') || !path.ends_with(".tmp")).filter_map(entry).collect()
}

fn losses(before: &Listing, after: &Listing) -> Vec<(Loss, String)> {
    let changed =
        before.iter().filter(|(path, old)| after.get(*path) != Some(old)).map(|(path, old)| match after.get(path) {
            None => (Loss::Missing, path.clone()),
            Some((length, None)) if *length < old.0 => (Loss::Shorter(old.0 - length), path.clone()),
            Some(_) => (Loss::Outdated, path.clone()),
        });
    let back = after.keys().filter(|path| !before.contains_key(*path)).map(|path| (Loss::Back, path.clone()));
    let mut all = Vec::from_iter(changed.chain(back));
    all.stable_sort();
    all
}

impl LostFiles {
    /// Lists the files of a broker that is about to stop.
    pub(crate) fn before_stop(&mut self, node: NodeId, files: Listing) {
        self.before.entry(node).or_insert(files);
    }

    pub(crate) fn before_step(&mut self, at: Time, node: NodeId, disk: &NodeDisk, is_start: bool) {
        let Some(before) = self.before.remove(&node) else { return };
        match is_start {
            true => self.starts.push(Start { at, node, losses: losses(&before, &listing(disk)) }),
            // A crash in the middle of a step comes some steps after its fault.
            false => _ = self.before.insert(node, listing(disk)),
        }
    }

    /// Each broker's last start before a violation that lacked files of its partition, or of the log directory as a whole.
    pub(super) fn behind(&self, violation: &Violation, until: Time, names: &Names) -> Vec<CauseStep> {
        let of_partition = violation.partition.and_then(|id| match id == METADATA_LOG {
            true => Some(tribunal_quorum::FOLDER.to_owned()),
            false => Some(format!("{}-{}/", names.of_topic(id)?, id.partition)),
        });
        let of_entity = violation.subjects.first().and_then(|subject| match subject.entity.as_ref()? {
            Entity::Group(_) => Some(tribunal_replica::OFFSETS_TOPIC),
            Entity::Transaction(_) => Some(tribunal_replica::TRANSACTIONS_TOPIC),
        });
        let folders = Vec::from_iter(of_partition.as_deref().into_iter().chain(of_entity));
        let is_related = |path: &str| {
            folders.is_empty() || !path.contains('/') || folders.iter().any(|folder| path.starts_with(folder))
        };
        // Recovery builds these two indexes again, so they matter only to a check of what they are for.
        let needs_indexes =
            matches!(violation.property, Property::FetchSpec | Property::FilesAgree | Property::OffsetLookup);
        let matters = |path: &str| needs_indexes || !path.ends_with(".index") && !path.ends_with(".timeindex");
        let mut starts = Vec::from_iter(self.starts.iter().rev().filter(|start| start.at <= until));
        starts.stable_sort_by_key(|start| Some(start.node) != violation.node);
        let step = |start: &Start| {
            let mut related = start.losses.iter().filter(|(_, path)| is_related(path) && matters(path));
            let mut told = Vec::from_iter(related.by_ref().take(MOST_FILES).map(|(loss, path)| match loss {
                Loss::Missing => format!("the file {path}"),
                Loss::Shorter(bytes) => format!("the last {} of {path}", count(*bytes, "byte")),
                Loss::Outdated => format!("the last change of {path}"),
                Loss::Back => format!("the removal of {path}"),
            }));
            told.extend(
                Some(related.count() as u64)
                    .filter(|more| *more > 0)
                    .map(|more| format!("data of {}", count(more, "other file"))),
            );
            (!told.is_empty()).then(|| CauseStep {
                at: start.at,
                node: start.node,
                text: format!("starts again, and has lost {}", list(told)),
            })
        };
        let mut nodes = SortedSet::new();
        starts.into_iter().filter_map(step).filter(|step| nodes.insert(step.node)).take(MOST_STARTS).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_loss_is_told_apart() {
        let files = |all: [(&str, u64, Option<u64>); 4]| {
            Listing::from_iter(all.map(|(path, length, hash)| (path.to_owned(), (length, hash))))
        };
        let before = files([("a", 9, None), ("b", 9, None), ("c", 9, Some(1)), ("same", 1, None)]);
        let after = files([("b", 5, None), ("c", 9, Some(2)), ("d", 1, None), ("same", 1, None)]);
        let expected = [(Loss::Missing, "a"), (Loss::Shorter(4), "b"), (Loss::Outdated, "c"), (Loss::Back, "d")];
        assert_eq!(losses(&before, &after), expected.map(|(loss, path)| (loss, path.to_owned())));
    }
}
