//! The `filter` of a `[[delivery]]`: which input records must arrive.

use std::cmp::Ordering;
use std::fmt;

use regex_lite::Regex;
use toml::Spanned;
use toml::de::DeValue;

use super::IdentityError;
use crate::live::{Identity, parse_identity};
use crate::syntax::keys::{Context, Value};
use crate::syntax::units::string_value;

/// Conditions that a record must all meet, such as `json:amount >= 100`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter(Vec<Condition>);

#[derive(Clone, Debug)]
struct Condition {
    text: String,
    part: Identity,
    test: Test,
}

#[derive(Clone, Debug)]
enum Test {
    Equals(String),
    Differs(String),
    Compares(f64, fn(Ordering) -> bool),
    Matches(Regex),
}

impl Filter {
    /// Whether a record passes. `part` gives its parts. A part that it lacks meets only `!=`.
    pub fn passes(&self, part: impl Fn(&Identity) -> Option<Vec<u8>>) -> bool {
        self.0.iter().all(|condition| {
            let Some(bytes) = part(&condition.part) else { return matches!(condition.test, Test::Differs(_)) };
            let text = String::from_utf8_lossy(&bytes);
            match &condition.test {
                Test::Equals(other) => text == *other,
                Test::Differs(other) => text != *other,
                Test::Compares(bound, holds) => {
                    text.parse().is_ok_and(|number: f64| number.partial_cmp(bound).is_some_and(holds))
                }
                Test::Matches(pattern) => pattern.is_match(&text),
            }
        })
    }
}

/// Why a text is no condition.
#[derive(Debug, thiserror::Error)]
enum ConditionError {
    #[error("write a part, one of == != < <= > >= ~, and a value, with spaces between: \"json:amount >= 100\"")]
    Form,
    #[error(transparent)]
    Part(#[from] IdentityError),
    #[error("quote a value that has spaces, and write several conditions as a list")]
    Spaces,
    #[error("`{operator}` needs a number")]
    NoNumber { operator: String },
    #[error("this is no regular expression: {0}")]
    Pattern(#[from] regex_lite::Error),
}

/// Parses a condition such as `json:amount >= 100`: a part of a record, an operator, and a value that may be quoted.
fn parse_condition(text: &str) -> Result<Condition, ConditionError> {
    let (part, rest) = text.trim().split_once(' ').ok_or(ConditionError::Form)?;
    let (operator, operand) = rest.trim().split_once(' ').ok_or(ConditionError::Form)?;
    let operand = operand.trim();
    let quoted = ['"', '\''].into_iter().find_map(|mark| operand.strip_prefix(mark)?.strip_suffix(mark));
    if quoted.is_none() && operand.contains(' ') {
        return Err(ConditionError::Spaces);
    }
    let operand = quoted.unwrap_or(operand);
    let number = || operand.parse().map_err(|_| ConditionError::NoNumber { operator: operator.to_owned() });
    let test = match operator {
        "==" => Test::Equals(operand.to_owned()),
        "!=" => Test::Differs(operand.to_owned()),
        "<" => Test::Compares(number()?, Ordering::is_lt),
        "<=" => Test::Compares(number()?, Ordering::is_le),
        ">" => Test::Compares(number()?, Ordering::is_gt),
        ">=" => Test::Compares(number()?, Ordering::is_ge),
        "~" => Test::Matches(Regex::new(operand)?),
        _ => return Err(ConditionError::Form),
    };
    Ok(Condition { text: text.to_owned(), part: parse_identity(part)?, test })
}

impl PartialEq for Condition {
    fn eq(&self, other: &Condition) -> bool {
        self.text == other.text
    }
}

impl Eq for Condition {}

impl fmt::Display for Filter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.0.iter().map(|condition| &*condition.text)).join(" and "))
    }
}

string_value! {
    Condition, "a condition, such as \"json:amount >= 100\"", parse_condition, |condition: &Condition| condition.text.clone();
}

impl Value for Filter {
    const FORM: &'static str = "a condition or a list of them";

    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<Filter> {
        match value.get_ref().is_array() {
            true => Vec::read(cx, path, value).map(Filter),
            false => Condition::read(cx, path, value).map(|one| Filter(vec![one])),
        }
    }

    fn write(&self) -> Option<String> {
        self.0.write().filter(|_| !self.0.is_empty())
    }
}
