//! `calibration = { … }` of the cluster.

use tribunal_contract::Span;

use crate::SpanRange;
use crate::syntax::keys::{defaults, tables, write_inline};

/// Times that real machines take by themselves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Calibration {
    /// For every message.
    pub link: SpanRange,
    /// For a message that a broker receives.
    pub service: SpanRange,
    /// For a sync.
    pub sync: SpanRange,
    /// For a broker to take in a change of metadata.
    pub metadata: SpanRange,
}

const INSTANT: SpanRange = SpanRange::exactly(Span::ZERO);

defaults! {
    Calibration Calibration { link: INSTANT, service: INSTANT, sync: INSTANT, metadata: INSTANT };
}

tables! {
    Calibration, "a table such as { link = \"100us\", service = \"1ms..3ms\", sync = \"2ms\" }", |this, v| {
        v.required("link", "Time for every message. It replaces the default `latency`, and adds to any other.", &mut this.link);
        v.required("service", "Time that a broker needs for each message that it receives.", &mut this.service);
        v.required("sync", "Duration of a sync. It replaces the default `sync_latency`.", &mut this.sync);
        v.key("metadata", "Time that a broker needs in addition to take in a change of metadata.", &mut this.metadata);
    };
}

impl Calibration {
    /// The value as a file has it.
    pub fn to_toml(&self) -> String {
        write_inline(self)
    }
}
