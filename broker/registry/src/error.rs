//! Refusals with Confluent's codes and sentences, so that clients which compare them find what they expect.

/// A refusal of a request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Refusal {
    /// The HTTP status.
    pub status: u16,
    /// The `error_code`. Its first three digits are the status.
    pub code: i32,
    /// The sentence.
    pub message: String,
}

impl core::fmt::Display for Refusal {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "{}; error code: {}", self.message, self.code)
    }
}

impl core::error::Error for Refusal {}

impl Refusal {
    fn new(code: i32, message: impl Into<String>) -> Refusal {
        let status = if code < 1_000 { code } else { code / 100 };
        Refusal { status: status as u16, code, message: message.into() }
    }

    /// The status alone, for a request that reaches no resource.
    pub fn http(status: u16, message: impl Into<String>) -> Refusal {
        Refusal::new(i32::from(status), message)
    }

    pub(crate) fn subject_not_found(subject: &str) -> Refusal {
        Refusal::new(40401, format!("Subject '{subject}' not found."))
    }

    pub(crate) fn version_not_found(version: i32) -> Refusal {
        Refusal::new(40402, format!("Version {version} not found."))
    }

    pub(crate) fn schema_not_found(which: Option<&str>) -> Refusal {
        Refusal::new(
            40403,
            which.map_or_else(|| "Schema not found".into(), |which| format!("Schema {which} not found")),
        )
    }

    pub(crate) fn subject_soft_deleted(subject: &str) -> Refusal {
        Refusal::new(40404, format!("Subject '{subject}' was soft deleted.Set permanent=true to delete permanently"))
    }

    pub(crate) fn subject_not_soft_deleted(subject: &str) -> Refusal {
        Refusal::new(40405, format!("Subject '{subject}' was not deleted first before being permanently deleted"))
    }

    pub(crate) fn version_soft_deleted(subject: &str, version: i32) -> Refusal {
        let message =
            format!("Subject '{subject}' Version {version} was soft deleted.Set permanent=true to delete permanently");
        Refusal::new(40406, message)
    }

    pub(crate) fn version_not_soft_deleted(subject: &str, version: i32) -> Refusal {
        let message =
            format!("Subject '{subject}' Version {version} was not deleted first before being permanently deleted");
        Refusal::new(40407, message)
    }

    pub(crate) fn no_compatibility(subject: &str) -> Refusal {
        Refusal::new(40408, format!("Subject '{subject}' does not have subject-level compatibility configured"))
    }

    pub(crate) fn no_mode(subject: &str) -> Refusal {
        Refusal::new(40409, format!("Subject '{subject}' does not have subject-level mode configured"))
    }

    pub(crate) fn no_association(resource: &str) -> Refusal {
        Refusal::new(40410, format!("Association for '{resource}' not found."))
    }

    pub(crate) fn incompatible(subject: &str, details: &[String]) -> Refusal {
        let message = format!(
            "Schema being registered is incompatible with an earlier schema for subject \"{subject}\", details: [{}]",
            details.join(", ")
        );
        Refusal::new(40901, message)
    }

    pub(crate) fn invalid_schema(message: impl Into<String>) -> Refusal {
        Refusal::new(42201, message)
    }

    pub(crate) fn invalid_version(version: &str) -> Refusal {
        let message = format!(
            "The specified version '{version}' is not a valid version id. \
             Allowed values are between [1, 2^31-1] and the string \"latest\""
        );
        Refusal::new(42202, message)
    }

    pub(crate) fn invalid_compatibility() -> Refusal {
        Refusal::new(
            42203,
            "Invalid compatibility level. Valid values are none, backward, forward, full, \
             backward_transitive, forward_transitive, and full_transitive",
        )
    }

    pub(crate) fn invalid_mode() -> Refusal {
        Refusal::new(42204, "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT.")
    }

    /// A setting of Confluent's registry that would have no effect here.
    pub(crate) fn not_supported(setting: &str) -> Refusal {
        Refusal::not_permitted(format!("This registry does not support {setting}; nothing was changed"))
    }

    pub(crate) fn not_permitted(message: impl Into<String>) -> Refusal {
        Refusal::new(42205, message)
    }

    /// An import or a foreign record has taken the largest number.
    pub(crate) fn used_up(number: &str, scope: &str) -> Refusal {
        Refusal::not_permitted(format!("The {scope} has had the largest {number}, {}: use another {scope}", i32::MAX))
    }

    pub(crate) fn reference_exists(subject: &str, version: i32) -> Refusal {
        let key = format!("{{magic=1,keytype=SCHEMA,subject={subject},version={version}}}");
        Refusal::new(42206, format!("One or more references exist to the schema {key}."))
    }

    pub(crate) fn invalid_subject(subject: &str) -> Refusal {
        Refusal::new(42208, format!("The specified subject '{subject}' is not a valid."))
    }

    /// The schema's record would be larger than the topic's records may be.
    pub fn too_large() -> Refusal {
        Refusal::new(42209, "Register operation failed because schema is too large")
    }

    pub(crate) fn context_not_empty(context: &str) -> Refusal {
        Refusal::new(42211, format!("The specified context '{context}' is not empty."))
    }

    /// The cluster has refused the write, or another registry keeps overwriting it.
    pub fn store(why: &str) -> Refusal {
        Refusal::new(50001, format!("Register schema operation failed while writing to the Kafka store: {why}"))
    }

    /// The cluster has not confirmed the write in time. It may still take effect.
    pub fn timeout() -> Refusal {
        Refusal::new(50002, "Register operation timed out")
    }

    /// Too many requests wait. This one has no effect.
    pub fn busy() -> Refusal {
        Refusal::new(50002, "Register operation timed out: too many requests wait for the Kafka store; try again")
    }

    /// The leader has got the change and has not answered. It may still take effect.
    pub fn forwarding() -> Refusal {
        Refusal::new(50003, "Error while forwarding the request to the leader")
    }
}
