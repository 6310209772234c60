//! Compares a replica's files with each other, with its memory and with its broker's responses. The world reads and asks.
#![allow(missing_docs, reason = "only the world uses these items")]

pub mod answers;
pub mod descriptions;
pub mod files;
pub mod memory;
pub mod running;
pub mod stored;

use tribunal_protocol::{RequestBody, ResponseBody};

/// What is wrong, as the rest of a sentence whose subject is the broker.
pub type Finding = Result<(), String>;
/// Asks a broker in a version of the request's API. Returns the answer, if it comes at once.
pub type Ask<'a> = &'a mut dyn FnMut(i16, RequestBody) -> Option<ResponseBody>;
