//! The way to a schema registry behind HTTP, on tokio.
//!
//! ```no_run
//! use tribunal_registry_client::Schemas;
//! use tribunal_registry_http::Http;
//!
//! let schemas = Schemas::new(Http::new("http://127.0.0.1:8081")?);
//! # Ok::<(), String>(())
//! ```
//!
//! In: requests of `tribunal-registry-client`. Out: the registry's answers. Each request has a connection of its own, because
//! schemas are asked for once. There is no TLS.

use tribunal_http::Endpoint;
use tribunal_registry_client::{Answer, Answering, Registry};

/// A registry behind HTTP.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Http(Endpoint);

impl Http {
    /// A registry by its URL: `http://HOST:PORT`, and a path if it has one.
    ///
    /// # Errors
    /// If the URL does not begin with `http://`.
    pub fn new(url: &str) -> Result<Http, String> {
        let wrong = || format!("{url:?} is no address of a schema registry; say http://HOST:PORT");
        Endpoint::new(url.trim_end_matches('/'), "application/vnd.schemaregistry.v1+json").map(Http).ok_or_else(wrong)
    }
}

impl Registry for Http {
    fn ask<'a>(&'a self, method: &'static str, path: &'a str, query: &'a str, body: String) -> Answering<'a> {
        let path = if query.is_empty() { path.to_owned() } else { format!("{path}?{query}") };
        Box::pin(async move { self.0.ask(method, &path, body).await.map(|(status, body)| Answer { status, body }) })
    }
}
