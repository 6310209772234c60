//! The log files of brokers whose processes have ended.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use tribunal_common::FlushPolicy;
use tribunal_contract::{SortedMap, StableSort, Time};
use tribunal_hosts::{FileError, at, clock};
use tribunal_language::Plan;
use tribunal_model::Property;
use tribunal_model::final_logs::{Log, difference, lacks};
use tribunal_records::{Batch, BatchHeader};
use tribunal_world::external::RealCluster;

use super::brokers::Kind;
use super::cluster::Cluster;
use super::log_dirs;
use super::node::Node;
use crate::drivers::DrivenCluster;

/// A case of `log-matching`.
const COMPARED: &str = "batch in two replicas' files";
const METADATA: &str = "__cluster_metadata-0";
/// What a lost data disk leaves: the broker's identity, and the metadata log with its votes.
const KEPT: [&str; 3] = [METADATA, "bootstrap.checkpoint", "meta.properties"];

/// Linux looks for dirty files at this interval, and writes back those that have been dirty for the second time.
const WRITE_BACK: [Duration; 2] = [Duration::from_secs(5), Duration::from_secs(30)];

/// What a power loss leaves of a broker's segments in real time.
#[derive(Debug, Default)]
pub(super) struct Synced {
    lengths: SortedMap<PathBuf, u64>,
    /// When each segment was first seen to be longer than that.
    dirtied: SortedMap<PathBuf, Instant>,
    last_round: Option<Instant>,
}

impl Synced {
    /// Takes the present length of each active segment.
    fn write_back(&mut self, now: Instant, segments: impl Iterator<Item = (PathBuf, u64)>) {
        if self.last_round.is_some_and(|last| now < last + WRITE_BACK[0]) {
            return;
        }
        self.last_round = Some(now);
        for (path, length) in segments {
            let synced = self.lengths.entry(path.clone()).or_default();
            if length <= *synced || *self.dirtied.entry(path.clone()).or_insert(now) + WRITE_BACK[1] <= now {
                *synced = length;
                self.dirtied.remove(&path);
            }
        }
    }
}

/// The entries of a folder in order. A missing folder has none.
pub(super) fn entries(folder: &Path) -> Vec<PathBuf> {
    let mut entries: Vec<_> = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    entries.stable_sort();
    entries
}

fn segments(partition: &Path) -> impl DoubleEndedIterator<Item = PathBuf> + use<> {
    entries(partition).into_iter().filter(|path| path.extension().is_some_and(|end| end == "log"))
}

fn with_length(path: PathBuf) -> Option<(PathBuf, u64)> {
    let length = path.metadata().ok()?.len();
    Some((path, length))
}

/// The offset in the name of a log's last segment, or 0 without one.
fn last_base_offset(partition: &Path) -> i64 {
    segments(partition).next_back().and_then(|path| path.file_stem()?.to_str()?.parse().ok()).unwrap_or(0)
}

impl Node {
    fn on_data_disk(&self) -> impl Iterator<Item = PathBuf> {
        log_dirs::all(&self.data())
            .into_iter()
            .flat_map(|dir| entries(&dir))
            .filter(|path| !KEPT.iter().any(|kept| path.ends_with(kept)))
    }

    pub(super) fn note_synced(&self) {
        let all = self.on_data_disk().flat_map(|partition| segments(&partition));
        self.synced.replace(Synced { lengths: all.filter_map(with_length).collect(), ..Synced::default() });
    }

    /// Notes what Linux has written back. The disk of a simulated host does that itself.
    pub(super) fn write_back(&self) {
        if !self.is_simulated() {
            let partitions = std::iter::once(self).flat_map(Node::on_data_disk);
            let active = partitions.filter_map(|partition| with_length(segments(&partition).next_back()?));
            self.synced.borrow_mut().write_back(clock::now(), active);
        }
    }

    /// Cuts what was appended to active segments since the process started or Linux wrote them back. A broker syncs a segment when it rolls it, and
    /// whenever `flush.messages` records are unsynced.
    pub(super) fn lose_tails(&self, plan: &Plan) -> io::Result<()> {
        if log_dirs::find(&self.data(), ".kafka_cleanshutdown").exists() {
            return Ok(());
        }
        self.write_back();
        for partition in self.on_data_disk() {
            let name = partition.file_name().and_then(|name| Some(name.to_str()?.rsplit_once('-')?.0));
            let topic = plan.topics.iter().find(|topic| Some(&*topic.name) == name);
            let flush = topic.and_then(|topic| topic.flush);
            let messages = topic.map_or(plan.cluster.settings.get("log.flush.interval.messages"), |topic| {
                topic.settings.get("flush.messages")
            });
            if flush.unwrap_or(plan.cluster.flush) != FlushPolicy::EveryWrite
                && let Some(active) = segments(&partition).next_back()
            {
                let kept =
                    self.synced.borrow().lengths.get(&active).copied().unwrap_or(0).min(active.metadata()?.len());
                let kept = messages.map_or(Ok(kept), |messages| flushed_length(&active, kept, messages))?;
                File::options().write(true).open(active)?.set_len(kept)?;
            }
        }
        Ok(())
    }

    pub(super) fn wipe(&self) -> io::Result<()> {
        self.on_data_disk()
            .try_for_each(|path| if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) })
    }
}

/// The length of a segment at its last sync for `flush.messages`. `synced` is its length at an earlier sync.
fn flushed_length(segment: &Path, mut synced: u64, messages: i64) -> io::Result<u64> {
    let (length, file) = (segment.metadata()?.len(), File::open(segment)?);
    let (mut position, mut unsynced) = (synced, 0);
    while let Some(header) = header_at(&file, position, length) {
        position += header.total_size() as u64;
        unsynced += header.next_offset() - header.base_offset;
        if unsynced >= messages {
            (synced, unsynced) = (position, 0);
        }
    }
    Ok(synced)
}

/// The header of the batch at a position, if a file of this length has all of it.
fn header_at(file: &File, position: u64, length: u64) -> Option<BatchHeader> {
    let mut start = [0; 61];
    file.read_exact_at(&mut start, position).ok()?;
    BatchHeader::parse(&start).ok().filter(|header| position + header.total_size() as u64 <= length)
}

/// The complete batches of a log, in the order of its files. Only control batches and those of internal topics have their bytes.
fn read_batches(partition: &Path) -> io::Result<Vec<Batch>> {
    let mut batches = Vec::new();
    let is_internal = partition.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"__"));
    for segment in segments(partition) {
        let (length, file, mut position) = (segment.metadata()?.len(), File::open(segment)?, 0);
        while let Some(header) = header_at(&file, position, length) {
            let is_needed = header.attributes.is_control() || is_internal;
            let mut bytes = vec![0; if is_needed { header.total_size() } else { 0 }];
            file.read_exact_at(&mut bytes, position)?;
            position += header.total_size() as u64;
            batches.push(Batch { header, bytes: bytes.into() });
        }
    }
    Ok(batches)
}

impl Cluster {
    pub(super) fn has_kafka_files(&self) -> bool {
        !matches!(&self.brokers.kind, Kind::Adapter(adapter) if !adapter.kafka_log_format)
    }

    /// Compares the in-sync replicas on these brokers with their leaders, and with what was acknowledged to a program.
    /// Passes all logs on to the other checks.
    pub(super) fn compare_logs(&self, running: &[&Node]) -> Result<(), FileError> {
        if !self.has_kafka_files() {
            return Ok(());
        }
        let (view, mut checks) = (self.view.borrow(), self.checks.borrow_mut());
        let read = |node: &Node, folder: &str| -> Result<_, FileError> {
            Ok((node.id, read_batches(&log_dirs::find(&node.data(), folder)).map_err(at(&node.data()))?))
        };
        self.count(Property::LogMatching, 0, COMPARED);
        checks.see_metadata_logs(&self.nodes.iter().map(|node| read(node, METADATA)).collect::<Result<_, _>>()?);
        for (&id, state) in &view.partitions {
            let offsets = self.facts.borrow().offsets.get(&id).copied();
            let leader = running.iter().find(|node| node.id.0 as i32 == state.leader);
            let (Some(offsets), Some(leader), Some(topic)) = (offsets, leader, self.topic_name(id.topic)) else {
                continue;
            };
            let folder = format!("{topic}-{}", id.partition);
            let in_sync = running.iter().filter(|node| node.id == leader.id || state.isr.contains(&(node.id.0 as i32)));
            let logs = in_sync.clone().map(|node| read(node, &folder)).collect::<Result<SortedMap<_, _>, _>>()?;
            // A kill may interrupt the cleaner between two renames.
            let mut files = in_sync.clone().flat_map(|node| entries(&log_dirs::find(&node.data(), &folder)));
            if !files.any(|path| path.extension().is_some_and(|end| end == "swap")) {
                for node in in_sync.clone().filter(|node| logs[&node.id].is_empty()) {
                    checks.see_emptied_log(id, node.id, last_base_offset(&log_dirs::find(&node.data(), &folder)));
                }
                checks.see_logs(id, &logs, Time(self.now().as_nanos() as u64));
            }
            let log_of = |node: &Node| -> Log {
                logs[&node.id].iter().map(|one| (one.header.base_offset, one.header)).collect()
            };
            let found = |property, what| {
                self.facts.borrow_mut().findings.push((property, Some(id), format!("{topic}/{} {what}", id.partition)))
            };
            let compacts =
                self.plan.topics.iter().find(|one| one.name == *topic).is_none_or(|one| one.cleanup.compacts());
            let log = log_of(leader);
            for follower in in_sync.filter(|node| node.id != leader.id) {
                self.count(Property::LogMatching, log.range(..offsets.high_watermark).count() as u64, COMPARED);
                let committed = offsets.start..offsets.high_watermark;
                if let Some(offset) =
                    difference(&log, &log_of(follower), committed, (self.may_delete(&topic), compacts))
                {
                    found(
                        Property::LogMatching,
                        format!("offset {offset} differs in the files of b{} and b{}", leader.id.0, follower.id.0),
                    );
                }
            }
            let owed =
                view.acknowledged.iter().filter(|(of, _, batch)| *of == id && batch.base_offset >= offsets.start);
            let mut lost: SortedMap<i32, Vec<i64>> = SortedMap::new();
            for (_, epoch, batch) in owed.inspect(|_| self.count(Property::LostWrite, 1, "acknowledged batch")) {
                if lacks(&log, batch) {
                    lost.entry(*epoch).or_default().extend(batch.base_offset..batch.next_offset());
                }
            }
            lost.into_iter().for_each(|(epoch, offsets)| checks.see_lost(id, epoch, offsets));
            self.find_aborted_deliveries(id, &logs[&leader.id]);
        }
        checks.compare_client_reports();
        Ok(())
    }
}
