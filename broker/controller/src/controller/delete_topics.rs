//! DeleteTopics, by name or by id (KIP-516).

use tribunal_common::BrokerConfig;
use tribunal_contract::SortedSet;
use tribunal_protocol::messages::delete_topics_response::DeletableTopicResult;
use tribunal_protocol::messages::{DeleteTopicsRequest, DeleteTopicsResponse, RemoveTopicRecord};
use tribunal_protocol::{ErrorCode, MetadataRecord, ResponseBody, Str, Uuid};

use super::Controller;

/// The error code of a topic that is not deleted, and its message.
type Refused = (ErrorCode, &'static str);

const fn refused(error: ErrorCode) -> Refused {
    (error, error.sentence())
}

impl Controller {
    /// Serves DeleteTopics. A topic that the request names twice is answered once and is not deleted.
    pub(super) fn delete_topics(
        &self,
        request: &DeleteTopicsRequest,
        version: i16,
        cfg: &BrokerConfig,
    ) -> (Vec<MetadataRecord>, ResponseBody) {
        let is_disabled = cfg.given("delete.topic.enable").is_some_and(|value| value.eq_ignore_ascii_case("false"));
        let by_name = request.topic_names.iter().map(|name| (Some(name), Uuid::ZERO));
        let by_either = request.topics.iter().map(|topic| (topic.name.as_ref(), topic.topic_id));
        let asked: Vec<(Option<&Str>, Uuid)> = by_name.chain(by_either).collect();
        let (mut seen, mut twice) = (SortedSet::new(), SortedSet::new());
        for one in &asked {
            if !seen.insert(*one) {
                twice.insert(*one);
            }
        }
        let mut results = Vec::new();
        let mut chosen: SortedSet<Uuid> = SortedSet::new();
        // Ids come first, so that of an id and a name for the same topic, the name counts as the repetition.
        let (names, ids): (Vec<_>, Vec<_>) = asked.into_iter().partition(|(name, _)| name.is_some());
        for one @ (name, id) in ids.into_iter().chain(names) {
            let refusal = match (name, id) {
                // Versions before 3 do not know the error code.
                _ if is_disabled && version < 3 => Some(refused(ErrorCode::InvalidRequest)),
                _ if is_disabled => Some(refused(ErrorCode::TopicDeletionDisabled)),
                // Each entry without name and id gets an answer of its own.
                (None, Uuid::ZERO) => Some((ErrorCode::InvalidRequest, "Neither topic name nor id were specified.")),
                (Some(_), id) if id != Uuid::ZERO => {
                    Some((ErrorCode::InvalidRequest, "You may not specify both topic name and topic id."))
                }
                _ if !seen.remove(&one) => continue,
                (Some(_), _) if twice.contains(&one) => Some((ErrorCode::InvalidRequest, "Duplicate topic name.")),
                (None, _) if twice.contains(&one) => Some((ErrorCode::InvalidRequest, "Duplicate topic id.")),
                _ => None,
            };
            let refused = |topic_id, (error, why): Refused| DeletableTopicResult {
                name: name.cloned(),
                topic_id,
                error_code: error.code(),
                error_message: Some(Str::from_static(why)),
            };
            let result = match refusal.map_or_else(|| self.find(name, id), Err) {
                Ok(topic_id) if chosen.insert(topic_id) => {
                    let name = self.image.topic(topic_id).map(|topic| topic.name.clone());
                    DeletableTopicResult { name, topic_id, error_code: 0, error_message: None }
                }
                Ok(topic_id) => {
                    results.retain(|result: &DeletableTopicResult| result.topic_id != topic_id);
                    let why = "The provided topic name maps to an ID that was already supplied.";
                    refused(topic_id, (ErrorCode::InvalidRequest, why))
                }
                Err(why) => refused(id, why),
            };
            results.push(result);
        }
        let deleted = results.iter().filter(|result| result.error_code == 0);
        let records = deleted.map(|result| RemoveTopicRecord { topic_id: result.topic_id }.into()).collect();
        (records, DeleteTopicsResponse { throttle_time_ms: 0, responses: results }.into())
    }

    /// The id of an existing topic.
    fn find(&self, name: Option<&Str>, id: Uuid) -> Result<Uuid, Refused> {
        match name {
            Some(name) => self.image.topic_id(name).ok_or(refused(ErrorCode::UnknownTopicOrPartition)),
            None => self.image.topic(id).map(|topic| topic.id).ok_or(refused(ErrorCode::UnknownTopicId)),
        }
    }
}
