//! The settings that the admin has altered, as far as their answers prove them.

use std::collections::BTreeMap;

use tribunal_protocol::{RequestBody, ResponseBody, Str};

/// The altered settings of topics since their creation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Altered {
    values: BTreeMap<(Str, Str), Str>,
    /// Whether a request may have taken effect without its answer, or after a later one.
    in_doubt: bool,
}

impl Altered {
    /// The last value of each altered setting, by topic and name. `None` if that is not certain.
    pub(super) fn certain(&self) -> Option<&BTreeMap<(Str, Str), Str>> {
        (!self.in_doubt).then_some(&self.values)
    }

    /// A request has had no answer for long, or has lost its connection.
    pub(super) fn unanswered(&mut self, asked: &RequestBody) {
        self.in_doubt |= matches!(asked, RequestBody::IncrementalAlterConfigs(_));
    }

    pub(super) fn answered(&mut self, asked: &RequestBody, answer: &ResponseBody) {
        let (RequestBody::IncrementalAlterConfigs(asked), ResponseBody::IncrementalAlterConfigs(answer)) =
            (asked, answer)
        else {
            return;
        };
        self.in_doubt |= answer.responses.iter().any(|one| one.error_code != 0);
        for topic in &asked.resources {
            for config in &topic.configs {
                self.values.extend(
                    config.value.clone().map(|value| ((topic.resource_name.clone(), config.name.clone()), value)),
                );
            }
        }
    }

    pub(super) fn recreated(&mut self, name: &Str) {
        self.values.retain(|(topic, _), _| topic != name);
    }
}
