//! The state for Prometheus, under the names of kafka_exporter, and of the JMX exporter for what only that has.

use std::fmt::{Display, Write};

use super::State;

/// The state in Prometheus' text format.
pub(crate) fn metrics(state: &State) -> String {
    let mut out = Text::default();
    out.metric("kafka_brokers", "Number of brokers in the cluster.");
    out.sample(&[], state.brokers.iter().filter(|broker| broker.serves).count());
    out.metric("kafka_controller_kafkacontroller_activecontrollercount", "Number of active controllers.");
    out.sample(&[], state.brokers.iter().filter(|broker| broker.controller).count());
    out.metric("kafka_topic_partitions", "Number of partitions of a topic.");
    for topic in &state.topics {
        out.sample(&[("topic", &topic.name)], topic.partitions.len());
    }
    type Of = fn(&super::state::Partition) -> i64;
    let of_partitions: [(&'static str, &'static str, Of); 8] = [
        ("kafka_topic_partition_current_offset", "High watermark of a partition.", |p| p.high_watermark),
        ("kafka_topic_partition_oldest_offset", "Log start offset of a partition.", |p| p.log_start),
        ("kafka_topic_partition_leader", "Broker id of the leader, or -1.", |p| i64::from(p.leader)),
        ("kafka_topic_partition_leader_is_preferred", "Whether the preferred replica leads.", |p| {
            i64::from(p.replicas.first() == Some(&p.leader))
        }),
        ("kafka_topic_partition_replicas", "Number of replicas.", |p| p.replicas.len() as i64),
        ("kafka_topic_partition_in_sync_replica", "Number of in-sync replicas.", |p| p.isr.len() as i64),
        ("kafka_topic_partition_under_replicated_partition", "Whether replicas are out of sync.", |p| {
            i64::from(p.isr.len() < p.replicas.len())
        }),
        ("kafka_topic_partition_leader_epoch", "Leader epoch.", |p| i64::from(p.leader_epoch)),
    ];
    for (name, about, value) in of_partitions {
        out.metric(name, about);
        for topic in &state.topics {
            for partition in &topic.partitions {
                out.sample(&[("topic", &topic.name), ("partition", &partition.partition)], value(partition));
            }
        }
    }
    out.metric("kafka_consumergroup_members", "Number of members of a group.");
    for group in &state.groups {
        out.sample(&[("consumergroup", &group.group)], group.members.len());
    }
    out.metric("kafka_consumergroup_lag_sum", "Records that a group has not committed, over all partitions.");
    for group in &state.groups {
        out.sample(&[("consumergroup", &group.group)], group.lag);
    }
    for (name, about) in [
        ("kafka_consumergroup_current_offset", "Committed offset of a group."),
        ("kafka_consumergroup_lag", "Records of a partition that a group has not committed."),
    ] {
        out.metric(name, about);
        for group in &state.groups {
            for at in &group.offsets {
                let labels: [(&str, &dyn Display); 3] =
                    [("consumergroup", &group.group), ("topic", &at.topic), ("partition", &at.partition)];
                out.sample(&labels, if name.ends_with("lag") { at.lag } else { at.offset });
            }
        }
    }
    requests(&mut out, state);
    out.text
}

fn requests(out: &mut Text, state: &State) {
    out.metric("kafka_network_requestmetrics_requests_total", "Answered requests of clients.");
    for of in &state.requests {
        out.sample(&[("request", &of.api)], of.answered);
    }
    out.metric("kafka_network_requestmetrics_errors_total", "Errors in responses to clients.");
    for of in &state.requests {
        of.errors.iter().for_each(|(error, count)| out.sample(&[("request", &of.api), ("error", error)], count));
    }
    out.metric("kafka_network_requestmetrics_totaltimems", "Time from a request to its response, in the last 10 s.");
    for of in &state.requests {
        for (quantile, micros) in ["0.50", "0.99", "1"].iter().zip(of.latency_us.into_iter().flatten()) {
            out.sample(&[("request", &of.api), ("quantile", quantile)], micros as f64 / 1e3);
        }
    }
}

#[derive(Default)]
struct Text {
    text: String,
    name: &'static str,
}

impl Text {
    fn metric(&mut self, name: &'static str, about: &str) {
        self.name = name;
        let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
        let _ = writeln!(self.text, "# HELP {name} {about}\n# TYPE {name} {kind}");
    }

    fn sample(&mut self, labels: &[(&str, &dyn Display)], value: impl Display) {
        let labels: Vec<String> = labels.iter().map(|(name, value)| format!("{name}=\"{}\"", escaped(value))).collect();
        let labels = if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
        let _ = writeln!(self.text, "{}{labels} {value}", self.name);
    }
}

/// A label's value. Group ids may have any character.
fn escaped(value: &dyn Display) -> String {
    value.to_string().replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

#[cfg(test)]
mod tests {
    use super::super::state::tests::state;
    use super::*;

    #[test]
    fn lag_and_offsets_have_the_names_of_kafka_exporter() {
        let text = metrics(&state());
        for line in [
            "kafka_brokers 1",
            "kafka_topic_partition_current_offset{topic=\"orders\",partition=\"0\"} 10",
            "kafka_topic_partition_under_replicated_partition{topic=\"orders\",partition=\"0\"} 1",
            "kafka_consumergroup_lag{consumergroup=\"payments\",topic=\"orders\",partition=\"0\"} 3",
            "kafka_consumergroup_current_offset{consumergroup=\"payments\",topic=\"orders\",partition=\"0\"} 7",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}\n{text}");
        }
    }

    #[test]
    fn a_group_may_have_any_name() {
        assert_eq!(escaped(&"a\"b\\c\nd"), "a\\\"b\\\\c\\nd");
    }
}
