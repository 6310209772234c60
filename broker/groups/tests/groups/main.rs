//! The promises of groups and of their offsets.

mod classic;
mod common;
mod consumer;
mod consumer_story;
mod fencing;
mod machine;
mod offsets;
mod transactional;
mod weaknesses;
