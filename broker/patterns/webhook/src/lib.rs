//! Reports messages whose last attempt has failed to a webhook, on tokio.
//!
//! In: a row of the outbox. Out: a POST of `{"id": 7, "topic": "payments", "attempts": 5, "error": "…"}`. Key and value stay in
//! the table, where the id finds them. The crate does not know when to report: `tribunal_patterns_app::send_stored` does.

pub use tribunal_http::{ClientTls, Credentials, Identity};
use tribunal_http::{Endpoint, redacted};
use tribunal_outbox::Stored;

/// A URL that is told of failed messages.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Webhook(Endpoint);

impl Webhook {
    /// A webhook by its URL: `http[s]://[USER:PASSWORD@]HOST[:PORT][/PATH]`.
    ///
    /// # Errors
    /// If the URL has another form.
    pub fn new(url: &str) -> Result<Webhook, String> {
        let shown = redacted(url);
        let wrong = || format!("{shown:?} is no address of a webhook; say http://HOST:PORT/PATH or https://…");
        Endpoint::new(url, "application/json").map(Webhook).ok_or_else(wrong)
    }

    /// Uses these settings for an `https` URL, in the place of [`ClientTls::from_environment`].
    pub fn with_tls(self, tls: ClientTls) -> Webhook {
        Webhook(self.0.with_tls(tls))
    }

    /// Uses basic authentication.
    pub fn with_basic_auth(self, user: Credentials) -> Webhook {
        Webhook(self.0.with_basic_auth(user))
    }

    /// Reports a message.
    ///
    /// # Errors
    /// The reason, if the webhook cannot be reached, does not answer within 30 s, or answers with another status than 2xx.
    pub async fn report(&self, message: &Stored) -> Result<(), String> {
        let Stored { id, record, attempts, error } = message;
        let body = serde_json::json!({ "id": id, "topic": &*record.topic, "attempts": attempts, "error": error });
        match self.0.ask("POST", "", body.to_string()).await? {
            (200..300, _) => Ok(()),
            (status, _) => Err(format!("the webhook answers with status {status}")),
        }
    }
}
