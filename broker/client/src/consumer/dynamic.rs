//! Adding and removing single partitions, as a member of a group does.

use tribunal_contract::NodeId;
use tribunal_protocol::{ErrorCode, Str, Uuid};

use crate::consumer::Consumer;
use crate::consumer::assigned::{Activity, Assigned, Stage};
use crate::io::DynClientIo;
use crate::limits::MAX_PARTITIONS;
use crate::metadata::Search;

impl Consumer {
    /// Adds a partition. It begins at this offset, which was read in this leader epoch (-1 if unknown), or at the
    /// position that `auto.offset.reset` determines. Returns the number of the partition in this consumer. `None` for
    /// an invalid partition, and beyond the limit of topics. The caller must call [`Consumer::pump`] afterwards.
    pub(crate) fn add(
        &mut self,
        topic: &Str,
        partition: i32,
        from: Option<(i64, i32)>,
        io: &mut DynClientIo<'_>,
    ) -> Option<u32> {
        if !(0..MAX_PARTITIONS).contains(&partition) {
            return None;
        }
        let number = self.use_topic(topic)?;
        let stage = match (from, self.config.offset_reset.place(io.now)) {
            (Some(_), _) => Stage::Read,
            (None, Some(place)) => Stage::Lookup(place),
            (None, None) => Stage::Failed(ErrorCode::OffsetOutOfRange),
        };
        let mut assigned = Assigned::new(self.metadata.slot_or_new(number, partition), stage);
        if let Some((offset, epoch)) = from {
            assigned.move_to(offset.max(0), epoch);
        }
        assigned.activity = Activity::Stopped;
        // A partition that may still be listed for a request is not free yet.
        let is_free = |known: &Assigned| known.stage == Stage::Free && known.activity != Activity::Todo;
        let free = self.partitions.iter().position(is_free);
        let source = free.unwrap_or(self.partitions.len()) as u32;
        match self.partitions.get_mut(source as usize) {
            Some(known) => *known = assigned,
            None => self.partitions.push(assigned),
        }
        if !matches!(stage, Stage::Failed(_)) {
            self.enlist(source);
        }
        Some(source)
    }

    /// Removes a partition. Records of it that were fetched and not polled are dropped.
    pub(crate) fn remove(&mut self, source: u32) {
        if self.partitions.get(source as usize).is_none_or(|partition| partition.stage == Stage::Free) {
            return;
        }
        self.drop_fetched(source);
        *self.position_changes += 1;
        let partition = &mut self.partitions[source as usize];
        partition.stage = Stage::Free;
        self.paused -= u32::from(std::mem::take(&mut partition.paused));
        // A listed partition leaves the list when its turn comes.
        if partition.activity != Activity::Todo {
            partition.activity = Activity::Stopped;
        }
    }

    /// Pauses a partition: it returns no records until it is resumed. Records that were already fetched are kept, as in
    /// Kafka: another fetch would wait behind a parked one.
    pub(crate) fn pause(&mut self, source: u32) {
        let Some(partition) = self.partitions.get(source as usize) else { return };
        if partition.paused || matches!(partition.stage, Stage::Free) {
            return;
        }
        let partition = &mut self.partitions[source as usize];
        partition.paused = true;
        self.paused += 1;
        if partition.activity == Activity::Holding {
            self.holding.retain(|&other| other != source);
        } else if partition.stage == Stage::Read && partition.activity != Activity::Todo {
            partition.activity = Activity::Stopped;
        }
    }

    /// Resumes a partition.
    pub(crate) fn resume(&mut self, source: u32) {
        let Some(partition) = self.partitions.get_mut(source as usize) else { return };
        self.paused -= u32::from(partition.paused);
        match (std::mem::take(&mut partition.paused), partition.activity) {
            (true, Activity::Stopped) => self.enlist(source),
            (true, Activity::Holding) => self.holding.push_back(source),
            _ => {}
        }
    }

    /// The next offset to read, and the leader epoch of the last record before it.
    pub(crate) fn place(&self, source: u32) -> Option<(i64, i32)> {
        self.position(source).map(|offset| (offset, self.partitions[source as usize].epoch))
    }

    /// Includes the topic in metadata requests from now on. Returns its number. `None` beyond the limit of topics.
    pub(crate) fn use_topic(&mut self, name: &Str) -> Option<u32> {
        let (number, is_new) = self.metadata.topic_or_new(name)?;
        if is_new {
            self.refresh.want_new_topic();
        }
        Some(number)
    }

    /// Begins or ends a search among all topics.
    pub(crate) fn set_search(&mut self, search: Option<Search>) {
        if search.is_some() {
            self.refresh.want_new_topic();
        }
        self.metadata.search = search.map(Box::new);
    }

    /// The search among all topics, if there is one.
    pub(crate) fn search(&self) -> Option<&Search> {
        self.metadata.search.as_deref()
    }

    /// The number of partitions of a topic. 0 if it is unknown.
    pub(crate) fn partition_count(&mut self, name: &Str) -> u32 {
        match self.use_topic(name) {
            Some(number) => self.metadata.topic(number).count,
            None => 0,
        }
    }

    /// The id of a topic. Zero if it is unknown.
    pub(crate) fn topic_id(&self, name: &Str) -> Uuid {
        self.metadata.id_of(name)
    }

    /// The brokers of the last metadata, ascending.
    pub(crate) fn brokers(&self) -> &[NodeId] {
        &self.metadata.brokers
    }

    /// Asks for a metadata refresh.
    pub(crate) fn want_metadata(&mut self) {
        self.refresh.want();
    }

    /// Whether the metadata was updated since the last call.
    pub(crate) fn take_renewed(&mut self) -> bool {
        std::mem::take(&mut self.renewed)
    }
}
