//! The requests of APIs that only Apache Kafka has.

use tribunal_common::TopicIdPartition;
use tribunal_contract::SortedSet;
use tribunal_faults::{Effect, Rule};
use tribunal_hosts::caller::write;
use tribunal_language::{Api, KafkaApi};
use tribunal_protocol::{Bytes, Str};
use tribunal_world::requests::{Hit, Wait};

use super::{Call, Relay, Upstream};
use crate::drivers::DrivenCluster;
use crate::processes::share_messages::{Body, ShareRequest, is_forgotten, throttled};

pub(super) struct OtherCall {
    request: Option<ShareRequest>,
    /// Its partitions. Those of a fetch are all in its session.
    partitions: Vec<TopicIdPartition>,
    effect: Option<Effect>,
}

/// The share session of a connection.
#[derive(Default)]
pub(super) struct ShareSession {
    /// Its group and its member.
    owner: Option<(Str, Str)>,
    partitions: SortedSet<TopicIdPartition>,
    /// Whether a fetch is at the broker.
    is_fetching: bool,
}

impl ShareSession {
    fn partitions_of(&mut self, request: &ShareRequest) -> Vec<TopicIdPartition> {
        let Body::Fetch(fetch) = &request.body else { return request.partitions() };
        self.owner = fetch.member_id.clone().map(|member| (request.group(), member));
        self.partitions.retain(|id| fetch.share_session_epoch != 0 && !is_forgotten(fetch, *id));
        self.partitions.extend(request.partitions());
        self.partitions.iter().copied().collect()
    }
}

impl Relay<'_> {
    pub(super) fn judge_other(&self, api: KafkaApi, version: i16, frame: &Bytes) -> (OtherCall, Option<Hit>) {
        let request = ShareRequest::decode(api, frame.clone());
        if api.is_decoded() && request.is_none() {
            self.cluster.shares.borrow_mut().unreadable.get_or_insert((api, version));
        }
        let partitions =
            request.as_ref().map(|own| self.share_session.borrow_mut().partitions_of(own)).unwrap_or_default();
        let selects = |rule: &Rule| {
            let is_meant = |id: &TopicIdPartition| {
                rule.partition.is_none_or(|own| own == id.partition)
                    && rule
                        .topic
                        .as_ref()
                        .is_none_or(|own| self.cluster.topic_name(id.topic).is_some_and(|name| name == **own))
            };
            rule.version.is_none_or(|own| own == version)
                && rule
                    .group
                    .as_ref()
                    .is_none_or(|own| request.as_ref().is_some_and(|request| request.group() == **own))
                && (rule.topic.is_none() && rule.partition.is_none() || partitions.iter().any(is_meant))
        };
        let ends = (self.sender, self.broker);
        let (hit, effect) =
            self.cluster.armed.borrow_mut().judge_other(ends, Api::OfKafka(api), &self.client_id, selects).unzip();
        (OtherCall { request, partitions, effect }, hit)
    }

    /// Returns the response, or `None` if the connection ends.
    pub(super) async fn exchange_other(
        &self,
        call: &Call,
        other: &OtherCall,
        upstream: &mut Upstream,
    ) -> Option<Bytes> {
        let request = other.request.as_ref();
        let response = match other.effect {
            Some(Effect::Close { applied: false }) => None,
            Some(Effect::Error { applied: false, .. }) => match request?.without_effect() {
                Some((rest, frame)) => Some(self.forward(&frame, Some(&rest), upstream).await?),
                None => None,
            },
            _ => Some(self.forward(&call.frame, request, upstream).await?),
        };
        self.released(call, Wait::Response).await;
        match other.effect {
            Some(Effect::Close { .. }) => None,
            Some(Effect::Error { error, .. }) => request?.refusal(error, &other.partitions),
            Some(Effect::Throttle(time)) => throttled(&response?, time.as_millis().try_into().unwrap_or(i32::MAX)),
            Some(Effect::Delay(_)) | None => response,
        }
    }

    async fn forward(&self, frame: &[u8], request: Option<&ShareRequest>, upstream: &mut Upstream) -> Option<Bytes> {
        let asked = request.map(|request| self.cluster.see_share_request(self.sender, request));
        self.share_session.borrow_mut().is_fetching =
            request.is_some_and(|request| matches!(request.body, Body::Fetch(_)));
        write(&mut upstream.0, frame).await?;
        let response = upstream.read().await?;
        self.share_session.borrow_mut().is_fetching = false;
        if let Some((request, asked)) = request.zip(asked) {
            self.cluster.see_share_response(
                (self.sender, self.broker),
                &self.client_id,
                (request, asked),
                response.clone(),
            );
        }
        Some(response)
    }
}

impl Drop for Relay<'_> {
    /// A broker ends a share session with its connection.
    fn drop(&mut self) {
        if let ShareSession { owner: Some(owner), partitions, is_fetching } = self.share_session.take() {
            self.cluster.end_share_session(&owner, &|id| is_fetching && partitions.contains(&id));
        }
    }
}
