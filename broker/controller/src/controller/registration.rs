//! Registration of brokers (KIP-631).

use tribunal_common::{Answer, DynIo, SaferPath, guard, planted};
use tribunal_contract::SortedSet;
use tribunal_protocol::messages::register_broker_record::{BrokerEndpoint, BrokerFeature};
use tribunal_protocol::messages::{
    BrokerRegistrationRequest, BrokerRegistrationResponse, PartitionChangeRecord, RegisterBrokerRecord,
};
use tribunal_protocol::{ErrorCode, MetadataRecord};

use super::brokers::Reason;
use super::{Caller, Contact, Controller, MAX_BROKER_ID, MetadataWriter, start_session};
use crate::METADATA_VERSION;
use crate::broker::RESERVED_DIRECTORIES;

/// The metadata versions that a broker is assumed to support if it does not report them.
const OLDEST_METADATA: (i16, i16) = (7, 7);

impl Controller {
    pub(super) fn register<W: MetadataWriter>(
        &mut self,
        caller: Caller,
        request: &BrokerRegistrationRequest,
        log: &mut W,
        io: &mut DynIo<'_>,
    ) -> Answer {
        if let Err(error) = self.check_registration(request, io) {
            let error_code = error.code();
            return self.answer(caller, BrokerRegistrationResponse { error_code, ..Default::default() }.into());
        }
        let id = request.broker_id;
        let existing = self.image.broker(id);
        let mut record = new_record(request);
        let mut records = Vec::new();
        let amended = existing.filter(|existing| existing.incarnation == request.incarnation_id);
        let same_incarnation = amended.is_some();
        match amended {
            // The answer to an earlier request was lost, or the broker reports more. Its epoch and state stay.
            Some(existing) => {
                record.broker_epoch = existing.epoch;
                record.fenced = existing.fenced;
                record.in_controlled_shutdown = existing.in_controlled_shutdown;
            }
            None => {
                // From version 3 on, a broker reports the epoch in which it last shut down cleanly, with its logs
                // synced. A broker that does not report it may have lost acknowledged records.
                let clean = caller.version >= 3
                    && existing.is_some_and(|existing| existing.epoch == request.previous_broker_epoch);
                let elr = self.image.is_elr_enabled();
                let reason = if elr && !clean && !planted!(io.cfg.bugs, Kip966) {
                    Reason::ShutDownUncleanly(id)
                } else {
                    Reason::Leaves(id)
                };
                records = self.partition_changes(reason, io.cfg);
                record.broker_epoch = log.next_offset() + records.len() as i64;
            }
        }
        let (broker_epoch, fenced) = (record.broker_epoch, record.fenced);
        records.push(MetadataRecord::from(record));
        let reply = BrokerRegistrationResponse { throttle_time_ms: 0, error_code: 0, broker_epoch };
        // A broker that gets no answer asks again, so the second batch is not lost in a failover.
        if !self.write(&records, log, io) || !self.write(&self.replicas_in_new_directory(id), log, io) {
            let error_code = ErrorCode::NotController.code();
            return Answer::Now(BrokerRegistrationResponse { error_code, ..Default::default() }.into());
        }
        if !same_incarnation {
            self.contacts.insert(id, Contact::default());
            self.end_session(id, io);
        }
        if !fenced {
            start_session(id, io);
        }
        self.answer(caller, reply.into())
    }

    /// The records that assign all replicas of a broker with one log directory to it. After a disk was replaced they name the
    /// old one, from which nobody may lead. Kafka's brokers ask for this with AssignReplicasToDirs (KIP-858).
    fn replicas_in_new_directory(&self, id: i32) -> Vec<MetadataRecord> {
        let Some(broker) = self.image.broker(id).filter(|broker| broker.directories.len() == 1) else {
            return Vec::new();
        };
        let assigned = self.image.partitions().filter_map(|(of, partition)| {
            let place = partition.replicas.iter().position(|replica| *replica == id)?;
            if broker.has_online_directory(partition.directories[place]) {
                return None;
            }
            let mut directories = partition.directories.clone();
            directories[place] = broker.default_directory();
            let (topic_id, partition_id, directories) = (of.topic, of.partition, Some(directories));
            Some(PartitionChangeRecord { topic_id, partition_id, directories, ..Default::default() }.into())
        });
        assigned.collect()
    }

    fn check_registration(&self, request: &BrokerRegistrationRequest, io: &DynIo<'_>) -> Result<(), ErrorCode> {
        let id = request.broker_id;
        if request.cluster_id != io.cfg.cluster_id {
            return Err(ErrorCode::InconsistentClusterId);
        }
        if !(0..=MAX_BROKER_ID).contains(&id) {
            return Err(ErrorCode::InvalidRegistration);
        }
        if guard!(io.cfg.bugs, SecondProcess) && self.must_wait_for_predecessor(request, io) {
            return Err(ErrorCode::DuplicateBrokerRegistration);
        }
        if request.is_migrating_zk_broker {
            return Err(ErrorCode::BrokerIdNotRegistered);
        }
        let directories: SortedSet<_> = request.log_dirs.iter().collect();
        let reserved = request.log_dirs.iter().any(|directory| directory.0 < RESERVED_DIRECTORIES);
        if directories.is_empty() || directories.len() < request.log_dirs.len() || reserved {
            return Err(ErrorCode::InvalidRegistration);
        }
        let mut others = self.image.brokers().filter(|broker| broker.id != id);
        if others.any(|broker| broker.directories.iter().any(|directory| directories.contains(directory))) {
            return Err(ErrorCode::InvalidRegistration);
        }
        self.check_features(request)
    }

    /// Whether another process of the same broker still has a session.
    fn must_wait_for_predecessor(&self, request: &BrokerRegistrationRequest, io: &DynIo<'_>) -> bool {
        let Some(existing) = self.image.broker(request.broker_id) else { return false };
        if existing.incarnation == request.incarnation_id {
            return false;
        }
        if existing.fenced {
            return self.contacts.get(&existing.id).is_some_and(|contact| contact.session_lingers);
        }
        // When a whole cluster stops, nobody is left to fence its last brokers. On the safer path they need not wait for that.
        let has_shut_down_cleanly = existing.epoch == request.previous_broker_epoch;
        !(has_shut_down_cleanly && io.cfg.bugs.takes(SaferPath::EarlyRegistration))
    }

    /// Checks that the broker supports every finalized level (KIP-584).
    fn check_features(&self, request: &BrokerRegistrationRequest) -> Result<(), ErrorCode> {
        for (name, level) in self.image.features() {
            let supported = request.features.iter().find(|feature| feature.name == *name);
            let (min, max) = match supported {
                Some(feature) => (feature.min_supported_version, feature.max_supported_version),
                None if *name == METADATA_VERSION => OLDEST_METADATA,
                None => (0, 0),
            };
            if !(min..=max).contains(&level) {
                return Err(ErrorCode::UnsupportedVersion);
            }
        }
        Ok(())
    }
}

/// The record of a new registration. It is fenced: the broker must first show that it has applied the decisions made
/// without it.
fn new_record(request: &BrokerRegistrationRequest) -> RegisterBrokerRecord {
    let end_points = request.listeners.iter().map(|listener| BrokerEndpoint {
        name: listener.name.clone(),
        host: listener.host.clone(),
        port: listener.port,
        security_protocol: listener.security_protocol,
    });
    let features = request.features.iter().map(|feature| BrokerFeature {
        name: feature.name.clone(),
        min_supported_version: feature.min_supported_version,
        max_supported_version: feature.max_supported_version,
    });
    RegisterBrokerRecord {
        broker_id: request.broker_id,
        is_migrating_zk_broker: false,
        incarnation_id: request.incarnation_id,
        broker_epoch: -1,
        end_points: end_points.collect(),
        features: features.collect(),
        rack: request.rack.clone(),
        fenced: true,
        in_controlled_shutdown: false,
        log_dirs: request.log_dirs.clone(),
    }
}
