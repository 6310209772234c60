//! The console's requests.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::to_bytes;
use axum::extract::{Request, State as Shared};
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use percent_encoding::percent_decode_str;
use serde_json::json;
use tokio::net::TcpListener;
use tribunal_world::external::Control;

use super::State;
use super::attach::AttachError;
use super::guard::Guard;
use super::metrics::metrics;
use super::wait::Condition;
use crate::run::context::Context;
use crate::run::handle::Handle;

const PAGE: &str = include_str!("page.html");
/// The largest body, in bytes. A fault is a few lines.
const MAX_BODY: usize = 64 << 10;
/// The time from one look at a condition to the next.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// The time that a request waits for a condition if it does not say.
const WAIT: Duration = Duration::from_secs(30);
/// The page needs nothing from elsewhere, and nobody may frame it.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; connect-src 'self'; \
                      frame-ancestors 'none'; base-uri 'none'; form-action 'none'";

/// The console, listening.
pub struct Console {
    listener: TcpListener,
    address: SocketAddr,
    guard: Guard,
}

struct Endpoint {
    guard: Guard,
    run: Handle,
}

impl Console {
    /// Listens at an address. Port 0 takes any free port.
    ///
    /// # Errors
    /// If the address is in use or not of this machine.
    pub async fn bind(address: SocketAddr) -> std::io::Result<Console> {
        let listener = TcpListener::bind(address).await?;
        let address = listener.local_addr()?;
        Ok(Console { listener, address, guard: Guard::new(address) })
    }

    /// The address of its page, with the token if one is needed.
    pub fn url(&self) -> String {
        match &self.guard.token {
            Some(token) => format!("http://{}/?token={token}", self.address),
            None => format!("http://{}/", self.address),
        }
    }

    /// Serves on a task of its own, which ends with the runtime.
    pub(crate) fn serve(self, run: Handle) {
        let endpoint = Arc::new(Endpoint { guard: self.guard, run });
        let service = Router::new().fallback(handle).with_state(endpoint);
        tokio::spawn(async move { axum::serve(self.listener, service).await });
    }
}

/// An answer that is not what was asked for.
type Refusal = (StatusCode, String);

async fn handle(Shared(endpoint): Shared<Arc<Endpoint>>, request: Request) -> Response {
    match answer(&endpoint, request).await {
        Ok(response) => response,
        Err((status, why)) => as_json(status, &json!({ "error": why })),
    }
}

async fn answer(endpoint: &Endpoint, request: Request) -> Result<Response, Refusal> {
    let (parts, body) = request.into_parts();
    endpoint.guard.check(&parts.headers, &parts.uri).map_err(|why| (StatusCode::FORBIDDEN, why.to_owned()))?;
    let path = parts.uri.path();
    match (&parts.method, path) {
        (&Method::GET, "/") => Ok(page()),
        (&Method::GET, "/state") => Ok(as_json(StatusCode::OK, &json!(endpoint.look().await?))),
        (&Method::GET, "/metrics") => {
            let text = metrics(&endpoint.look().await?);
            Ok(([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response())
        }
        (&Method::GET, "/wait") => endpoint.wait(parts.uri.query().unwrap_or_default()).await,
        (&Method::POST, "/faults") => {
            let body = to_bytes(body, MAX_BODY).await;
            let body = body.map_err(|_| (StatusCode::PAYLOAD_TOO_LARGE, "a fault is a few lines".to_owned()))?;
            let text = std::str::from_utf8(&body).map_err(|_| bad_request("the body is not UTF-8 text"))?;
            let keys = fault_keys(text).map_err(|error| bad_request(format!("the body is no JSON object: {error}")))?;
            let done = endpoint
                .ask(move |context, run| context.inject(run, &keys, "by the console"))
                .await?
                .map_err(bad_request)?;
            Ok(as_json(StatusCode::OK, &json!({ "done": done })))
        }
        (&Method::POST, "/attach") => {
            let flags: Option<Vec<String>> =
                to_bytes(body, MAX_BODY).await.ok().and_then(|body| serde_json::from_slice(&body).ok());
            let flags = flags.ok_or_else(|| bad_request(AttachError::NoFlags))?;
            endpoint
                .ask(move |context, run| context.attach(run, &flags))
                .await?
                .map_err(bad_request)?
                .await
                .map_err(bad_request)?;
            Ok(as_json(StatusCode::OK, &json!({ "done": "attached" })))
        }
        (&Method::DELETE, "/faults") => {
            endpoint.ask(|_, run| run.heal(None)).await?;
            Ok(as_json(StatusCode::OK, &json!({ "done": "every fault has ended" })))
        }
        (&Method::DELETE, path) if path.starts_with("/faults/") => {
            let missing = || (StatusCode::NOT_FOUND, "there is no such fault; GET /state lists them".to_owned());
            let fault = path["/faults/".len()..].parse().map_err(|_| missing())?;
            match endpoint.ask(move |_, run| run.heal(Some(usize::wrapping_sub(fault, 1)))).await? {
                true => Ok(as_json(StatusCode::OK, &json!({ "done": format!("fault {fault} has ended") }))),
                false => Err(missing()),
            }
        }
        _ => {
            let known = "there are GET /, /state, /metrics and /wait, POST /faults and /attach, and DELETE /faults and /faults/N";
            Err((StatusCode::NOT_FOUND, known.to_owned()))
        }
    }
}

impl Endpoint {
    async fn ask<T: Send + 'static>(
        &self,
        job: impl FnOnce(&Context, &mut Control<'_, '_>) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        self.run.ask(job).await.ok_or_else(|| (StatusCode::SERVICE_UNAVAILABLE, "the cluster is stopping".to_owned()))
    }

    async fn look(&self) -> Result<State, Refusal> {
        Ok(self.ask(Context::state).await?.await)
    }

    /// Answers once a condition holds.
    async fn wait(&self, query: &str) -> Result<Response, Refusal> {
        let value =
            |key: &str| query.split('&').find_map(|part| part.strip_prefix(key)?.strip_prefix('=')).map(decoded);
        let until = value("until").unwrap_or_default();
        let condition: Condition = until.parse().map_err(bad_request)?;
        let within = match value("within") {
            Some(text) => tribunal_hosts::clock::duration(tribunal_language::parse_span(&text).map_err(bad_request)?),
            None => WAIT,
        };
        let deadline = tokio::time::Instant::now() + within;
        loop {
            if condition.holds(&self.look().await?) {
                return Ok(as_json(StatusCode::OK, &json!({ "done": until })));
            }
            if tokio::time::Instant::now() >= deadline {
                return Err((StatusCode::REQUEST_TIMEOUT, format!("`{until}` did not hold within {within:?}")));
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}

fn page() -> Response {
    let headers =
        [(CONTENT_TYPE, "text/html; charset=utf-8"), (CONTENT_SECURITY_POLICY, POLICY), (CACHE_CONTROL, "no-store")];
    (headers, PAGE).into_response()
}

fn as_json(status: StatusCode, value: &serde_json::Value) -> Response {
    (status, [(CONTENT_TYPE, "application/json"), (CACHE_CONTROL, "no-store")], value.to_string()).into_response()
}

/// A value of a query: `+` and `%20` are spaces.
fn decoded(text: &str) -> String {
    percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
}

/// The keys of a fault as TOML. A body that is a JSON object is converted.
fn fault_keys(body: &str) -> Result<String, serde_json::Error> {
    if !body.trim_start().starts_with('{') {
        return Ok(body.to_owned());
    }
    let keys: serde_json::Map<String, serde_json::Value> = serde_json::from_str(body)?;
    Ok(keys.iter().map(|(key, value)| format!("{key} = {}\n", toml(value))).collect())
}

/// A JSON value as TOML. Strings are written alike in both.
fn toml(value: &serde_json::Value) -> String {
    match value {
        serde_json::Value::Array(all) => format!("[{}]", all.iter().map(toml).collect::<Vec<_>>().join(", ")),
        serde_json::Value::Object(keys) => {
            let keys: Vec<String> = keys.iter().map(|(key, value)| format!("{key} = {}", toml(value))).collect();
            format!("{{ {} }}", keys.join(", "))
        }
        value => value.to_string(),
    }
}

/// The response to a request that is wrong for this reason.
fn bad_request(why: impl std::fmt::Display) -> (StatusCode, String) {
    (StatusCode::BAD_REQUEST, why.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_is_toml_or_json() {
        let toml = "crash = { broker = \"leader:orders/0\" }\nrestart_after = \"3s\"";
        assert_eq!(fault_keys(toml).unwrap(), toml);
        let json = r#"{"crash": {"broker": "leader:orders/0", "mid_step": false}, "restart_after": "3s"}"#;
        let keys = "crash = { broker = \"leader:orders/0\", mid_step = false }\nrestart_after = \"3s\"\n";
        assert_eq!(fault_keys(json).unwrap(), keys);
        assert!(fault_keys("{ broken").is_err());
    }

    #[test]
    fn queries_are_decoded() {
        assert_eq!(decoded("lag+payments%200"), "lag payments 0");
        assert_eq!(decoded("100%"), "100%");
        assert_eq!(decoded("%e2%82%ac%zz"), "€%zz");
    }
}
