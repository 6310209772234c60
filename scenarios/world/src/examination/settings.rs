//! The settings that a plan has given its topics.

use std::collections::BTreeMap;

use tribunal_language::{Action, Plan, Topic};
use tribunal_oracles::examination::descriptions::Given;
use tribunal_protocol::Str;

use super::SAMPLE;
use crate::apps::AdminInput;
use crate::build;
use crate::faults::topic_actions;

/// The last value of each altered setting, by topic and name, if that is certain.
type Altered<'a> = Option<&'a BTreeMap<(Str, Str), Str>>;

pub(super) fn of_topics(plan: &Plan, altered: Altered<'_>) -> Vec<(String, Given)> {
    plan.topics.iter().take(SAMPLE).map(|topic| (topic.name.clone(), given(plan, topic, altered))).collect()
}

/// For each setting that a topic was created with: that value, and those that faults may have given it.
fn given(plan: &Plan, topic: &Topic, altered: Altered<'_>) -> Given {
    // Kafka describes no internal setting.
    let created =
        build::creatable_topic(topic).configs.into_iter().filter(|config| !config.name.starts_with("internal."));
    let mut given: BTreeMap<_, _> = created.map(|config| (config.name, Vec::from_iter(config.value))).collect();
    if let Some(altered) = altered {
        let own = altered.iter().filter(|((name, _), _)| name.as_str() == topic.name);
        given.extend(own.map(|((_, key), value)| (key.clone(), vec![value.clone()])));
        return given;
    }
    let commands = plan.faults.iter().filter_map(|fault| match &fault.action {
        Action::AlterTopic(alter) if alter.topic == topic.name => Some(topic_actions::alter_topic(alter)),
        _ => None,
    });
    for command in commands.flatten() {
        let AdminInput::AlterTopic { configs, .. } = command else { continue };
        for (key, value) in configs {
            given.entry(key).and_modify(|values| values.push(value));
        }
    }
    given
}
