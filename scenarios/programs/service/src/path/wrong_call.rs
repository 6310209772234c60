//! Names the call at which the path of a record goes wrong.
//!
//! One mistake must get the same name from every fault, wherever that has interrupted the work. So the name is that of the write with
//! which an app passes a record on, and not of the first step that differs.

use serde::{Deserialize, Serialize};
use tribunal_explain::Harm;

use super::RecordsToFollow;
use super::calls::{Call, Fate, Kind};
use super::follow::Role;
use super::identity::mentions;
use super::steps::Step;

/// The call at which the path of a record goes wrong.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WrongCall {
    /// Such as `sink's INSERT INTO orders to db`.
    pub name: String,
    /// Whether that names its table, topic, key or file. Otherwise the calls for two deliveries may have the same name.
    pub has_target: bool,
}

/// A call that writes a record, in words that are the same for all records, and its topic, table, key or file.
fn write_of(call: &Call) -> Option<(String, &str)> {
    let (app, peer) = (call.app(), &call.peer);
    Some(match &call.kind {
        Kind::Produce { partition: (topic, _), .. } => (format!("{app}'s Produce to {topic}"), topic),
        Kind::Request(request) if tribunal_hosts::is_read(&request.name) => return None,
        Kind::Request(request) if !request.name.is_empty() => {
            (format!("{app}'s {} to {peer}", request.name), request.subject().unwrap_or(peer))
        }
        Kind::Connect | Kind::Request(_) => (format!("{app}'s send to {peer}"), peer),
        Kind::Write { .. } => {
            let file = peer.strip_prefix("file ").unwrap_or(peer);
            (format!("{app}'s write to {}", tribunal_hosts::without_numbers(file)), file)
        }
        _ => return None,
    })
}

/// Whether a write has succeeded, and so has the commit of its transaction if it has one.
pub(super) fn is_kept(write: &Call, path: &[Step<'_>]) -> bool {
    let later = || path.iter().map(|step| step.call).filter(|call| call.tree == write.tree && call.at >= write.at);
    let is_committed = match &write.kind {
        Kind::Request(request) => matches!(request.fate, Fate::Stored | Fate::Unknown),
        Kind::Produce { in_transaction: true, .. } => {
            later().any(|call| call.kind == Kind::EndTransaction { commits: true } && !call.has_failed())
        }
        _ => true,
    };
    write.is_done() && is_committed
}

/// A write in the usual path of a record.
struct Write<'c> {
    call: &'c Call,
    name: String,
    subject: &'c str,
}

impl Write<'_> {
    fn has_target(&self) -> bool {
        self.call.kind != Kind::Connect && self.call.request().is_none_or(|request| request.subject().is_some())
    }

    /// Whether it writes what these topics or commands read. The name of a Redis command lacks a key without a prefix.
    fn is_read_by(&self, outputs: &str) -> bool {
        if self.has_target() {
            return mentions(outputs.as_bytes(), self.subject.as_bytes());
        }
        let key = self.call.request().and_then(|request| request.key.as_deref());
        outputs.split(' ').any(|word| Some(word.as_bytes()) == key)
    }
}

/// `None` if no call writes such records, or a verifier has not said what is wrong.
pub(super) fn of(records: &RecordsToFollow, harmed: &[Step<'_>], compared: &[Step<'_>]) -> Option<WrongCall> {
    // A tombstone takes another path than the record that it is compared with.
    let is_tombstone = records.harm == Harm::Outdated && records.harmed.iter().all(|one| one.identity == one.key);
    let has_own_write = harmed.iter().any(|step| step.role == Role::Carries && write_of(step.call).is_some());
    let usual = if compared.is_empty() || is_tombstone && has_own_write { harmed } else { compared };
    let carrying = usual.iter().filter(|step| step.role == Role::Carries).map(|step| step.call);
    let mut writes =
        Vec::from_iter(carrying.filter_map(|call| write_of(call).map(|(name, subject)| Write { call, name, subject })));
    // What later apps do with a record does not concern this output.
    if let Some(app) = writes.iter().rfind(|one| one.is_read_by(&records.output)).map(|one| one.call.app()) {
        writes.truncate(writes.iter().rposition(|one| one.call.app() == app).map_or(0, |last| last + 1));
    }
    let is_done = |write: &Write<'_>| {
        let own = harmed.iter().filter(|step| step.role == Role::Carries && is_kept(step.call, harmed));
        own.filter_map(|step| write_of(step.call)).any(|(own, _)| own == write.name)
    };
    match records.harm {
        Harm::Lost | Harm::Missing | Harm::Outdated => {
            // The apps before the last one that has had the record have passed it on, whatever their replies were.
            let has_had = |app: &&str| harmed.iter().any(|step| step.call.app() == *app && step.role == Role::Carries);
            let reached = writes.iter().map(|one| one.call.app()).rfind(has_had);
            let mut later = writes.iter().skip_while(|one| reached.is_some_and(|app| app != one.call.app()));
            let first_lacking = later.find(|one| !is_done(one)).map(|one| one.call.app());
            writes.retain(|one| first_lacking.is_none_or(|app| app == one.call.app()));
        }
        // Earlier apps may repeat a record, as long as the last one removes the copies.
        Harm::Reordered | Harm::Duplicated => {}
        _ => return None,
    }
    // A mistake that harms several deliveries has one name.
    let read_by = |outputs: &str| writes.iter().rfind(|one| one.is_read_by(outputs));
    let write = read_by(&records.output).or(read_by(&records.all_outputs)).or(writes.last())?;
    Some(WrongCall { name: write.name.clone(), has_target: write.has_target() })
}
