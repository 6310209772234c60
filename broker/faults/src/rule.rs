//! Which requests a fault affects, and what happens to them.

use std::time::Duration;

use tribunal_protocol::{ApiKey, ErrorCode, RequestBody, ResponseBody, Str, Uuid};

use crate::partial::{merge, part};
use crate::refusal::{is_session_error, refuse, throttle};
use crate::selectors::{groups, partitions, whole_topics};

/// The number of names of each kind that get a number.
const MAX_NAMES: usize = 1_024;

/// What happens to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The connection is closed without an answer.
    Close {
        /// Whether the request takes effect first.
        applied: bool,
    },
    /// The broker receives the request later.
    Delay(Duration),
    /// The answer is this error, for every partition of the request.
    Error {
        /// The error.
        error: ErrorCode,
        /// Whether the request takes effect first.
        applied: bool,
    },
    /// The answer tells the client to be quiet for this time, as a quota does (KIP-219).
    Throttle(Duration),
}

/// What a connection does with a request.
#[derive(Debug, Default)]
pub struct Verdict {
    /// How long the request is held back.
    pub delay: Option<Duration>,
    /// What the broker gets of a request that has failed in part.
    pub rest: Option<RequestBody>,
    /// Whether the broker does not get the request.
    pub dropped: bool,
    /// What takes the place of the answer.
    pub instead: Option<Instead>,
}

/// What takes the place of an answer.
#[derive(Debug)]
pub enum Instead {
    /// The connection is closed.
    Close,
    /// Another answer.
    Answer(Box<ResponseBody>),
    /// The broker's response, with these errors in it.
    Merge(Box<ResponseBody>),
    /// The broker's answer, with this throttle time in milliseconds.
    Throttle(i32),
}

impl Instead {
    /// Changes the broker's response. False if the connection closes in its place.
    pub fn apply(self, response: &mut ResponseBody) -> bool {
        match self {
            Instead::Close => return false,
            Instead::Answer(other) => *response = *other,
            Instead::Merge(errors) => merge(response, *errors),
            Instead::Throttle(millis) => throttle(response, millis),
        }
        true
    }
}

impl Verdict {
    /// Makes a request into what the broker gets of it. Returns whether that may differ.
    pub fn forward(&mut self, request: &mut RequestBody) -> bool {
        let fails = matches!(self.instead, Some(Instead::Answer(_) | Instead::Merge(_)));
        match (self.rest.take(), request) {
            (Some(rest), request) => *request = rest,
            // A broker does not wait for records once a partition has an error.
            (None, RequestBody::Fetch(fetch)) if fails => fetch.max_wait_ms = 0,
            _ => return false,
        }
        true
    }
}

/// Names in order of first appearance. A fault calls the first one `#1`.
#[derive(Clone, Debug, Default)]
pub struct Names {
    /// Client ids.
    pub clients: Vec<String>,
    /// Topics.
    pub topics: Vec<String>,
    /// Groups and transactional ids.
    pub groups: Vec<String>,
}

impl Names {
    /// Adds the names of a request.
    pub fn note(&mut self, client: &str, topics: &[String], groups: &[String]) {
        let client = [client.to_owned()];
        for (known, named) in [(&mut self.clients, &client[..]), (&mut self.topics, topics), (&mut self.groups, groups)]
        {
            for name in named {
                if known.len() < MAX_NAMES && !known.contains(name) {
                    known.push(name.clone());
                }
            }
        }
    }
}

/// Whether a fault's selector means this name: literally, or as `#N`, the Nth of `known`.
fn selects(selector: &str, name: &str, known: &[String]) -> bool {
    let numbered = || known.get(selector.strip_prefix('#')?.parse::<usize>().ok()?.checked_sub(1)?);
    selector == name || numbered().is_some_and(|known| known == name)
}

/// A request on its way to a broker.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// Its `client.id`.
    pub client_id: &'a str,
    /// Its API.
    pub api: ApiKey,
    /// Its version.
    pub version: i16,
    /// `None` for a version that our codec lacks. Such a request can be delayed or cut off, but not refused.
    pub body: Option<&'a RequestBody>,
    /// Gives the name of a topic.
    pub topic_name: &'a dyn Fn(Uuid) -> Option<Str>,
}

/// A fault of some requests.
#[derive(Clone, Debug)]
pub struct Rule {
    /// The API.
    pub api: ApiKey,
    /// The version. `None` for any.
    pub version: Option<i16>,
    /// The name of a topic in the request. `None` for any request.
    pub topic: Option<String>,
    /// The number of a partition in the request, of `topic` if that is given.
    pub partition: Option<i32>,
    /// The group or the transactional id that the request is about.
    pub group: Option<String>,
    /// The client id.
    pub client_id: Option<String>,
    /// The first matching request that is struck, from 1.
    pub nth: u64,
    /// The number of requests that are struck from there on.
    pub times: u64,
    /// What happens to them.
    pub effect: Effect,
    /// Whether an error is only for `topic` and `partition`.
    pub partial: bool,
    /// The share of the matching requests that count for `nth` and `times`, from 1 to 100.
    pub percent: u64,
}

impl Rule {
    /// The number of affected requests among so many matching ones.
    pub fn affected(&self, matched: u64) -> u64 {
        (matched * self.percent).div_ceil(100).saturating_sub(self.nth - 1).min(self.times)
    }

    /// Whether it affects the matching request that follows so many.
    pub fn affects_next(&self, matched: u64) -> bool {
        self.affected(matched + 1) > self.affected(matched)
    }

    /// Whether a request counts for `nth` and `times`.
    pub fn matches(&self, request: Request<'_>, known: &Names) -> bool {
        let is_whole = self.topic.is_none() && self.partition.is_none();
        let has_subject = |body| {
            let names_group = |wanted| groups(body).iter().any(|group| selects(wanted, group, &known.groups));
            let mut topics = partitions(body).into_iter().chain(whole_topics(body));
            self.group.as_deref().is_none_or(names_group)
                && (is_whole || topics.any(|(topic, id, indexes)| self.selects(request, known, (&topic, id), &indexes)))
        };
        let needs_no_body =
            is_whole && self.group.is_none() && matches!(self.effect, Effect::Close { .. } | Effect::Delay(_));
        // librdkafka may first ask only for the brokers. That response has no topic to carry an error.
        let is_immune = matches!((self.effect, request.body), (Effect::Error { .. }, Some(RequestBody::Metadata(body)))
            if request.version > 0 && body.topics.as_ref().is_some_and(Vec::is_empty));
        self.api == request.api
            && !is_immune
            && self.version.is_none_or(|wanted| wanted == request.version)
            && self.client_id.as_deref().is_none_or(|wanted| selects(wanted, request.client_id, &known.clients))
            && request.body.map_or(needs_no_body, has_subject)
    }

    fn selects(&self, request: Request<'_>, known: &Names, (topic, id): (&Str, Uuid), partitions: &[i32]) -> bool {
        let topic = if topic.is_empty() { (request.topic_name)(id).unwrap_or_default() } else { topic.clone() };
        self.topic.as_deref().is_none_or(|wanted| selects(wanted, &topic, &known.topics))
            && self.partition.is_none_or(|wanted| partitions.contains(&wanted))
    }

    /// What happens to an affected request.
    pub fn verdict(&self, request: Request<'_>, known: &Names) -> Option<Verdict> {
        let Request { version, body, .. } = request;
        let side =
            |selected| part(body?, &|topic, id, index| self.selects(request, known, (topic, id), &[index]) == selected);
        Some(match self.effect {
            Effect::Close { applied } => {
                Verdict { dropped: !applied, instead: Some(Instead::Close), ..Verdict::default() }
            }
            Effect::Delay(delay) => Verdict { delay: Some(delay), ..Verdict::default() },
            Effect::Error { error, applied } if self.partial && !is_session_error(error) && side(false).is_some() => {
                let errors = refuse(&side(true)?, version, error)?;
                // A fetch changes nothing, and its session must see all of it.
                let rest = side(false).filter(|_| !applied && self.api != ApiKey::Fetch);
                Verdict { rest, instead: Some(Instead::Merge(errors.into())), ..Verdict::default() }
            }
            Effect::Error { error, applied } if let RequestBody::Metadata(request) = body? => {
                // Without its topics the request creates none.
                let mut rest = request.clone();
                rest.topics.iter_mut().filter(|_| !applied).for_each(Vec::clear);
                let instead = Some(Instead::Merge(refuse(body?, version, error)?.into()));
                Verdict { rest: Some(rest.into()), instead, ..Verdict::default() }
            }
            Effect::Error { error, applied } => {
                // The client advances its session's epoch, so the broker must do so too.
                let applied = applied || matches!(body?, RequestBody::Fetch(fetch) if fetch.session_epoch > 0);
                // An API whose errors cannot be told loses its connection, as Kafka does after a wrong request.
                let answer = refuse(body?, version, error).map_or(Instead::Close, |body| Instead::Answer(body.into()));
                Verdict { dropped: !applied, instead: Some(answer), ..Verdict::default() }
            }
            Effect::Throttle(time) => {
                let millis = time.as_millis().min(i32::MAX as u128) as i32;
                Verdict { instead: Some(Instead::Throttle(millis)), ..Verdict::default() }
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use tribunal_protocol::messages::MetadataRequest;

    use super::*;

    #[test]
    fn an_error_is_not_spent_on_a_metadata_request_without_topics() {
        let matches = |effect, version, topics| {
            let (api, body) = (ApiKey::Metadata, MetadataRequest { topics, ..Default::default() }.into());
            let rule = Rule {
                api,
                version: None,
                topic: None,
                partition: None,
                group: None,
                client_id: None,
                nth: 1,
                times: 1,
                effect,
                partial: false,
                percent: 100,
            };
            rule.matches(
                Request { client_id: "c", api, version, body: Some(&body), topic_name: &|_| None },
                &Names::default(),
            )
        };
        let error = Effect::Error { error: ErrorCode::LeaderNotAvailable, applied: false };
        assert!(!matches(error, 12, Some(Vec::new())));
        assert!(matches(error, 0, Some(Vec::new())), "in version 0 that means all topics");
        assert!(matches(error, 12, None) && matches(error, 12, Some(vec![Default::default()])));
        assert!(matches(Effect::Close { applied: false }, 12, Some(Vec::new())));
    }
}
