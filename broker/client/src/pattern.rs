//! Regular expressions for the names of topics.

use regex_lite::Regex;
use tribunal_protocol::Str;

/// A valid regular expression. It matches whole names, as in Kafka: `orders-.*` does not match `old-orders-eu`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TopicPattern(Str);

impl TopicPattern {
    /// The pattern with this text.
    ///
    /// # Errors
    /// If the text is empty, which means "no pattern" to a broker, or is no regular expression.
    pub fn new(text: &str) -> Result<TopicPattern, PatternError> {
        let wrong = |reason: String| PatternError { pattern: text.to_owned(), reason };
        if text.is_empty() {
            return Err(wrong("it is empty".to_owned()));
        }
        // `a)(b` would be valid only with what surrounds it.
        Regex::new(text).and_then(|_| whole(text)).map_err(|error| wrong(error.to_string()))?;
        Ok(TopicPattern(Str::from(text)))
    }

    pub(crate) fn text(&self) -> &Str {
        &self.0
    }

    /// The compiled pattern. It is not kept, because the state of a client is compared and hashed.
    pub(crate) fn compile(&self) -> Regex {
        whole(&self.0).expect("it was compiled when it was made")
    }
}

fn whole(text: &str) -> Result<Regex, regex_lite::Error> {
    Regex::new(&format!("^(?:{text})$"))
}

/// A text that is no [`TopicPattern`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PatternError {
    pattern: String,
    reason: String,
}

impl core::fmt::Display for PatternError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "`{}` is no regular expression for topics: {}", self.pattern, self.reason)
    }
}

impl core::error::Error for PatternError {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_matches_whole_names() {
        let regex = TopicPattern::new("a|b").unwrap().compile();
        assert_eq!(["a", "b", "ab"].map(|name| regex.is_match(name)), [true, true, false]);
    }

    #[test]
    fn a_bad_pattern_is_refused_and_quoted() {
        for text in ["", "orders-(", "a)(b"] {
            let said = TopicPattern::new(text).unwrap_err().to_string();
            assert!(said.starts_with(&format!("`{text}` is no regular expression for topics: ")), "{said}");
        }
    }
}
