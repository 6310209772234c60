//! Tests of the retry patterns.

mod headers;
mod listener;
mod world;
