//! The way of a change to the leader: the same request below `/passed-on/TOKEN/MEMBER`, answered with a [`Relayed`].
//!
//! The token is a random number of the leader's process. A registry of another cluster may have taken over the leader's port,
//! and two of our clusters that were started alike give the same member ids.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use axum::http::request::Parts;
use tokio::sync::watch;
use tribunal_http::Endpoint;
use tribunal_protocol::Str;
use tribunal_registry::Refusal;
use tribunal_registry_node::{Elected, Relayed};

use super::Access;

const PREFIX: &str = "/passed-on/";
const CONNECT_WITHIN: Duration = Duration::from_secs(1);

/// What a registry knows of the election.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Standing {
    token: Str,
    pub(crate) member: Str,
    /// The leader, if it is another registry.
    pub(crate) leader: Option<Elected>,
}

impl Standing {
    /// The standing of a new registry.
    pub(crate) fn new() -> Standing {
        let token = format!("{:016x}", RandomState::new().hash_one(()));
        Standing { token: token.into(), member: Str::new(), leader: None }
    }

    /// The address for the election, of a registry that others reach at `host:port`.
    pub(crate) fn address(&self, advertised: &str) -> Str {
        format!("{advertised}{PREFIX}{}", self.token).into()
    }

    /// The `host:port` of the leader, if it is another registry.
    pub(crate) fn leader_at(&self) -> Option<&str> {
        self.leader.as_ref().map(host_and_port)
    }

    /// The original path of a request that was passed on to this member.
    pub(super) fn passed_on<'p>(&self, path: &'p str) -> Option<&'p str> {
        let path = path.strip_prefix(PREFIX)?.strip_prefix(self.token.as_str())?;
        let (member, path) = path.strip_prefix('/')?.split_once('/')?;
        (!member.is_empty() && member == self.member.as_str()).then_some(path)
    }
}

fn host_and_port(leader: &Elected) -> &str {
    leader.address.as_str().split('/').next().unwrap_or_default()
}

/// Logs that a change does not get to the leader. Nothing else shows a wrong address.
fn missed(why: &str) {
    tracing::warn!("the leader is not reached, so a change is decided here: {why}; if it runs, check its --advertised");
}

/// The leader's answer to a change. `None` if no leader has taken it, so that it can be decided here.
pub(super) async fn pass_on(
    access: &Access,
    mut standing: watch::Receiver<Standing>,
    request: &Parts,
    content: &[u8],
) -> Option<Result<Relayed, Refusal>> {
    let leader = standing.borrow().leader.clone()?;
    let url = format!("{}://{}/{}", access.scheme(), leader.address, leader.member);
    let mut endpoint = Endpoint::new(&url, "application/json")?;
    if let Some(tls) = &access.security.tls {
        endpoint = endpoint.with_tls(tls.peer().clone());
    }
    if let Some(users) = &access.security.users {
        endpoint = endpoint.with_basic_auth(users.first().clone());
    }
    let stream = endpoint.connect(CONNECT_WITHIN).await;
    let stream = stream.inspect_err(|why| missed(why)).ok()?;
    let (path, body) = (request.uri.path_and_query()?.as_str(), String::from_utf8_lossy(content).into_owned());
    let answer = tokio::select! {
        answer = endpoint.ask_on(stream, request.method.as_str(), path, body) => {
            answer.inspect_err(|why| tracing::warn!("cannot forward a change to {why}")).ok()
        }
        _ = standing.wait_for(|now| now.leader.as_ref() != Some(&leader)) => None,
    };
    match answer {
        Some((status @ 400..500, _)) => {
            missed(&format!("another process answers at {} with status {status}", host_and_port(&leader)));
            None
        }
        answer => {
            let relayed = answer.and_then(|(_, text)| Relayed::decode(&text));
            match relayed {
                Some(_) => tracing::debug!("the leader at {} has answered a change", host_and_port(&leader)),
                None => tracing::warn!("the leader at {} has not answered a change", host_and_port(&leader)),
            }
            Some(relayed.ok_or_else(Refusal::forwarding))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_process_with_the_member_id_takes_no_change() {
        let [leader, stranger] = [(); 2].map(|()| Standing { member: "member-1".into(), ..Standing::new() });
        let path = format!("{}/member-1/subjects/x", leader.address(""));
        assert_eq!(leader.passed_on(&path), Some("subjects/x"));
        assert_eq!(stranger.passed_on(&path), None);
    }
}
