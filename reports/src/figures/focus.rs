//! The partition and the violation on which the space-time diagram opens.

use crate::figures::data::Data;
use crate::figures::excerpts::Focus;
use crate::figures::operations::{is_internal, partition_order};
use crate::{Answer, ViolationRecord};

/// Chooses the first violation in the partition of the main finding, or else the first of all. A long run has kept the messages
/// around its first violation only.
pub(crate) fn choose(data: &Data, answer: &Answer) -> Focus {
    let finding = answer.findings.first().or(answer.outage.as_ref());
    let partition = finding.and_then(|finding| finding.partition.clone());
    let has_whole_trace = data.activity.is_none();
    let Some(name) = partition.as_ref().filter(|_| has_whole_trace) else { return Focus { partition, violation: 0 } };
    let is_in_partition = |violation: &ViolationRecord| named_partition(&violation.detail, data) == Some(name);
    let violation = data.verdict.violations.iter().position(is_in_partition).unwrap_or(0);
    Focus { partition, violation }
}

/// The first partition of the run that a sentence names.
pub(crate) fn named_partition<'d>(detail: &str, data: &'d Data) -> Option<&'d String> {
    let is_of_name = |c: char| c.is_alphanumeric() || "._-/".contains(c);
    // A name ends with its number, which punctuation may follow.
    let words = detail.split(|c| !is_of_name(c)).map(|word| word.trim_end_matches(|c: char| !c.is_ascii_digit()));
    let named = words.filter_map(|word| data.replicas.of_partition(word).first()).map(|replica| &replica.partition);
    named.min_by_key(|name| (is_internal(name), partition_order(name)))
}
