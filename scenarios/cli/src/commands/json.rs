//! JSON Lines: one value a line, each with a `type`.

use serde::Serialize;

use super::output::one_line;

/// A record with its type.
#[derive(Serialize)]
pub(super) struct Tagged<T> {
    pub(super) r#type: &'static str,
    #[serde(flatten)]
    pub(super) value: T,
}

#[derive(Serialize)]
pub(super) struct Failure {
    pub(super) r#type: &'static str,
    pub(super) message: String,
}

#[derive(Serialize)]
pub(super) struct Valid<'n> {
    pub(super) r#type: &'static str,
    pub(super) file: &'n str,
}

/// Prints a value as a line of its own.
pub(super) fn print(value: &impl Serialize) {
    super::print(&(super::json::line(value) + "\n"));
}

/// A value as one line of JSON.
pub(super) fn line(value: &impl Serialize) -> String {
    serde_json::to_string(value)
        .map(|text| one_line(tribunal_reports::secrets::mask_document(&text)))
        .unwrap_or_else(|error| format!("{{\"type\":\"error\",\"message\":{:?}}}", error.to_string()))
}
