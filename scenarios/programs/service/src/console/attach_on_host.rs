//! The one route of the console that simulated programs have: `POST /attach`, with which a test helper asks for its topics.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use hyper::header::{CONNECTION, CONTENT_TYPE};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use serde_json::json;
use tribunal_contract::NodeId;
use tribunal_hosts::{Stream, clock};
use tribunal_protocol::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use tribunal_protocol::{ErrorCode, RequestBody};
use tribunal_world::external::Control;

use super::attach::{AttachError, WITHIN, deletion};
use crate::run::handle::Handle;

/// The address at which simulated programs reach the console's `POST /attach`.
pub const ADDRESS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 19_089);
const POLL: Duration = Duration::from_millis(50);
/// A request with a longer body is refused.
const MAX_REQUEST: usize = 1 << 20;

/// Serves the one request of a connection.
pub(crate) async fn serve(stream: Stream, run: Handle) -> hyper::Result<()> {
    let mut server = http1::Builder::new();
    // The bytes of a response are an input of a simulated program. A date would make them differ from run to run.
    server.auto_date_header(false).title_case_headers(true).half_close(true);
    server.serve_connection(TokioIo::new(stream), service_fn(|request| respond(request, &run))).await
}

async fn respond(request: Request<Incoming>, run: &Handle) -> hyper::http::Result<Response<String>> {
    let attached = async { attach(run, flags_in(request).await?).await };
    let (status, body) = match attached.await {
        Ok(()) => (StatusCode::OK, json!({ "done": "attached" })),
        Err(why) => (StatusCode::BAD_REQUEST, json!({ "error": why.to_string() })),
    };
    let head = Response::builder().status(status).header(CONTENT_TYPE, "application/json").header(CONNECTION, "close");
    head.body(body.to_string())
}

/// The flags of `serve` that a request has.
async fn flags_in(request: Request<Incoming>) -> Result<Vec<String>, AttachError> {
    let is_attach = request.method() == Method::POST && request.uri() == "/attach";
    let body = Limited::new(request.into_body(), MAX_REQUEST).collect().await;
    let body = body.map_err(AttachError::UnreadableRequest)?;
    if !is_attach {
        return Err(AttachError::OnlyTopicsWhenSimulated);
    }
    let flags = serde_json::from_slice(&body.to_bytes());
    flags.map_err(|_| AttachError::NoFlags)
}

async fn attach(run: &Handle, flags: Vec<String>) -> Result<(), AttachError> {
    for (topic, is_first) in run.with(move |context, run| context.topics_to_attach(run, &flags)).await? {
        if !is_first {
            change(run, &topic, (6, deletion(&topic).into()), false).await?;
        }
        let creation = CreateTopicsRequest { topics: vec![topic.clone()], timeout_ms: 10_000, ..Default::default() };
        change(run, &topic, (7, creation.into()), true).await?;
    }
    Ok(())
}

/// Sends a request to the active controller until every running broker knows that the topic `exists`, or that it does not.
async fn change(
    run: &Handle,
    topic: &CreatableTopic,
    request: (i16, RequestBody),
    exists: bool,
) -> Result<(), AttachError> {
    let began = clock::now();
    while clock::since(began) < WITHIN {
        let (name, (version, body)) = (topic.name.clone(), request.clone());
        let attempt = move |_: &_, run: &mut Control<'_, '_>| {
            let knows = |broker: &tribunal_core::Broker| {
                broker.image().is_some_and(|image| image.topics().any(|topic| topic.name == name) == exists)
            };
            if run.brokers().all(knows) {
                return Ok(true);
            }
            let active = run.brokers().find(|broker| broker.is_active_controller() && !knows(broker));
            let active = active.map(|broker| NodeId(broker.config().node_id as u32));
            let mut error = ErrorCode::None;
            if let Some(response) = active.and_then(|node| run.ask(node, version, body)).flatten() {
                response.for_each_error(&mut |code| error = ErrorCode::from_code(code));
            }
            match error {
                ErrorCode::InvalidPartitions | ErrorCode::InvalidTopicException => Err(error),
                _ => Ok(false),
            }
        };
        if run.with(attempt).await.map_err(|code| AttachError::CreationRefused { topic: topic.name.clone(), code })? {
            return Ok(());
        }
        clock::sleep(POLL).await;
    }
    Err(AttachError::CreationTimedOut { topic: topic.name.clone(), limit: WITHIN })
}
