//! Names of subjects, and the contexts that keep them apart.
//!
//! `:.staging:orders-value` is the subject `orders-value` of the context `.staging`. A name without a context belongs to
//! the default context, `.`. Ids are given for each context on their own.

/// The default context.
pub const DEFAULT: &str = ".";
/// The context whose settings apply to all others.
pub(crate) const GLOBAL: &str = ".__GLOBAL";

/// The context and the bare name of a subject.
pub fn split(subject: &str) -> (&str, &str) {
    if subject.starts_with(":.") {
        let rest = &subject[1..];
        return rest.split_once(':').unwrap_or((rest, ""));
    }
    match subject.strip_prefix(":*:") {
        Some(name) => ("*", name),
        None => (DEFAULT, subject),
    }
}

/// A subject by its context and its bare name.
pub fn join(context: &str, name: &str) -> String {
    if context == DEFAULT { name.to_owned() } else { format!(":{context}:{name}") }
}

/// The one form of a subject's name: that without the default context.
pub fn normal(subject: &str) -> String {
    let (context, name) = split(subject);
    join(context, name)
}

/// The context of a subject, as a prefix of its subjects. Empty for the default context.
pub fn prefix(subject: &str) -> String {
    join(split(subject).0, "")
}

/// The subject that a schema of `parent` refers to: one of the same context, unless the reference names another.
pub fn relative(parent: &str, subject: &str) -> String {
    match split(subject) {
        (DEFAULT, name) => join(split(parent).0, name),
        _ => subject.to_owned(),
    }
}

/// Whether a subject may have this name. Settings may also belong to the global context.
pub fn is_valid(subject: &str, for_settings: bool) -> bool {
    let (context, name) = split(subject);
    !subject.chars().any(char::is_control)
        && !matches!(name, "__GLOBAL" | "__EMPTY")
        && (for_settings || context != GLOBAL)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_one_form() {
        assert_eq!(split(":.a:b:c"), (".a", "b:c"));
        assert_eq!(split(":.a"), (".a", ""));
        assert_eq!(split("a:.b"), (".", "a:.b"));
        assert_eq!(normal(":.:orders"), "orders");
        assert_eq!(normal(":.a"), ":.a:");
        assert_eq!(relative(":.a:x", "y"), ":.a:y");
        assert_eq!(relative(":.a:x", ":.b:y"), ":.b:y");
        assert_eq!(prefix("orders"), "");
    }

    #[test]
    fn control_characters_and_reserved_names_are_refused() {
        assert!(is_valid("Hörer/ä%?&", false) && is_valid(":.__GLOBAL:", true));
        assert!(!is_valid("a\nb", false) && !is_valid("__GLOBAL", true) && !is_valid(":.__GLOBAL:x", false));
    }
}
