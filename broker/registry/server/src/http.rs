//! HTTP around the registry: bodies in, answers out, bounded memory.

mod access;
mod bodies;
mod leader;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request as HttpRequest, State};
use axum::http::header::{ACCEPT, CONTENT_TYPE, WWW_AUTHENTICATE};
use axum::http::{HeaderMap, Method};
use axum::response::Response;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot, watch};
use tribunal_registry::{Answer, Refusal, Request};
use tribunal_registry_node::Relayed;

pub use self::access::Access;
use self::access::Handshakes;
use self::bodies::Bodies;
pub(crate) use self::leader::Standing;
use crate::Outages;

/// The number of requests on their way to the registry's machine. The machine itself bounds those that wait in it.
pub(crate) const IN_TRANSIT: usize = 1_024;

/// A task, and where its answer goes.
pub(crate) type Asked = (Task, oneshot::Sender<Answer>);

/// What the registry is to do.
pub(crate) enum Task {
    /// Answer a client.
    Decide(Request),
    /// Answer another registry.
    Lead(Request),
    /// Give the leader's answer to a client.
    Relay(Relayed),
}

#[derive(Clone)]
struct Gate {
    access: Arc<Access>,
    requests: mpsc::Sender<Asked>,
    bodies: Arc<Bodies>,
    outages: Arc<Outages>,
    standing: watch::Receiver<Standing>,
}

/// Serves until the task is aborted.
pub(crate) async fn serve(
    listener: TcpListener,
    requests: mpsc::Sender<Asked>,
    standing: watch::Receiver<Standing>,
    outages: Arc<Outages>,
    access: Access,
) {
    serve_through(listener, Gate { access: Arc::new(access), requests, bodies: Arc::default(), outages, standing })
        .await;
}

async fn serve_through(listener: TcpListener, gate: Gate) {
    let listener = Handshakes { listener, access: gate.access.clone(), pending: Default::default() };
    let service = Router::new().fallback(handle).with_state(gate);
    if let Err(error) = axum::serve(listener, service).await {
        tracing::error!(%error, "the registry does not serve any more");
    }
}

async fn handle(State(gate): State<Gate>, request: HttpRequest) -> Response {
    let accepts = accepted(request.headers());
    let is_schema = request.uri().path().ends_with("/schema");
    let answer = match ask(&gate, request).await {
        Ok(answer) => answer,
        Err(refusal) => refusal.into(),
    };
    let content = if is_schema && answer.status == 200 { "application/json" } else { accepts };
    let mut response = Response::builder().status(answer.status);
    if answer.status != 204 {
        response = response.header(CONTENT_TYPE, content);
    }
    if answer.status == 401 {
        response = response.header(WWW_AUTHENTICATE, r#"Basic realm="schema registry""#);
    }
    response.body(Body::from(answer.body)).expect("the status and the header are sound")
}

async fn ask(gate: &Gate, request: HttpRequest) -> Result<Answer, Refusal> {
    gate.access.check(request.headers())?;
    if gate.outages.refuses() {
        return Err(Refusal::http(503, "HTTP 503 Service Unavailable"));
    }
    let (parts, body) = request.into_parts();
    let has_body = matches!(parts.method, Method::POST | Method::PUT);
    if has_body && !is_json(&parts.headers) {
        return Err(Refusal::http(415, "HTTP 415 Unsupported Media Type"));
    }
    // The memory is held until the answer, because the parsed request is as large as its body.
    let (content, _memory) = gate.bodies.read(if has_body { body } else { Body::empty() }).await?;
    let (path, query) = (parts.uri.path(), parts.uri.query().unwrap_or_default());
    let passed_on = gate.standing.borrow().passed_on(path);
    let request = Request::new(parts.method.as_str(), passed_on.unwrap_or(path), query, &content)?;
    let task = if passed_on.is_some() {
        Task::Lead(request)
    } else if request.is_write()
        && let Some(relayed) = leader::pass_on(&gate.access, gate.standing.clone(), &parts, &content).await
    {
        Task::Relay(relayed?)
    } else {
        Task::Decide(request)
    };
    drop(content);
    let (answer, answered) = oneshot::channel();
    let gone = || Refusal::http(503, "the registry is stopping");
    gate.requests.send((task, answer)).await.map_err(|_| gone())?;
    answered.await.map_err(|_| gone())
}

/// Whether the body is JSON, by its type. A request without one counts, as curl's.
fn is_json(headers: &HeaderMap) -> bool {
    const TYPES: [&str; 5] = [
        "application/vnd.schemaregistry.v1+json",
        "application/vnd.schemaregistry+json",
        "application/json",
        "application/octet-stream",
        // curl's default for --data.
        "application/x-www-form-urlencoded",
    ];
    let Some(content) = headers.get(CONTENT_TYPE).and_then(|content| content.to_str().ok()) else { return true };
    let bare = content.split(';').next().unwrap_or_default().trim();
    bare.is_empty() || TYPES.iter().any(|known| known.eq_ignore_ascii_case(bare))
}

/// The type of the answer: the first one that the client accepts.
fn accepted(headers: &HeaderMap) -> &'static str {
    const TYPES: [&str; 3] =
        ["application/vnd.schemaregistry.v1+json", "application/vnd.schemaregistry+json", "application/json"];
    let accept = headers.get(ACCEPT).and_then(|accept| accept.to_str().ok()).unwrap_or_default();
    let mut wanted = accept.split(',').map(|one| one.split(';').next().unwrap_or_default().trim());
    wanted.find_map(|one| TYPES.into_iter().find(|known| *known == one)).unwrap_or(TYPES[0])
}
