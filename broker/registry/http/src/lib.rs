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
//! schemas are asked for once.

pub use tribunal_http::{ClientTls, Credentials, Identity};
use tribunal_http::{Endpoint, redacted};
use tribunal_registry_client::{Answer, Answering, Registry};

/// A registry behind HTTP.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Http(Endpoint);

impl Http {
    /// A registry by its URL: `http[s]://[USER:PASSWORD@]HOST[:PORT][/PATH]`.
    ///
    /// # Errors
    /// If the URL has another form.
    pub fn new(url: &str) -> Result<Http, String> {
        let shown = redacted(url);
        let wrong = || format!("{shown:?} is no address of a schema registry; say http://HOST:PORT or https://…");
        Endpoint::new(url.trim_end_matches('/'), "application/vnd.schemaregistry.v1+json").map(Http).ok_or_else(wrong)
    }

    /// Uses these settings for an `https` URL, in the place of [`ClientTls::from_environment`].
    pub fn with_tls(self, tls: ClientTls) -> Http {
        Http(self.0.with_tls(tls))
    }

    /// Uses basic authentication.
    pub fn with_basic_auth(self, user: Credentials) -> Http {
        Http(self.0.with_basic_auth(user))
    }
}

impl Registry for Http {
    fn ask<'a>(&'a self, method: &'static str, path: &'a str, query: &'a str, body: String) -> Answering<'a> {
        let path = if query.is_empty() { path.to_owned() } else { format!("{path}?{query}") };
        Box::pin(async move { self.0.ask(method, &path, body).await.map(|(status, body)| Answer { status, body }) })
    }
}
