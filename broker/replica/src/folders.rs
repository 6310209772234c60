//! The folders of partitions in the log directory: their owners (KIP-516), and their removal.
//!
//! A folder is put out of use by one rename, and the new name is durable before another folder takes the old name. So a
//! power loss never leaves a deleted folder in the place of its successor, or a mixture of both.

use tribunal_common::{DynIo, Fx, Io, Obs, TopicIdPartition, erase, syncs, timers};
use tribunal_contract::{Disk, DiskError, DynDisk, Effects, FileId, SortedMap, SyncOp, TimerId};
use tribunal_log::{
    DELETED_FOLDER, LogError, PARTITION_METADATA, PartitionMetadata, Refusal, STRAY_FOLDER, Survey, folder_out_of_use,
    parse_partition_folder, partition_folder,
};
use tribunal_protocol::{Str, Uuid};

use crate::replicas::Replicas;

/// The state of the names in the log directory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Folders {
    /// The number of syncs of the directory in flight.
    syncs: u32,
    /// The folders of deleted partitions that are still on disk, by number.
    deleted: SortedMap<u32, Deleted>,
    /// The number of the next folder to be put out of use. Never reused within an incarnation.
    next: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Deleted {
    folder: String,
    /// Whether its new name is durable. The delay until its removal runs from then on.
    durable: bool,
}

/// The contents of a partition's folder.
pub(crate) enum Found {
    /// No log.
    Nothing,
    /// A log of the expected topic.
    Log,
}

impl Folders {
    /// Syncs the directory, so that all names which earlier incarnations and this one have changed become durable.
    pub(crate) fn open(io: &mut DynIo<'_>) -> Result<Folders, DiskError> {
        let mut folders = Folders::default();
        for folder in io.disk.list("")?.into_iter().filter(|name| name.ends_with(DELETED_FOLDER)) {
            folders.deleted.insert(folders.next, Deleted { folder, durable: false });
            folders.next += 1;
        }
        folders.sync(io);
        Ok(folders)
    }

    /// Whether every name in the directory is durable.
    pub(crate) fn are_durable(&self) -> bool {
        self.syncs == 0
    }

    /// Puts the folder of a partition that is no longer this broker's out of use. It is removed after
    /// `log.segment.delete.delay.ms`.
    pub(crate) fn delete(&mut self, topic: &str, partition: i32, io: &mut DynIo<'_>) -> Result<(), DiskError> {
        let number = self.next;
        let folder = self.put_out_of_use(topic, partition, DELETED_FOLDER, io)?;
        self.deleted.insert(number, Deleted { folder, durable: false });
        Ok(())
    }

    /// Sets aside two kinds of folders, and returns the partitions of those set aside:
    ///
    /// 1. Folders that are no replica of this broker, which `mine` decides.
    /// 2. Folders with records but without a readable `partition.metadata`. That file is durable before any record
    ///    counts as flushed, so none of these records was promised to anybody.
    ///
    /// Kafka also sets both aside and never removes them: a cluster that has lost its metadata should not lose its
    /// records too.
    fn set_strays_aside(
        &mut self,
        except: &str,
        mine: impl Fn(&str, TopicIdPartition) -> bool,
        io: &mut DynIo<'_>,
    ) -> Result<Vec<(String, i32, Option<Uuid>)>, DiskError> {
        let mut strays = Vec::new();
        for folder in io.disk.list("")?.into_iter().filter(|name| name != except) {
            let Some((topic, partition)) = parse_partition_folder(&folder) else { continue };
            let id = match topic_of(&folder, io.disk) {
                Ok(id) => id,
                Err(LogError::Disk { error, .. }) => return Err(error),
                // The file cannot be used, for example because a later version wrote it. If the folder is needed,
                // opening it reports the error.
                Err(_) => continue,
            };
            let stray = match id {
                Some(id) => !mine(topic, TopicIdPartition { topic: id, partition }),
                None => has_segments(&folder, io.disk)?,
            };
            if stray {
                let to = self.put_out_of_use(topic, partition, STRAY_FOLDER, io)?;
                // Unreadable contents do not prevent the start, because the folder is no replica of this broker.
                let Survey { start, end, bytes } = Survey::of(&to, io.disk).unwrap_or_default();
                io.fx.observe(Obs::FolderSetAside { folder: Str::from(to), start, end, bytes });
                strays.push((topic.to_owned(), partition, id));
            }
        }
        Ok(strays)
    }

    fn put_out_of_use(
        &mut self,
        topic: &str,
        partition: i32,
        suffix: &str,
        io: &mut DynIo<'_>,
    ) -> Result<String, DiskError> {
        // The incarnation's id keeps the name distinct from those of other incarnations.
        let id = io.cfg.incarnation.0 ^ u128::from(self.next) << 96;
        let name = folder_out_of_use(topic, partition, id, suffix);
        io.disk.rename(&partition_folder(topic, partition), &name)?;
        self.next += 1;
        self.sync(io);
        Ok(name)
    }

    fn sync(&mut self, io: &mut DynIo<'_>) {
        io.disk.sync_dir("", SyncOp { class: syncs::LOG_DIRECTORY, index: 0 });
        self.syncs += 1;
    }

    fn synced(&mut self, io: &mut DynIo<'_>) {
        self.syncs -= 1;
        if self.syncs == 0 {
            for (number, deleted) in self.deleted.iter_mut().filter(|(_, deleted)| !deleted.durable) {
                deleted.durable = true;
                let delay = io.cfg.file_delete_delay;
                io.fx.set_timer(TimerId { class: timers::FOLDER_DELETE, index: *number }, delay, delay);
            }
        }
    }

    fn remove(&mut self, number: u32, io: &mut DynIo<'_>) -> Result<(), DiskError> {
        let Some(deleted) = self.deleted.remove(&number) else { return Ok(()) };
        match io.disk.remove(&deleted.folder) {
            Err(DiskError::NotFound) => Ok(()),
            removed => removed,
        }
    }
}

impl Replicas {
    /// Sets aside the folders of earlier incarnations that are not `mine` any more: partitions that were reassigned
    /// (KIP-455) or deleted while this broker was down, and folders without an owner. `mine` gets the topic's name too.
    /// The caller must call this before it opens any log. `except` is the folder of the metadata log.
    pub fn set_strays_aside<D: Disk, F: Fx>(
        &mut self,
        except: &str,
        mine: impl Fn(&str, TopicIdPartition) -> bool,
        io: &mut Io<'_, D, F>,
    ) {
        erase!(io);
        if self.is_stopped() {
            return;
        }
        let strays = match self.folders.set_strays_aside(except, mine, io) {
            Ok(strays) => strays,
            Err(error) => return self.fail(&format_args!("set strays aside: {error}"), io),
        };
        for (topic, partition, id) in strays {
            self.checkpoints.forget(&topic, partition);
            if let Some(topic) = id {
                io.fx.observe(Obs::LogDeleted { log: TopicIdPartition { topic, partition } });
            }
        }
        match io.disk.list("") {
            Ok(folders) => self.checkpoints.forget_missing(&folders),
            Err(error) => return self.fail(&format_args!("list the log directory: {error}"), io),
        }
        self.write_forgotten(io);
    }

    /// Whether logs may be opened and created: a power loss can no longer bring back the clean-shutdown marker, a
    /// folder put out of use, or its entries in the checkpoints. Kafka blocks on these syncs of folders. Here the caller
    /// holds back the metadata until all are complete.
    pub fn may_open_logs(&self) -> bool {
        self.folders.are_durable() && (self.offline || !self.checkpoints.is_forgetting())
    }

    /// Handles a completed sync of class `LOG_DIRECTORY`.
    pub(crate) fn on_directory_synced(&mut self, result: Result<(), DiskError>, io: &mut DynIo<'_>) {
        if let Err(error) = result {
            self.fail(&format_args!("sync the log directory: {error}"), io);
        }
        self.folders.synced(io);
    }

    /// Handles `FOLDER_DELETE`: the delay of a deleted partition's folder is over.
    pub(crate) fn remove_folder(&mut self, number: u32, io: &mut DynIo<'_>) {
        if !self.is_stopped()
            && let Err(error) = self.folders.remove(number, io)
        {
            self.fail(&format_args!("remove a deleted partition's folder: {error}"), io);
        }
    }
}

/// Looks at the folder of a partition of `topic` before it is opened. A log of another or an unknown topic is refused:
/// such folders were set aside at the start, so someone has put this one there since.
pub(crate) fn look_into(folder: &str, topic: Uuid, disk: &mut DynDisk<'_>) -> Result<Found, LogError> {
    match topic_of(folder, disk)? {
        Some(id) if id == topic => Ok(Found::Log),
        None if !has_segments(folder, disk).map_err(listing)? => Ok(Found::Nothing),
        _ => Err(LogError::Refused { file: format!("{folder}/{PARTITION_METADATA}"), why: Refusal::Topic }),
    }
}

/// Records `topic` as the owner of `folder`, in one step that a crash of the process cannot divide. It becomes durable
/// with the log's first sync, which must cover the returned file.
pub(crate) fn claim(folder: &str, topic: Uuid, disk: &mut DynDisk<'_>) -> Result<FileId, DiskError> {
    let path = format!("{folder}/{PARTITION_METADATA}");
    let beside = format!("{path}.tmp");
    let file = disk.create(&beside)?;
    disk.append(file, PartitionMetadata { topic_id: topic.0.to_be_bytes() }.encode())?;
    disk.rename(&beside, &path)?;
    Ok(file)
}

/// The topic that owns the folder. `None` if the file is missing, or was cut short by a power loss before it was
/// durable.
fn topic_of(folder: &str, disk: &mut DynDisk<'_>) -> Result<Option<Uuid>, LogError> {
    match PartitionMetadata::read(&format!("{folder}/{PARTITION_METADATA}"), disk) {
        Ok(metadata) => Ok(metadata.map(|metadata| Uuid(u128::from_be_bytes(metadata.topic_id)))),
        Err(LogError::Refused { why: Refusal::Line(_), .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

fn has_segments(folder: &str, disk: &mut DynDisk<'_>) -> Result<bool, DiskError> {
    Ok(disk.list(folder)?.iter().any(|name| name.ends_with(".log")))
}

fn listing(error: DiskError) -> LogError {
    LogError::Disk { doing: "list the log folder", error }
}
