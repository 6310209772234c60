//! Reads the output of `kafka-topics --describe`.

use super::{Entries, Found, Topic};

pub(super) fn is_topic(line: &str) -> bool {
    line.trim_start().starts_with("Topic:") && line.contains("PartitionCount:")
}

/// The word after a label. Old releases put no space between them, and pasted text has spaces for tabs.
fn field<'l>(line: &'l str, label: &str) -> Option<&'l str> {
    line.split_once(label)?.1.split_whitespace().next()
}

pub(super) fn read(path: &str, text: &str, found: &mut Found) -> Result<(), String> {
    for (line, number) in text.lines().zip(1..) {
        found.holders.extend(field(line, "Replicas:").unwrap_or("").split(',').filter_map(|id| id.parse::<u32>().ok()));
        let Some(name) = field(line, "Topic:").filter(|_| is_topic(line)) else { continue };
        let count = |label| {
            field(line, label)
                .and_then(|count| count.parse().ok())
                .ok_or_else(|| format!("{path}:{number}: expected a number after `{label}`"))
        };
        let (mut settings, mut last) = (Entries::new(), "");
        for part in field(line, "Configs:").unwrap_or("").split(',') {
            match part.split_once('=') {
                Some((name, value)) => {
                    settings.insert(name.to_owned(), (value.to_owned(), format!("{path}:{number}")));
                    last = name;
                }
                // A list goes on, as in `cleanup.policy=compact,delete`.
                None => settings.get_mut(last).into_iter().for_each(|(value, _)| value.extend([",", part])),
            }
        }
        found.topics.insert(
            name.to_owned(),
            Topic { partitions: count("PartitionCount:")?, replication: count("ReplicationFactor:")?, settings },
        );
    }
    Ok(())
}
