//! Which code writes each topic, reads it, or joins a group. The stacks at the first such requests show that.

use std::path::PathBuf;

use tribunal_contract::SortedMap;
use tribunal_hosts::calling_code::{CallingCode, Side, calling_code, only_send};
use tribunal_process::{Act, Followed, Runtime, SendKey, Transfer};
use tribunal_protocol::frame::MAX_FRAME;
use tribunal_protocol::{ApiKey, Frames, RequestBody, Str, Uuid, decode_request};
use tribunal_sim::stable_hash;

use crate::client_use::{ClientUse, Subject};

/// The sends and the commits of one kind whose stacks are taken, because each may come from another line. Those of the JVM and of
/// Node cost most.
const SAMPLES: usize = 8;
const COSTLY_SAMPLES: usize = 3;

/// The group for which each place of the application polls, where it has been the only candidate.
#[derive(Default)]
struct PollLoops(SortedMap<String, Subject>);

impl PollLoops {
    /// Chooses among the threads that are in a client. `None` if they do not tell whose request it is.
    fn choose(&mut self, mut candidates: Vec<CallingCode>, subject: &Subject) -> Option<CallingCode> {
        if let Subject::Group(_) = subject {
            candidates.retain(|code| self.0.get(&code.place).is_none_or(|group| group == subject));
            if let [only] = &candidates[..]
                && !only.is_of_test
            {
                self.0.insert(only.place.clone(), subject.clone());
            }
        }
        let has_both = candidates.iter().any(|code| code.is_of_test) && candidates.iter().any(|code| !code.is_of_test);
        // The group with which the topic is read decides then.
        if has_both && matches!(subject, Subject::Reads(_)) {
            return None;
        }
        candidates.into_iter().min_by_key(|code| code.is_of_test)
    }
}

/// A request during which the code that has asked for it is likely to be waiting.
#[derive(Hash)]
struct TellingRequest {
    api: ApiKey,
    client: String,
    subjects: Vec<Subject>,
}

/// What the requests have in common of which only the first few need their stacks. `None` for a send that needs none.
pub fn key_for_stacks(sent: &[u8], runtime: Option<Runtime>) -> Option<SendKey> {
    let request = TellingRequest::of(sent, &SortedMap::new())?;
    // The stacks of Node take seconds, and at these requests no function of the user waits.
    let is_useless_in_node = matches!(request.api, ApiKey::Fetch | ApiKey::ListOffsets | ApiKey::Metadata);
    if runtime == Some(Runtime::Node) && is_useless_in_node {
        return None;
    }
    let is_costly = matches!(runtime, Some(Runtime::Jvm | Runtime::Node));
    let samples = match request.api {
        ApiKey::OffsetCommit | ApiKey::Produce if is_costly => COSTLY_SAMPLES,
        ApiKey::OffsetCommit | ApiKey::Produce => SAMPLES,
        _ => 1,
    };
    Some(SendKey { hash: stable_hash(&request), samples })
}

/// What the stacks of a run show. `topics` has the name of each topic's id, and `files` are those that the run has read.
pub(super) fn client_uses(followed: &Followed, topics: &SortedMap<Uuid, String>, files: &[PathBuf]) -> Vec<ClientUse> {
    let mut uses = Vec::new();
    let mut loops = PollLoops::default();
    let mut counts = SortedMap::<_, usize>::new();
    for activity in &followed.activities {
        let Act::Connection(_, Transfer::Sent(sent)) = &activity.what else { continue };
        let Some(stacks) = followed.stacks.get(&activity.call) else { continue };
        let Some(TellingRequest { api, client, subjects }) = TellingRequest::of(sent, topics) else { continue };
        for subject in subjects {
            let nth = counts.entry((api, client.clone(), subject.clone())).or_default();
            *nth += 1;
            // Other requests also name the topics of earlier calls.
            if *nth > 1 && !matches!(api, ApiKey::OffsetCommit | ApiKey::Produce) {
                continue;
            }
            let side = match subject {
                Subject::Writes(_) => Side::Producer,
                _ if api == ApiKey::OffsetCommit => Side::Commit,
                _ => Side::Consumer,
            };
            let code = loops.choose(calling_code(stacks, activity.thread, side, files), &subject);
            let mut found = ClientUse {
                client: client.clone(),
                subject,
                api: api.name().to_owned(),
                nth: *nth,
                is_of_test: code.as_ref().map(|code| code.is_of_test),
                awaits_sends: code.as_ref().is_some_and(|code| code.awaits_sends),
                place: code.map(|code| code.place),
            };
            let lacks_send = side == Side::Producer && (found.place.is_none() || found.awaits_sends);
            if lacks_send
                && found.is_of_test != Some(true)
                && let Some(send) = only_send(files)
            {
                (found.place, found.awaits_sends) = (Some(send), false);
            }
            uses.push(found);
        }
    }
    uses
}

impl TellingRequest {
    /// The first request in the bytes of one send, if it is of that kind.
    fn of(sent: &[u8], topics: &SortedMap<Uuid, String>) -> Option<TellingRequest> {
        let mut frames = Frames::new(MAX_FRAME);
        frames.received().extend_from_slice(sent);
        let (header, body) = decode_request(frames.next_frame().ok()??).ok()?;
        let client = header.client_id.unwrap_or_default().to_string();
        let topic = |name: &Str, id: Uuid| match topics.get(&id) {
            _ if !name.is_empty() => name.to_string(),
            Some(known) => known.clone(),
            None => format!("{id:?}"),
        };
        let subjects = match &body {
            RequestBody::ConsumerGroupHeartbeat(beat) => vec![Subject::Group(beat.group_id.to_string())],
            RequestBody::Fetch(fetch) => {
                Vec::from_iter(fetch.topics.iter().map(|one| Subject::Reads(topic(&one.topic, one.topic_id))))
            }
            RequestBody::JoinGroup(join) => vec![Subject::Group(join.group_id.to_string())],
            RequestBody::ListOffsets(list) => {
                Vec::from_iter(list.topics.iter().map(|one| Subject::Reads(one.name.to_string())))
            }
            // Java's first `send` to a topic waits for its metadata, even if its caller never waits for the result.
            RequestBody::Metadata(metadata) if client.contains("producer") => {
                let names = metadata.topics.iter().flatten().filter_map(|one| one.name.as_ref());
                Vec::from_iter(names.map(|name| Subject::Writes(name.to_string())))
            }
            RequestBody::OffsetCommit(commit) => vec![Subject::Group(commit.group_id.to_string())],
            RequestBody::Produce(produce) => {
                Vec::from_iter(produce.topic_data.iter().map(|one| Subject::Writes(topic(&one.name, one.topic_id))))
            }
            _ => Vec::new(),
        };
        (!subjects.is_empty()).then(|| TellingRequest { api: body.api_key(), client, subjects })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loop_that_polls_for_one_group_owns_no_other() {
        let code = |place: &str, is_of_test| CallingCode { is_of_test, place: place.into(), awaits_sends: false };
        let (relay, test) = (code("relay.py:9", false), code("test_relay.py:5", true));
        let both = vec![relay.clone(), test.clone()];
        let group = |name: &str| Subject::Group(name.into());
        assert_eq!(PollLoops::default().choose(both.clone(), &group("check")), Some(relay.clone()));

        let mut loops = PollLoops::default();
        loops.choose(vec![relay.clone()], &group("relay"));
        assert_eq!(loops.choose(both.clone(), &group("check")), Some(test));
        assert_eq!(loops.choose(both.clone(), &group("relay")), Some(relay));
        assert_eq!(loops.choose(both, &Subject::Reads("out".into())), None);
    }
}
