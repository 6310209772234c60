//! Picks the calls that concern one record.
//!
//! Most have its identity in their bytes. The others are linked by what came before them: the end of its transaction, the commit of its
//! offset, its deletion, a position that passes it, the sync of its file, and what happens to a process that has it.

use tribunal_contract::{SortedMap, SortedSet};

use super::FollowedRecord;
use super::calls::{Call, Kind, Outcome, Partition, Purpose, Request, Tree};
use super::identity::{Forms, mentions};

/// The most calls of other tasks that a path shows.
const MOST_OF_OTHERS: usize = 4;
/// A call that has had no reply for so many seconds is waited for, and not only under way.
pub(super) const HANGS_AFTER: f64 = 5.0;

/// How a call concerns the record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    /// It has the record's identity.
    Carries,
    /// It completes or undoes such a call.
    Follows,
    /// It happens to a process that has the record, or that should get it.
    Befalls,
    /// A consumer goes back to a position before the record.
    Rewinds,
    /// It removes rows or keys where the record was stored, and does not name it.
    MayRemove,
    /// Another task uses the same row or key in between.
    Interferes,
}

/// The indexes of the calls.
pub(super) type Path = SortedMap<usize, Role>;

/// What the calls so far have left open.
#[derive(Default)]
struct Links<'c> {
    /// The offsets that a commit must pass.
    fetched: SortedMap<(Tree, &'c Partition), i64>,
    /// Its offset in each partition that has it.
    places: SortedMap<&'c Partition, i64>,
    /// The apps that have fetched it from a partition, each with whether it has committed an offset past it.
    readers: SortedMap<(&'c str, &'c Partition), bool>,
    deleted: SortedSet<&'c Partition>,
    transactions: SortedSet<(Option<u64>, u32)>,
    kafka_transactions: SortedSet<Tree>,
    /// The tables from which a process has last read it. It may then name the row by another column.
    tables: SortedSet<(Tree, &'c str)>,
    /// Its files, and whether it is synced in each.
    files: SortedMap<&'c str, bool>,
    /// A process that reads a whole file or rewrites a page has it in many calls, of which the first counts.
    seen_in: SortedSet<(Tree, &'c str, bool)>,
    is_passed: bool,
}

impl<'c> Links<'c> {
    fn role_of(&mut self, call: &'c Call, record: &FollowedRecord, forms: &Forms) -> Option<Role> {
        let (tree, peer) = (call.tree, call.peer.as_str());
        let has_it = || forms.are_in(&call.sent) || forms.are_in(&call.received);
        let own_offset = |partition: &Partition| {
            record.place.as_ref().filter(|(own, _)| own == partition).map(|(_, offset)| *offset)
        };
        let follows = match &call.kind {
            Kind::Fetch { partition, offsets, .. } => {
                let is_input = record.place.as_ref().is_some_and(|((topic, _), _)| *topic == partition.0);
                let own = own_offset(partition).filter(|own| offsets.contains(own));
                let offset = if is_input { own } else { has_it().then(|| call.offset_of(forms))? }?;
                self.fetched.insert((tree, partition), offset);
                self.places.insert(partition, offset);
                self.readers.entry((call.app(), partition)).or_default();
                self.is_passed = true;
                return Some(Role::Carries);
            }
            Kind::Commit { partition, offset, in_transaction } => {
                let own =
                    self.fetched.get(&(tree, partition)).copied().or(own_offset(partition).filter(|_| !self.is_passed));
                own.filter(|own| own < offset)?;
                if call.is_done() {
                    self.fetched.remove(&(tree, partition));
                    self.readers.insert((call.app(), partition), true);
                    self.is_passed = true;
                }
                self.kafka_transactions.extend(in_transaction.then_some(tree));
                true
            }
            Kind::Delete { topic, below } if !matches!(call.outcome, Outcome::Refused(_)) => {
                let (partition, _) = self.places.iter().find(|(partition, own)| {
                    partition.0 == *topic && below.is_none_or(|(index, offset)| index == partition.1 && **own < offset)
                })?;
                self.deleted.insert(*partition)
            }
            Kind::EndLookup { partition, offset } => {
                return (self.fetched.get(&(tree, partition))? < offset).then_some(Role::Befalls);
            }
            Kind::LogStart { partition, offset } => {
                let is_needed = self.readers.get(&(call.app(), partition)) != Some(&true);
                let is_news = is_needed && self.places.get(partition)? < offset && self.deleted.insert(partition);
                return is_news.then_some(Role::Befalls);
            }
            Kind::OutOfRange { .. } | Kind::Seek { .. } => return self.role_of_position(call),
            Kind::EndTransaction { .. } if call.is_done() => self.kafka_transactions.remove(&tree),
            Kind::EndTransaction { .. } => self.kafka_transactions.contains(&tree),
            Kind::Produce { partition, in_transaction, acks } if has_it() => {
                let offset = call.offset_of(forms).filter(|_| call.is_done() && *acks != 0);
                self.places.extend(offset.filter(|_| own_offset(partition).is_none()).map(|own| (partition, own)));
                self.kafka_transactions.extend(in_transaction.then_some(tree));
                return Some(Role::Carries);
            }
            Kind::Request(request) => return self.role_of_request(call, request, forms),
            // In an unknown protocol, only the first request has a name.
            Kind::Connect if has_it() => return Some(Role::Carries),
            Kind::Read | Kind::Write { .. } => {
                let (is_read, is_append) = (call.kind == Kind::Read, call.kind == Kind::Write { in_place: false });
                ((is_append || !self.seen_in.contains(&(tree, peer, is_read))) && has_it()).then_some(())?;
                self.seen_in.extend([(tree, peer, is_read), (tree, peer, true)]);
                self.files.extend((!is_read).then_some((peer, false)));
                return Some(Role::Carries);
            }
            Kind::Sync => !std::mem::replace(self.files.get_mut(peer)?, true),
            Kind::LostWrites => !*self.files.get(peer)?,
            Kind::Remove | Kind::Truncate => self.files.remove(peer).is_some(),
            Kind::Rename(to) => {
                let (moved, replaced) = (self.files.remove(peer), self.files.remove(to.as_str()));
                self.files.extend(moved.map(|is_synced| (to.as_str(), is_synced)));
                moved.or(replaced).is_some()
            }
            _ => false,
        };
        follows.then_some(Role::Follows)
    }

    /// A consumer's position counts if it passes the record unread, or lets its app read it again.
    fn role_of_position(&self, call: &Call) -> Option<Role> {
        let (Kind::OutOfRange { partition, offset } | Kind::Seek { partition, offset, .. }) = &call.kind else {
            return None;
        };
        let (own, is_committed) = (*self.places.get(partition)?, self.readers.get(&(call.app(), partition)).copied());
        match call.kind {
            Kind::Seek { reset, last, .. } if *offset <= own => {
                (is_committed? || last > Some(*offset) || reset.is_some()).then_some(Role::Rewinds)
            }
            // After a change of the leader, a consumer goes on where it was.
            Kind::Seek { reset: None, last: None, .. } if self.fetched.contains_key(&(call.tree, partition)) => None,
            Kind::Seek { .. } => (is_committed != Some(true)).then_some(Role::Befalls),
            _ => (*offset <= own).then_some(Role::Befalls),
        }
    }

    fn role_of_request(&mut self, call: &Call, request: &'c Request, forms: &Forms) -> Option<Role> {
        let [is_sent, is_returned] = [&call.sent, &call.received].map(|bytes| forms.are_in(bytes));
        let transaction = request.transaction.map(|number| (call.connection, number));
        let table = request.subject().map(|table| (call.tree, table));
        let was_read = table.is_some_and(|table| self.tables.remove(&table));
        self.tables.extend(table.filter(|_| is_returned && request.name.starts_with("SELECT")));
        let role = match () {
            () if is_sent || is_returned => Role::Carries,
            () if was_read && ["DELETE", "UPDATE"].iter().any(|verb| request.name.starts_with(verb)) => Role::Follows,
            () if self.transactions.contains(&transaction?) && !call.is_done() => Role::Follows,
            () => return None,
        };
        self.transactions.extend(transaction);
        Some(role)
    }
}

/// The calls that carry the record, and those that follow from them.
pub(super) fn own_calls(calls: &[Call], record: &FollowedRecord, forms: &Forms) -> Path {
    let mut links =
        Links { places: record.place.iter().map(|(own, offset)| (own, *offset)).collect(), ..Links::default() };
    let roles = calls.iter().enumerate().filter_map(|(at, call)| Some((at, links.role_of(call, record, forms)?)));
    let mut path = Path::from_iter(roles);
    // A record that only its key identifies, such as a tombstone, is not the one in earlier calls with that key.
    let fetched = path.keys().copied().find(|at| matches!(calls[*at].kind, Kind::Fetch { .. }));
    if let Some(fetched) = fetched.filter(|_| record.identity == record.key) {
        path.retain(|at, _| *at == fetched || calls[*at].at >= calls[fetched].ended);
    }
    // A seek to the end, where the next fetch would have begun anyway, shows only in its lookup. It drops what was fetched ahead.
    let is_explained = path.iter().any(|(at, role)| match calls[*at].kind {
        Kind::Fetch { .. } => false,
        Kind::Seek { .. } => true,
        _ => *role == Role::Carries,
    });
    path.retain(|at, _| !is_explained || !matches!(calls[*at].kind, Kind::EndLookup { .. }));
    let deciding =
        path.keys().map(|at| &calls[*at]).filter_map(|call| Some((call.connection, call.request()?.decided_by?)));
    let deciding = SortedSet::from_iter(deciding);
    for (at, call) in calls.iter().enumerate() {
        let decides = |request: &Request| {
            deciding.contains(&(call.connection, request.number))
                || request.ends.is_some_and(|own| deciding.contains(&own))
        };
        if call.request().is_some_and(decides) {
            path.entry(at).or_insert(Role::Follows);
        }
    }
    path
}

/// Adds the statements that may have removed a stored record without naming it. Those that remove only a part of a table or key
/// are routine, so they count only where that `matters`.
pub(super) fn add_removals(path: &mut Path, calls: &[Call], matters: impl Fn(&[u8]) -> bool) {
    let own = path.iter().filter(|(_, role)| **role == Role::Carries).map(|(at, _)| (*at, &calls[*at]));
    let stored = own.filter_map(|(at, call)| Some((at, call, call.request().filter(|own| own.may_be_stored())?)));
    for (first, write, request) in Vec::from_iter(stored) {
        let target = request.key.as_deref().or(request.subject().map(str::as_bytes));
        let Some(target) = target else { continue };
        let removes = |call: &Call, other: &Request| match other.verb() {
            "FLUSHALL" | "FLUSHDB" => true,
            "DEL" | "UNLINK" => call.sent.split(|byte| *byte == 0).any(|key| key == target),
            "DROP" | "TRUNCATE" => mentions(&call.sent, target),
            _ if !matters(target) => false,
            "DELETE" => other.subject() == request.subject() && !other.names_record,
            "EXPIRE" | "LTRIM" | "PEXPIRE" | "RENAME" | "XTRIM" | "ZREMRANGEBYRANK" | "ZREMRANGEBYSCORE" => {
                other.key == request.key
            }
            _ => false,
        };
        for (at, call) in calls.iter().enumerate().skip(first + 1).filter(|(_, call)| call.peer == write.peer) {
            if call.request().is_some_and(|other| other.may_be_stored() && removes(call, other)) {
                path.entry(at).or_insert(Role::MayRemove);
            }
        }
    }
}

/// Adds the failures of the processes that have had the record. A process for which `is_unfinished` holds counts until its end.
/// `since` has the time from which each app's failures can matter.
pub(super) fn add_failures(
    path: &mut Path,
    calls: &[Call],
    since: &SortedMap<&str, f64>,
    is_unfinished: impl Fn(&Call) -> bool,
) {
    let mut periods = SortedMap::<Tree, (f64, f64)>::new();
    for call in path.keys().map(|at| &calls[*at]) {
        let end = if is_unfinished(call) || call.outcome == Outcome::Open { f64::MAX } else { call.ended };
        periods.entry(call.tree).and_modify(|(_, last)| *last = last.max(end)).or_insert((call.at, end));
    }
    let (end, mut have_logged) = (calls.last().map_or(0.0, |last| last.at), SortedSet::new());
    let commits = path.keys().map(|at| &calls[*at]).filter(|call| matches!(call.kind, Kind::Commit { .. }));
    let committed_at = SortedMap::from_iter(commits.map(|call| (call.tree, call.at)));
    let involved = SortedSet::from_iter(path.keys().map(|at| calls[*at].app()));
    for (at, call) in calls.iter().enumerate().filter(|(_, call)| !call.is_usual) {
        let since = since[call.app()];
        // An app that should have got the record and has not may have been held up by an earlier one.
        let of_absent = (!involved.contains(call.app()) && is_unfinished(call)).then_some((since, f64::MAX));
        let Some((first, last)) = periods.get(&call.tree).copied().or(of_absent) else { continue };
        let is_within = (first..=last).contains(&call.ended);
        let is_in_hand = is_within && call.at >= first && committed_at.get(&call.tree).is_none_or(|at| call.at <= *at);
        let counts = match call.kind {
            Kind::End(_) | Kind::Pause | Kind::LeaveGroup | Kind::Terminated => is_within,
            Kind::Log { .. } => (is_within || last == f64::MAX && call.at > since) && have_logged.insert(call.app()),
            Kind::Request(_) if call.outcome == Outcome::Open => {
                last == f64::MAX && (is_within || call.at + HANGS_AFTER < end || at + 1 == calls.len())
            }
            // An answer such as 404 to the request for another record is no failure of the process.
            Kind::Request(_) if call.has_failed() && call.received.starts_with(b"HTTP/") => false,
            Kind::Request(_) if call.is_done() => is_in_hand && call.is_slow(),
            Kind::Request(Request { names_record, .. }) if call.is_refused() => is_in_hand && !names_record,
            Kind::Commit { .. } | Kind::OutOfRange { .. } => false,
            _ => is_within && call.has_failed(),
        };
        if counts {
            path.entry(at).or_insert(Role::Befalls);
        }
    }
}

/// The previous request of the same thread to the same server.
fn previous(calls: &[Call], at: usize) -> Option<usize> {
    let own = &calls[at];
    calls[..at].iter().rposition(|one| {
        (one.tree, one.origin.1, &one.peer) == (own.tree, own.origin.1, &own.peer)
            && one.request().is_some_and(|request| !matches!(request.purpose, Purpose::Begin | Purpose::Savepoint(_)))
    })
}

/// Whether two requests name one row or key: the record's key, or the same first argument of Redis.
fn is_same_row(one: &Call, other: &Call, key: &Forms) -> bool {
    one.peer == other.peer
        && one.request().zip(other.request()).is_some_and(|(own, theirs)| match own.key {
            Some(_) => own.key == theirs.key,
            None => {
                own.subject().is_some()
                    && own.subject() == theirs.subject()
                    && (key.are_in(&other.sent) || !key.are_in(&one.sent))
            }
        })
}

/// Adds the reads on which its writes rest.
pub(super) fn add_reads(path: &mut Path, calls: &[Call], record: &FollowedRecord) {
    let key = Forms::of(&record.key);
    let writes = Vec::from_iter(path.keys().copied().filter(|at| calls[*at].request().is_some()));
    for (write, read) in writes.into_iter().filter_map(|at| Some((at, previous(calls, at)?))) {
        let is_own_fetch = |one: &Call| one.tree == calls[read].tree && matches!(one.kind, Kind::Fetch { .. });
        let is_for_earlier = path.keys().find(|at| is_own_fetch(&calls[**at])).is_some_and(|fetch| read < *fetch);
        if !is_for_earlier
            && is_read(&calls[read])
            && !is_read(&calls[write])
            && is_same_row(&calls[write], &calls[read], &key)
        {
            path.entry(read).or_insert(Role::Follows);
        }
    }
}

fn is_read(call: &Call) -> bool {
    call.request().is_some_and(|request| tribunal_hosts::is_read(&request.name))
}

/// Adds the calls of other tasks on the same row or key, where one task's calls fall between two of the other's.
pub(super) fn add_races(path: &mut Path, calls: &[Call], record: &FollowedRecord) {
    let own = Vec::from_iter(
        path.iter().filter(|(at, role)| **role <= Role::Follows && calls[**at].request().is_some()).map(|(at, _)| *at),
    );
    let (mut others, key) = (Vec::new(), Forms::of(&record.key));
    for (nth, &first) in own.iter().enumerate() {
        let one = &calls[first];
        let is_rival = |at: &usize| {
            let other = &calls[*at];
            !path.contains_key(at)
                && other.connection != one.connection
                && is_same_row(one, other, &key)
                && !(is_read(one) && is_read(other))
        };
        let is_open = is_read(one) || one.request().is_some_and(|request| request.transaction.is_some());
        let next = own[nth + 1..].iter().find(|at| calls[**at].connection == one.connection).filter(|_| is_open);
        others.extend(next.into_iter().flat_map(|next| (first..*next).filter(is_rival).take(2)));
        // The other task has read before this write, and overwrites it.
        if let Some(write) = (first..calls.len()).find(is_rival).filter(|at| !is_read(one) && !is_read(&calls[*at]))
            && let Some(read) =
                previous(calls, write).filter(|read| *read < first && is_read(&calls[*read]) && is_rival(read))
        {
            others.extend([read, write]);
        }
    }
    path.extend(others.into_iter().take(MOST_OF_OTHERS).map(|at| (at, Role::Interferes)));
}
