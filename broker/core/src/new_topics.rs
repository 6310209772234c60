//! Metadata requests that wait for the topics that they create. Redpanda answers so, whereas Kafka denies such a topic at first.

use tribunal_common::{BrokerConfig, DynIo, timers};
use tribunal_contract::{ConnId, Effects, Span, TimerId};
use tribunal_controller::MetadataImage;
use tribunal_protocol::messages::MetadataRequest;

use crate::api;

/// Redpanda's setting for the longest wait. Without it, no request waits.
pub const CREATE_TOPIC_TIMEOUT: &str = "create_topic_timeout_ms";

pub(crate) fn longest_wait(cfg: &BrokerConfig) -> Option<Span> {
    let millis = cfg.given(CREATE_TOPIC_TIMEOUT)?.parse().ok()?;
    Some(Span::from_millis(millis))
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct NewTopics {
    parked: Vec<Parked>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Parked {
    conn: ConnId,
    version: i16,
    request: MetadataRequest,
    timer: TimerId,
    is_overdue: bool,
}

impl NewTopics {
    /// Holds a request back until its topics exist, or for at most `wait`.
    pub(crate) fn park(
        &mut self,
        conn: ConnId,
        version: i16,
        request: MetadataRequest,
        wait: Span,
        io: &mut DynIo<'_>,
    ) {
        // The forwarder has the index 0 of this class.
        let index = self.parked.last().map_or(1, |last| last.timer.index + 1);
        let timer = TimerId { class: timers::FORWARD_CALL, index };
        let (earliest, latest) = (wait, wait);
        io.fx.set_timer(timer, earliest, latest);
        self.parked.push(Parked { conn, version, request, timer, is_overdue: false });
    }

    pub(crate) fn on_timer(&mut self, id: TimerId) {
        if let Some(parked) = self.parked.iter_mut().find(|parked| parked.timer == id) {
            parked.is_overdue = true;
        }
    }

    /// Answers each request whose topics exist, or whose time is over.
    pub(crate) fn answer(&mut self, image: &MetadataImage, controller: Option<i32>, io: &mut DynIo<'_>) {
        self.parked.retain(|parked| {
            let (response, missing) = api::metadata(image, controller, parked.version, parked.request.clone(), io.cfg);
            if !missing.is_empty() && !parked.is_overdue {
                return true;
            }
            io.fx.cancel_timer(parked.timer);
            io.net.reply(io.fx, parked.conn, response.into());
            false
        });
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.parked.is_empty()
    }
}
