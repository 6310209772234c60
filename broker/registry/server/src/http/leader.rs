//! The way of a change to the leader: the same request below `/passed-on/MEMBER`, answered with a [`Relayed`].

use std::time::Duration;

use axum::http::request::Parts;
use tokio::sync::watch;
use tribunal_http::Endpoint;
use tribunal_protocol::Str;
use tribunal_registry::Refusal;
use tribunal_registry_node::{Elected, Relayed};

const PREFIX: &str = "/passed-on/";
const CONNECT_WITHIN: Duration = Duration::from_secs(1);

/// What a registry knows of the election.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Standing {
    pub(crate) member: Str,
    /// The leader, if it is another registry.
    pub(crate) leader: Option<Elected>,
}

impl Standing {
    /// The original path of a request that was passed on to this member.
    pub(super) fn passed_on<'p>(&self, path: &'p str) -> Option<&'p str> {
        let (member, path) = path.strip_prefix(PREFIX)?.split_once('/')?;
        (!member.is_empty() && member == self.member.as_str()).then_some(path)
    }
}

/// The leader's answer to a change. `None` if no leader has taken it, so that it can be decided here.
pub(super) async fn pass_on(
    mut standing: watch::Receiver<Standing>,
    request: &Parts,
    content: &[u8],
) -> Option<Result<Relayed, Refusal>> {
    let leader = standing.borrow().leader.clone()?;
    let endpoint = Endpoint::new(&format!("http://{}{PREFIX}{}", leader.address, leader.member), "application/json")?;
    let stream = endpoint.connect(CONNECT_WITHIN).await;
    let stream = stream.inspect_err(|why| tracing::info!("the leader is not reached: {why}")).ok()?;
    let (path, body) = (request.uri.path_and_query()?.as_str(), String::from_utf8_lossy(content).into_owned());
    let answer = tokio::select! {
        answer = endpoint.ask_on(stream, request.method.as_str(), path, body) => answer.ok(),
        _ = standing.wait_for(|now| now.leader.as_ref() != Some(&leader)) => None,
    };
    match answer {
        // Another process has the address now.
        Some((400..500, _)) => None,
        answer => Some(answer.and_then(|(_, text)| Relayed::decode(&text)).ok_or_else(Refusal::forwarding)),
    }
}
