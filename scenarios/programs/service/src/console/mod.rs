//! The console: one HTTP port at which people and tests look at the cluster and break it.
//!
//! | request | answer |
//! |---|---|
//! | `GET /` | a page for people |
//! | `GET /state` | brokers, topics, groups, transactions, requests, faults, the recording and what happened, as JSON |
//! | `GET /metrics` | the same for Prometheus, under the names of Kafka's exporters |
//! | `POST /faults` | a fault begins: the keys of a `[[fault]]`, as TOML or as a JSON object |
//! | `POST /attach` | a test helper's topics are created: its flags of `serve`, as a JSON array |
//! | `DELETE /faults/N` | fault N ends |
//! | `DELETE /faults` | every fault ends, and brokers that are down start |
//! | `GET /wait?until=…&within=10s` | the answer comes once a condition holds, or with status 408 |
//!
//! | for | open |
//! |---|---|
//! | requests, and who may send them | `http.rs`, `guard.rs` |
//! | the state as one value; what the run answers | `state.rs`, `answers.rs` |
//! | conditions to wait for | `wait.rs` |
//! | Prometheus | `metrics.rs` |
//! | the page | `page.html` |

mod answers;
pub(crate) mod attach;
pub mod attach_on_host;
mod guard;
mod http;
mod metrics;
mod state;
mod wait;

pub use http::Console;
pub(crate) use state::{Facts, State};
