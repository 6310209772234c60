//! The calls of a path in words, and two paths side by side.

use tribunal_contract::SortedMap;
use tribunal_reports::secrets::mask;
use tribunal_reports::words::count;
use tribunal_reports::{PathStep, Step as FindingStep};

use super::calls::{Call, Kind, Outcome, mentions};
use super::follow::{Path, Role};

/// A record that is fetched later than so many seconds after its send has that in its step.
const OLD_AFTER: i64 = 5;
/// The most steps of one path.
const MOST: usize = 24;
/// The most steps that are shown only for the compared record.
const MOST_MISSING: usize = 4;

pub(super) struct Step<'c> {
    pub(super) call: &'c Call,
    pub(super) role: Role,
    /// The call, without what differs from record to record.
    pub(super) action: String,
    /// Whether its reply has the record.
    pub(super) is_returned: bool,
    /// What tells it from an earlier call with the same action.
    pub(super) changed_header: Option<String>,
    /// The number of equal steps that are left out after it.
    repeats: u64,
}

impl Step<'_> {
    /// What is equal in the same step of two records.
    pub(super) fn likeness(&self) -> (&str, String, bool, bool) {
        (self.call.app(), self.action.replace(char::is_numeric, ""), self.call.is_done(), self.is_returned)
    }

    pub(super) fn shown(&self) -> PathStep {
        let (call, mut step, mut text) = (self.call, PathStep::default(), self.action.clone());
        if let Kind::Fetch { offsets, waited_s, .. } = &call.kind {
            text.extend(
                (offsets.end - offsets.start > 1).then(|| format!(" among {} records", offsets.end - offsets.start)),
            );
            text.extend((*waited_s >= OLD_AFTER).then(|| format!(", up to {waited_s} s old")));
        }
        text.extend(self.changed_header.iter().map(|name| format!(" with another {name}")));
        let result = match &call.outcome {
            Outcome::Done(result) if self.is_returned && !result.is_empty() => format!("{result}, with this record"),
            Outcome::Done(_) if self.is_returned => "the reply has this record".to_owned(),
            Outcome::Done(_) if matches!(call.kind, Kind::Produce { acks: -1 | 1, .. }) => "acknowledged".to_owned(),
            Outcome::Done(result) | Outcome::Failed(result) => result.clone(),
            Outcome::Open => "it reads no reply".to_owned(),
            Outcome::Refused(error) => error.name().to_owned(),
        };
        text.extend((!result.is_empty()).then(|| format!(": {result}")));
        text.extend(
            (call.ended - call.at >= 1.0 && call.kind != Kind::Pause)
                .then(|| format!(" (after {:.1} s)", call.ended - call.at)),
        );
        text.extend((self.repeats > 0).then(|| format!(" (and {})", count(self.repeats, "more time"))));
        (step.time_s, step.process, step.text) =
            (FindingStep::cut_time(call.at), call.process.to_string(), mask(&text).into_owned());
        step.peer = Some(call.peer.clone()).filter(|peer| !peer.is_empty());
        step.is_read = matches!(call.kind, Kind::Fetch { .. } | Kind::Read);
        if let Kind::Log { code, .. } = &call.kind {
            step.code.clone_from(code);
        }
        step
    }
}

fn action(call: &Call, role: Role) -> String {
    let peer = &call.peer;
    let within = |in_transaction: bool| if in_transaction { " in a transaction" } else { "" };
    let it = if role == Role::Carries { "it" } else { "other data" };
    match &call.kind {
        Kind::Commit { in_transaction, .. } => format!("commits an offset past it{}", within(*in_transaction)),
        Kind::Connect if role == Role::Carries => format!("sends it to {peer}"),
        Kind::Connect => format!("calls {peer}"),
        Kind::End(text) => text.clone(),
        Kind::Pause => format!("is paused for {:.2} s", call.ended - call.at),
        Kind::EndTransaction { commits } => {
            format!("{} the Kafka transaction", if *commits { "commits" } else { "aborts" })
        }
        Kind::Fetch { partition: (topic, index), .. } => format!("fetches it from {topic}/{index}"),
        Kind::LeaveGroup => "leaves its group".to_owned(),
        Kind::Log { text, .. } => format!("logs: {text}"),
        Kind::LostWrites => format!("loses power, and the unsynced writes to {peer}"),
        Kind::OfBroker(api) => format!("sends {api}"),
        Kind::Produce { partition: (topic, index), acks: -1, in_transaction } => {
            format!("sends {it} to {topic}/{index}{}", within(*in_transaction))
        }
        Kind::Produce { partition: (topic, index), acks, .. } => {
            format!("sends {it} to {topic}/{index} with acks={acks}")
        }
        Kind::Read => format!("reads it from {peer}"),
        Kind::Remove => format!("removes {peer}"),
        Kind::Rename(to) => format!("renames {peer} to {to}"),
        Kind::Request(request) => {
            let is_change = ["DELETE FROM", "INSERT", "UPDATE"].iter().any(|verb| request.name.starts_with(verb));
            let how = match role {
                Role::Interferes => " in another task",
                _ if is_change && request.transaction.is_none() => " outside a transaction",
                _ => "",
            };
            format!("sends {} to {peer}{how}", if request.name.is_empty() { it } else { &request.name })
        }
        Kind::StartAtEnd { partition: (topic, index), offset } => {
            format!("starts behind it, at the end of {topic}/{index} (offset {offset})")
        }
        Kind::Sync => format!("syncs {peer}"),
        Kind::Terminated => "gets SIGTERM".to_owned(),
        Kind::Truncate => format!("empties {peer}"),
        Kind::Write { .. } => format!("writes {it} to {peer}"),
    }
}

/// The name of the first header in which two HTTP requests differ. Its value may be a secret.
fn changed_header(first: &Call, again: &Call) -> Option<String> {
    let [first, again] = [first, again].map(|call| String::from_utf8_lossy(&call.sent));
    first.lines().next().filter(|line| line.contains(" HTTP/"))?;
    let (_, changed) =
        first.lines().zip(again.lines()).skip(1).take_while(|(line, _)| !line.is_empty()).find(|(a, b)| a != b)?;
    Some(changed.split_once(':')?.0.to_owned())
}

/// A loop is shown twice, and a failure around the record once.
pub(super) fn steps<'c>(path: &Path, calls: &'c [Call], identity: &[u8]) -> Vec<Step<'c>> {
    let (mut all, mut equal) = (Vec::<Step<'c>>::new(), SortedMap::<_, Vec<usize>>::new());
    for (call, &role) in path.iter().map(|(at, role)| (&calls[*at], role)) {
        let (action, is_returned) =
            (action(call, role), call.request().is_some() && mentions(&call.received, identity));
        let first = all.iter().find(|step| step.action == action && [step.role, role] == [Role::Carries; 2]);
        let changed_header = first.and_then(|first| changed_header(first.call, call));
        let earlier = equal.entry((call.app(), action.clone(), call.is_done(), is_returned)).or_default();
        match earlier.get(usize::from(role != Role::Befalls)) {
            Some(last) => all[*last].repeats += 1,
            None => {
                earlier.push(all.len());
                all.push(Step { call, role, action, is_returned, changed_header, repeats: 0 });
            }
        }
    }
    while all.len() > MOST
        && let Some(last) = all.iter().rposition(|step| step.role == Role::Befalls)
    {
        all.remove(last);
    }
    all
}

/// Pairs each step of the compared record with the first like it of the harmed one. The others follow the harmed record's steps of their
/// app, or precede its next paired one. The order of calls that run at the same time is no difference.
pub(super) fn side_by_side<'s, 'c>(harmed: &'s [Step<'c>], compared: &'s [Step<'c>]) -> Vec<[Option<&'s Step<'c>>; 2]> {
    let mut rows = Vec::from_iter(harmed.iter().map(|step| [Some(step), None]));
    let mut unpaired = Vec::new();
    for (nth, step) in compared.iter().enumerate() {
        match rows
            .iter_mut()
            .find(|[own, other]| other.is_none() && own.is_some_and(|own| own.likeness() == step.likeness()))
        {
            Some(row) => row[1] = Some(step),
            None => unpaired.push((nth, step)),
        }
    }
    // What later apps would have done follows from the first call that is missing.
    let first_app = unpaired.first().map(|(_, step)| step.call.app());
    for (nth, step) in unpaired.into_iter().filter(|(_, step)| Some(step.call.app()) == first_app).take(MOST_MISSING) {
        let row_of = |other: &Step<'_>| rows.iter().position(|row| row[1].is_some_and(|own| std::ptr::eq(own, other)));
        let next = compared[nth + 1..].iter().filter(|other| other.call.app() == step.call.app()).find_map(row_of);
        rows.insert(next.unwrap_or(rows.len()), [None, Some(step)]);
    }
    rows
}
