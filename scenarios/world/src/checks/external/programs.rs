//! The requests with which a user's program changes what the scenario has promised of its topics and leaders.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{SortedMap, Span, Time};
use tribunal_model::RunEvent;
use tribunal_protocol::{ApiKey, RequestBody, Str, Uuid};
use tribunal_records::BatchHeader;

use super::ExternalChecks;

/// The types of resources in requests that change settings.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;

/// What a program has done to topics, with the first time of each. The run may learn the id of a name only later.
#[derive(Default)]
pub(super) struct ProgramRequests {
    changed: SortedMap<Str, Time>,
    backdated: SortedMap<(Str, Span), Time>,
}

impl ExternalChecks {
    /// The cluster will pass all requests of programs to [`ExternalChecks::see_program_request`].
    pub fn expect_program_requests(&mut self) {
        self.programs = Some(ProgramRequests::default());
    }

    pub(crate) fn sees_programs(&self) -> bool {
        self.programs.is_some()
    }

    /// A program's request reaches a broker. `body` is `None` if our codec lacks its version. `clock` counts from the Unix epoch.
    pub fn see_program_request(&mut self, api: ApiKey, body: Option<&RequestBody>, clock: Time) {
        use ApiKey::*;
        let (Some(programs), names, now) = (&mut self.programs, &self.names, self.now) else { return };
        let name_of = |name: &Str, topic: Uuid| {
            names.of_topic(TopicIdPartition { topic, partition: 0 }).map_or_else(|| name.clone(), Str::from)
        };
        let (mut places_replicas, mut resources) =
            (matches!(api, AlterPartitionReassignments | ElectLeaders), Vec::new());
        match body {
            Some(RequestBody::AlterConfigs(request)) if !request.validate_only => {
                resources.extend(request.resources.iter().map(|one| (one.resource_type, one.resource_name.clone())));
            }
            Some(RequestBody::IncrementalAlterConfigs(request)) if !request.validate_only => {
                resources.extend(request.resources.iter().map(|one| (one.resource_type, one.resource_name.clone())));
            }
            Some(RequestBody::CreatePartitions(request)) => {
                places_replicas = request.topics.iter().flat_map(|one| &one.assignments).any(|all| !all.is_empty());
            }
            Some(RequestBody::CreateTopics(request)) => {
                places_replicas = request.topics.iter().any(|one| !one.assignments.is_empty());
                let new = request.topics.iter().filter(|one| self.plan.topics.iter().all(|own| own.name != *one.name));
                resources.extend(new.map(|one| (TOPIC, one.name.clone())));
            }
            Some(RequestBody::DeleteRecords(request)) => {
                resources.extend(request.topics.iter().map(|one| (TOPIC, one.name.clone())));
            }
            // A new topic of that name has other settings.
            Some(RequestBody::DeleteTopics(request)) => {
                let by_id =
                    request.topics.iter().map(|one| name_of(&one.name.clone().unwrap_or_default(), one.topic_id));
                resources.extend(by_id.chain(request.topic_names.iter().cloned()).map(|name| (TOPIC, name)));
            }
            Some(RequestBody::Produce(request)) => {
                for topic in &request.topic_data {
                    let batches =
                        topic.partition_data.iter().filter_map(|one| BatchHeader::parse(one.records.as_ref()?).ok());
                    // Some clients leave the greatest timestamp for the broker to set.
                    let Some(oldest) = batches.map(|one| one.max_timestamp.max(one.base_timestamp)).min() else {
                        continue;
                    };
                    // Rounding keeps the number of events small.
                    let millis =
                        clock.as_millis().saturating_sub(oldest.max(0)).max(0).unsigned_abs().next_power_of_two();
                    programs
                        .backdated
                        .entry((name_of(&topic.name, topic.topic_id), Span::from_millis(millis)))
                        .or_insert(now);
                }
            }
            None if matches!(
                api,
                AlterConfigs
                    | CreatePartitions
                    | CreateTopics
                    | DeleteRecords
                    | DeleteTopics
                    | IncrementalAlterConfigs
                    | Produce
            ) =>
            {
                places_replicas = matches!(api, CreatePartitions | CreateTopics);
                resources.push((BROKER, Str::default()));
            }
            _ => {}
        }
        for (kind, name) in resources {
            match kind {
                TOPIC => _ = programs.changed.entry(name).or_insert(now),
                BROKER => self.results.events.note(now, RunEvent::ProgramRuns),
                _ => {}
            }
        }
        if places_replicas {
            self.note(RunEvent::ProgramAdministers);
        }
        if !matches!(api, Fetch | Produce) {
            self.note_program_requests();
        }
    }

    pub(super) fn note_program_requests(&mut self) {
        let (Some(ProgramRequests { changed, backdated }), names) = (&self.programs, &self.names) else { return };
        let changed = changed.iter().filter_map(|(name, at)| Some((*at, RunEvent::ProgramChanges(names.id_of(name)?))));
        let keeps_timestamps = |name: &str| self.plan.topics.iter().all(|own| own.name != name || !own.log_append_time);
        let backdated = backdated
            .iter()
            .filter(|((name, _), _)| keeps_timestamps(name))
            .filter_map(|((name, age), at)| Some((*at, RunEvent::ProgramBackdates(names.id_of(name)?, *age))));
        changed.chain(backdated).for_each(|(at, event)| self.results.events.note(at, event));
    }
}
