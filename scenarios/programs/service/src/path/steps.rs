//! The calls of a path in words, and two paths side by side.

use tribunal_contract::SortedMap;
use tribunal_reports::secrets::mask;
use tribunal_reports::words::count;
use tribunal_reports::{PathStep, Step as FindingStep};

use super::calls::{Call, Fate, Kind, Outcome, Purpose, Reset};
use super::follow::{Path, Role};
use super::identity::Forms;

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
    /// The values of its reply that do not have the record.
    values: Vec<&'c [u8]>,
    /// The number of equal steps that are left out after it.
    repeats: u64,
}

impl Step<'_> {
    /// What is equal in the same step of two records.
    pub(super) fn likeness(&self) -> (&str, String, bool, bool) {
        (self.call.app(), self.action.replace(char::is_numeric, ""), self.call.is_done(), self.is_returned)
    }

    /// Its result without what differs between healthy records, such as the size of a batch.
    pub(super) fn gist(&self) -> String {
        let (Outcome::Done(result) | Outcome::Failed(result)) = &self.call.outcome else { return self.result() };
        let words = result.split([' ', '(', ')']).map(|word| match word {
            "rows" => "row",
            _ if word.contains(char::is_numeric) && word != "0" && !self.call.received.starts_with(b"HTTP/") => "",
            _ => word,
        });
        words.collect()
    }

    /// Whether another record's step of the same likeness has done the same, with the same result.
    pub(super) fn is_same(&self, other: &Step<'_>) -> bool {
        let manner = |step: &Step<'_>| (step.manner(), step.result(), step.call.is_slow());
        manner(self) == manner(other) && self.values == other.values
    }

    /// The step beside one of the harmed record.
    pub(super) fn shown_beside(&self, harmed: &Step<'_>) -> PathStep {
        let mut step = self.shown();
        if self.result() == harmed.result() && self.values != harmed.values {
            step.text += if self.result().is_empty() { ": another value" } else { ", with other values" };
        }
        step
    }

    fn manner(&self) -> &'static str {
        match self.call.request() {
            Some(request)
                if request.purpose == Purpose::Change
                    && !request.name.is_empty()
                    && matches!(self.role, Role::Befalls | Role::MayRemove) =>
            {
                " without naming it"
            }
            Some(request) if self.role != Role::Interferes && request.transaction.is_none() => {
                let is_change = ["DELETE FROM", "INSERT", "UPDATE"].iter().any(|verb| request.name.starts_with(verb));
                if is_change { " outside a transaction" } else { "" }
            }
            _ => "",
        }
    }

    fn result(&self) -> String {
        let call = self.call;
        let result = match &call.outcome {
            Outcome::Done(result) if self.is_returned && !result.is_empty() => format!("{result}, with this record"),
            Outcome::Done(_) if self.is_returned => "the reply has this record".to_owned(),
            Outcome::Done(_) if matches!(call.kind, Kind::Produce { acks: -1 | 1, .. }) => "acknowledged".to_owned(),
            Outcome::Done(result) | Outcome::Failed(result) => result.clone(),
            Outcome::Open => "it reads no reply".to_owned(),
            Outcome::Refused(error) => error.name().to_owned(),
        };
        let change = call.request().filter(|own| own.purpose == Purpose::Change && own.rows != Some(0));
        let fate = match change.map(|own| (own.fate, own.transaction)) {
            Some((Fate::RolledBack, _)) => "later rolled back",
            Some((Fate::Uncommitted, _)) => "never committed",
            Some((Fate::Unknown, Some(_))) if call.is_done() => "perhaps committed",
            _ => return result,
        };
        if result.is_empty() { fate.to_owned() } else { format!("{result}, {fate}") }
    }

    pub(super) fn shown(&self) -> PathStep {
        let (call, mut step, mut text) = (self.call, PathStep::default(), self.action.clone() + self.manner());
        if let Kind::Fetch { offsets, waited_s, .. } = &call.kind {
            text.extend(
                (offsets.end - offsets.start > 1).then(|| format!(" among {} records", offsets.end - offsets.start)),
            );
            text.extend((*waited_s >= OLD_AFTER).then(|| format!(", up to {waited_s} s old")));
        }
        text.extend(self.changed_header.iter().map(|name| format!(" with another {name}")));
        text.extend(Some(self.result()).filter(|result| !result.is_empty()).map(|result| format!(": {result}")));
        text.extend(call.is_slow().then(|| format!(" (after {:.1} s)", call.ended - call.at)));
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
        Kind::Delete { topic, below: None } => format!("deletes it with the topic {topic}"),
        Kind::Delete { topic, below: Some((index, _)) } => {
            format!("deletes it from {topic}/{index} with DeleteRecords")
        }
        Kind::End(text) => text.clone(),
        Kind::Pause => format!("is paused for {:.2} s", call.ended - call.at),
        Kind::EndLookup { partition: (topic, index), offset } => {
            format!("looks up the end of {topic}/{index} (offset {offset}), as a seek to the end does")
        }
        Kind::EndTransaction { commits } => {
            format!("{} the Kafka transaction", if *commits { "commits" } else { "aborts" })
        }
        Kind::Fetch { partition: (topic, index), .. } => format!("fetches it from {topic}/{index}"),
        Kind::LeaveGroup => "leaves its group".to_owned(),
        Kind::Log { text, .. } => format!("logs: {text}"),
        Kind::LogStart { partition: (topic, index), offset } => {
            format!("is told that it is deleted: the log start of {topic}/{index} is offset {offset}")
        }
        Kind::LostWrites => format!("loses power, and the unsynced writes to {peer}"),
        Kind::OfBroker(api) => format!("sends {api}"),
        Kind::OutOfRange { partition: (topic, index), offset } => {
            format!("fetches {topic}/{index} from offset {offset}")
        }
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
            let how = if role == Role::Interferes { " in another task" } else { "" };
            format!("sends {} to {peer}{how}", if request.name.is_empty() { it } else { &request.name })
        }
        Kind::Seek { partition: (topic, index), offset, reset, .. } => {
            let side = if role == Role::Rewinds { "before" } else { "past" };
            match reset {
                Some(Reset::ToEnd) => {
                    format!("resets its position {side} it, to the end of {topic}/{index} (offset {offset})")
                }
                Some(Reset::ToStart) => {
                    format!("resets its position {side} it, to the log start of {topic}/{index} (offset {offset})")
                }
                None => format!("moves its position {side} it, to offset {offset} of {topic}/{index}"),
            }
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

/// The values in the reply of a database, or the body of an HTTP response.
fn values<'c>(call: &'c Call, forms: &Forms) -> Vec<&'c [u8]> {
    let reply = match memchr::memmem::find(&call.received, b"\r\n\r\n") {
        _ if call.request().is_none() || !call.is_done() => &[][..],
        Some(end) if call.received.starts_with(b"HTTP/") => &call.received[end..],
        _ => &call.received,
    };
    let all = reply.split(|byte| *byte == 0).filter(|value| !value.is_empty() && !forms.are_in(value));
    all.collect()
}

/// A loop is shown twice, and a failure around the record once.
pub(super) fn steps<'c>(path: &Path, calls: &'c [Call], forms: &Forms) -> Vec<Step<'c>> {
    let (mut all, mut equal) = (Vec::<Step<'c>>::new(), SortedMap::<_, Vec<usize>>::new());
    for (call, &role) in path.iter().map(|(at, role)| (&calls[*at], role)) {
        let (action, is_returned) = (action(call, role), call.request().is_some() && forms.are_in(&call.received));
        let first = all.iter().find(|step| step.action == action && [step.role, role] == [Role::Carries; 2]);
        let changed_header = first.and_then(|first| changed_header(first.call, call));
        let step = Step { call, role, action, is_returned, changed_header, values: values(call, forms), repeats: 0 };
        let fate = call.request().map(|request| request.fate);
        let earlier =
            equal.entry((call.app(), step.action.clone(), step.gist(), (role, fate, is_returned))).or_default();
        match earlier.get(usize::from(!matches!(role, Role::Befalls | Role::MayRemove))) {
            Some(last) => all[*last].repeats += 1,
            None => {
                earlier.push(all.len());
                all.push(step);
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

/// Pairs each step of the compared record with the first like it of the harmed one, if possible with a like result. The others follow the harmed record's steps of their
/// app, or precede its next paired one. The order of calls that run at the same time is no difference.
pub(super) fn side_by_side<'s, 'c>(harmed: &'s [Step<'c>], compared: &'s [Step<'c>]) -> Vec<[Option<&'s Step<'c>>; 2]> {
    let mut rows = Vec::from_iter(harmed.iter().map(|step| [Some(step), None]));
    let mut unpaired = Vec::new();
    for (nth, step) in compared.iter().enumerate() {
        let like = rows
            .iter_mut()
            .filter(|[own, other]| other.is_none() && own.is_some_and(|own| own.likeness() == step.likeness()));
        match like.min_by_key(|[own, _]| own.map(Step::gist) != Some(step.gist())) {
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
