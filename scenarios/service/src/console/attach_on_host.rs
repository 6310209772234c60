//! The one route of the console that simulated programs have: `POST /attach`, with which a test helper asks for its topics.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tribunal_contract::NodeId;
use tribunal_hosts::{LEAVE_OUT, Stream, clock};
use tribunal_protocol::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use tribunal_protocol::{ErrorCode, RequestBody};
use tribunal_world::external::Control;

use super::attach::{WITHIN, deletion};
use crate::run::handle::Handle;

pub const ADDRESS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 19_089);
const POLL: Duration = Duration::from_millis(50);
/// A longer request is refused.
const MAX_REQUEST: usize = 1 << 20;

/// Serves the one request of a connection.
pub(crate) async fn serve(mut stream: Stream, run: Handle) -> Option<()> {
    let mut bytes = Vec::new();
    let flags = loop {
        stream.read_buf(&mut bytes).await.ok().filter(|read| *read > 0)?;
        if let Some(flags) = flags_in(&bytes) {
            break flags;
        }
    };
    let (status, body) = match async { attach(&run, flags?).await }.await {
        Ok(()) => ("200 OK", json!({ "done": "attached" }).to_string()),
        Err(why) => ("400 Bad Request", json!({ "error": why }).to_string()),
    };
    let head = format!("HTTP/1.1 {status}\r\nContent-Type: application/json\r\nConnection: close");
    stream.write_all(format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).as_bytes()).await.ok()
}

/// The flags of `serve` that a request has. `None` while it is incomplete.
fn flags_in(bytes: &[u8]) -> Option<Result<Vec<String>, String>> {
    let mut headers = [httparse::EMPTY_HEADER; 64];
    let mut request = httparse::Request::new(&mut headers);
    let body = match request.parse(bytes) {
        Ok(_) if bytes.len() > MAX_REQUEST => return Some(Err("the request is longer than 1 MiB".to_owned())),
        Ok(httparse::Status::Complete(start)) => &bytes[start..],
        Ok(httparse::Status::Partial) => return None,
        Err(error) => return Some(Err(format!("this is no HTTP request: {error}"))),
    };
    let length = request.headers.iter().find(|header| header.name.eq_ignore_ascii_case("content-length"));
    let body = body.get(..length.and_then(|header| str::from_utf8(header.value).ok()?.parse().ok()).unwrap_or(0))?;
    Some(match (request.method, request.path) {
        (Some("POST"), Some("/attach")) => {
            serde_json::from_slice(body).map_err(|_| "send the flags of `serve` as a JSON array of strings".to_owned())
        }
        _ => Err(format!(
            "a simulated test can get its topics, but cannot inject faults, wait or look at the cluster; {LEAVE_OUT}"
        )),
    })
}

async fn attach(run: &Handle, flags: Vec<String>) -> Result<(), String> {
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
async fn change(run: &Handle, topic: &CreatableTopic, request: (i16, RequestBody), exists: bool) -> Result<(), String> {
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
                ErrorCode::InvalidPartitions | ErrorCode::InvalidTopicException => Err(error.sentence()),
                _ => Ok(false),
            }
        };
        if run.with(attempt).await.map_err(|why| format!("cannot create the topic {}: {why}", topic.name))? {
            return Ok(());
        }
        clock::sleep(POLL).await;
    }
    Err(format!(
        "cannot create the topic {} within {WITHIN:?}; check that enough brokers run for its replicas",
        topic.name
    ))
}
