//! The rule that chooses between values of equal rank, so that the order of the files does not.

use tribunal_language::settings::Scope;

use crate::model::Entries;
use crate::remarks::Remarks;

/// Orders the values of a setting from the least durable. Where durability does not depend on it, the lower number or the
/// first word comes first.
pub(crate) fn rank(name: &str, value: &str) -> (i128, String) {
    let value = value.to_lowercase();
    let is_true_worse = ["unclean.", "enable.auto.commit"].iter().any(|start| name.starts_with(start));
    let rank = match (value.parse::<i64>().map(i128::from), value.as_str()) {
        // As `acks` and as a limit of retention, -1 keeps the most.
        (Ok(-1), _) | (_, "all") => i128::from(i64::MAX),
        (Ok(number), _) if name.contains("flush.") || name.starts_with("max.in.flight") || name == "partitions" => {
            -number
        }
        (Ok(number), _) => number,
        (_, "true") => i128::from(!is_true_worse),
        (_, "false") => i128::from(is_true_worse),
        (_, "delete" | "ephemeral" | "latest" | "read_uncommitted") => 0,
        _ => i128::MAX,
    };
    (rank, value)
}

/// Adds settings of equal rank. Of two values, the less durable one stays.
pub(crate) fn merge(into: &mut Entries, from: &Entries, scope: Scope, remarks: &mut Remarks) {
    for (name, entry) in &from.0 {
        let kept = into.0.entry(name.clone()).or_insert_with(|| entry.clone());
        if kept.value.eq_ignore_ascii_case(&entry.value) {
            continue;
        } else if rank(name, &entry.value) < rank(name, &kept.value) {
            *kept = entry.clone();
        }
        if scope.uses(name, &kept.value) != Ok(false) {
            remarks.list("the nodes or files disagree, so the least durable or lowest value is used", name);
        }
    }
}
