//! Reads the bodies of requests in bounded memory and time.
//!
//! A body takes memory as its bytes arrive, so a stalled upload holds only what it has sent. A body that finds no memory is
//! refused at once: bodies that waited for each other's memory would deadlock.

use std::future::poll_fn;
use std::pin::Pin;
use std::time::Duration;

use axum::body::{Body, HttpBody};
use tokio::sync::{Semaphore, SemaphorePermit};
use tribunal_registry::Refusal;

/// The largest body, in bytes. It is more than any schema that can be registered, so that a client with a large one
/// gets the registry's own refusal.
pub(super) const MAX_BODY: usize = 16 << 20;
/// The bytes of each body that need no shared memory, so that large uploads cannot keep ordinary requests out. The
/// connection's own buffer may be larger.
pub(super) const ALLOWANCE: usize = 64 << 10;

/// The limits that all bodies share.
pub(super) struct Bodies {
    /// One permit for each byte of free memory.
    pub(super) memory: Semaphore,
    /// The time within which a whole body must arrive.
    pub(super) timeout: Duration,
}

impl Default for Bodies {
    fn default() -> Bodies {
        Bodies { memory: Semaphore::new(2 * MAX_BODY), timeout: Duration::from_secs(30) }
    }
}

impl Bodies {
    /// The bytes of a body, and the memory that they hold.
    pub(super) async fn read(&self, body: Body) -> Result<(Vec<u8>, SemaphorePermit<'_>), Refusal> {
        let late = |_| Refusal::http(408, format!("the body has not arrived within {} s", self.timeout.as_secs()));
        tokio::time::timeout(self.timeout, self.collect(body)).await.map_err(late)?
    }

    async fn collect(&self, mut body: Body) -> Result<(Vec<u8>, SemaphorePermit<'_>), Refusal> {
        let too_large = || Refusal::http(413, format!("the body is larger than {MAX_BODY} bytes"));
        if body.size_hint().lower() > MAX_BODY as u64 {
            return Err(too_large());
        }
        let (mut content, mut held) = (Vec::new(), self.take(0)?);
        while let Some(frame) = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {
            let frame = frame.map_err(|error| Refusal::http(400, format!("the body cannot be read: {error}")))?;
            let Ok(data) = frame.into_data() else { continue };
            let length: usize = content.len() + data.len();
            if length > MAX_BODY {
                return Err(too_large());
            }
            let more = self.take(length.saturating_sub(ALLOWANCE) - held.num_permits())?;
            held.merge(more);
            content.extend_from_slice(&data);
        }
        Ok((content, held))
    }

    fn take(&self, bytes: usize) -> Result<SemaphorePermit<'_>, Refusal> {
        let busy = |_| Refusal::http(503, "the registry is reading too many large bodies; try again");
        self.memory.try_acquire_many(bytes as u32).map_err(busy)
    }
}
