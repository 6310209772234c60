//! The observations of an application that uses a schema registry.

use tribunal_protocol::Str;

/// An answer of a schema registry. Errors that say nothing about its state, such as timeouts, are not reported.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum SchemaObs {
    /// A schema was registered, or was registered already.
    Registered {
        /// The subject.
        subject: Str,
        /// The version that the schema has in the subject.
        version: i32,
        /// The id of the schema.
        id: i32,
        /// The schema's text.
        schema: Str,
    },
    /// The latest version of a subject was read.
    Latest {
        /// The subject.
        subject: Str,
        /// The version.
        version: i32,
        /// The id of the schema.
        id: i32,
        /// The schema's text.
        schema: Str,
    },
    /// The schema of an id was read.
    Read {
        /// The id.
        id: i32,
        /// The schema's text. `None` if the registry knows no such id.
        schema: Option<Str>,
    },
    /// Versions of a subject were deleted. Their ids stay.
    Deleted {
        /// The subject.
        subject: Str,
    },
    /// The leader of the registries has answered a change that was passed on to it.
    PassedOn,
}
