//! The build that recordings and data directories name.
//!
//! The program sets it at its start, so that a new commit does not recompile this crate.

static ID: std::sync::OnceLock<&str> = std::sync::OnceLock::new();

/// Sets the build id. Only the first call has an effect.
pub fn set_id(id: &'static str) {
    ID.get_or_init(|| id);
}

/// The build id, or the crate's version if none is set.
pub fn id() -> &'static str {
    ID.get().unwrap_or(&env!("CARGO_PKG_VERSION"))
}
