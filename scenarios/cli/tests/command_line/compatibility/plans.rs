//! The plans that releases have stored from ec4018cc on still describe the same runs.

use serde_json::Value;

use super::{RELEASES, exits, read, stored};
