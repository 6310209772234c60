//! Reports messages whose last attempt has failed to a webhook, on tokio.
//!
//! In: a row of the outbox. Out: a POST of `{"id": 7, "topic": "payments", "attempts": 5, "error": "…"}`. Key and value stay in
//! the table, where the id finds them. The crate does not know when to report: `tribunal_patterns_app::send_stored` does.

use tribunal_http::Endpoint;
use tribunal_outbox::Stored;

/// A URL that is told of failed messages.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Webhook(Endpoint);

impl Webhook {
    /// A webhook by its URL. There is no TLS.
    ///
    /// # Errors
    /// If the URL does not begin with `http://`.
    pub fn new(url: &str) -> Result<Webhook, String> {
        let wrong = || format!("{url:?} is no address of a webhook; say http://HOST:PORT/PATH");
        Endpoint::new(url, "application/json").map(Webhook).ok_or_else(wrong)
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
