//! The path of a harmed record through a simulated service, beside that of a record that has arrived.
//!
//! | for | open |
//! |---|---|
//! | from bytes to calls and their results | `calls.rs`, `kafka.rs`, `servers` |
//! | which calls concern a record | `identity.rs`, `follow.rs` |
//! | their words, and the comparison | `steps.rs` |
//! | the causes that a path shows or contradicts | `remedies.rs` |
//! | the call that names a mistake | `wrong_call.rs` |
//! | what a command has stored outside Kafka | `writes.rs` |

mod calls;
mod follow;
mod identity;
mod kafka;
mod remedies;
mod servers;
mod steps;
pub(crate) mod writes;
mod wrong_call;

use tribunal_contract::{SortedMap, SortedSet, StableSort};
use tribunal_explain::Harm;
use tribunal_explain::remedy::Remedy;
use tribunal_hosts::{HostEvents, stacks};
use tribunal_process::{Activity, IncidentKind, ProcessStacks};
use tribunal_reports::{PathRow, RecordPath};

use self::calls::{Call, Kind, Outcome, Partition};
use self::follow::Role;
use self::identity::Forms;
use self::steps::Step;

pub(crate) use self::identity::mentions;
pub use self::wrong_call::WrongCall;

/// The most calls whose line is looked up. Each needs a copy of the run's processes.
const MOST_LINES: usize = 12;
/// The harmed records among which a finding chooses, unless a verifier has not said which it means.
const CANDIDATES: usize = 12;
/// The paths of further records are listed until so many bytes are searched. Each call counts as `BYTES_OF_CALL` more.
const MOST_SEARCHED: usize = 256 << 20;
const BYTES_OF_CALL: usize = 256;

/// An input of the service.
#[derive(Clone, Debug)]
pub(crate) struct FollowedRecord {
    pub(crate) identity: Vec<u8>,
    /// It is empty if there is none.
    pub(crate) key: Vec<u8>,
    /// Its partition and offset. `None` for the input of a command.
    pub(crate) place: Option<(Partition, i64)>,
}

/// The records whose paths explain a violation.
#[derive(Clone, Debug)]
pub struct RecordsToFollow {
    pub(crate) harm: Harm,
    /// The first whose path has a failure is shown.
    pub(crate) harmed: Vec<FollowedRecord>,
    /// The first with the most usual path is shown beside it.
    pub(crate) others: Vec<FollowedRecord>,
    /// The topic or the query that the delivery reads.
    pub(crate) output: String,
    /// Those of all deliveries.
    pub(crate) all_outputs: String,
    /// The seconds since the workload's zero at which the service was judged.
    pub(crate) judged_at: f64,
}

/// A path that still lacks the lines of the user's code.
pub struct Explanation {
    path: RecordPath,
    /// By row: the system call and its thread.
    origins: SortedMap<usize, (u64, i32)>,
    /// The seconds since the workload's zero at which the last of them is made.
    pub last_call_at: f64,
    /// The change that would prevent the harm. `None` if the path shows none.
    pub remedy: Option<Remedy>,
    /// The remedies of other evidence that it rules out.
    contradicted: Vec<Remedy>,
    /// The paths of the first harmed records, if they were asked for.
    pub all_paths: Vec<RecordPath>,
    /// A sentence on a lost send that the client library dropped instead of retrying. `None` in any other case.
    pub note: Option<String>,
    /// The call at which the path goes wrong. `None` if no such call was found.
    pub wrong_call: Option<WrongCall>,
}

/// Adds the errors that apps have logged, and the writes that they have lost.
fn add_host_events(calls: &mut Vec<Call>, events: &HostEvents, usual: &SortedSet<u64>, until: f64) {
    let errors = events
        .errors_of_apps(usual)
        .map(|error| (error.time_s, error.process, Kind::Log { text: error.text, code: error.code }, String::new()));
    let losses =
        events.incidents.iter().filter(|one| matches!(one.kind, IncidentKind::LostBytes(_) | IncidentKind::LostName));
    let losses = losses
        .map(|one| (events.seconds(one.at), one.command.clone(), Kind::LostWrites, calls::file_name(&one.subject)));
    let mut added =
        Vec::from_iter(errors.chain(losses).filter(|(at, ..)| *at < until).filter_map(|(at, command, kind, peer)| {
            let (earlier, later) = calls.split_at(calls.partition_point(|call| call.at <= at));
            let own =
                earlier.iter().rev().chain(later).find(|call| *call.process == *command.trim_start_matches("app "))?;
            Some(Call { peer, ..own.event(at, kind) })
        }));
    added.append(calls);
    added.stable_sort_by(|a, b| a.at.total_cmp(&b.at));
    *calls = added;
}

/// Marks the errors and the waits that a request also has before the first fault, such as a client's probe for a newer feature.
fn mark_usual_errors(calls: &mut [Call], first_fault: Option<f64>) {
    let error_of = |call: &Call| match (&call.kind, &call.outcome) {
        (Kind::Request(request), Outcome::Failed(error)) if call.is_refused() => {
            Some((request.name.clone(), Some(error.clone())))
        }
        (Kind::Request(request), Outcome::Done(_)) if call.is_slow() => Some((request.name.clone(), None)),
        _ => None,
    };
    let early = calls.iter().take_while(|call| first_fault.is_some_and(|first| call.at < first));
    let early = early.filter(|call| !call.is_slow() || first_fault > Some(call.ended));
    let usual = SortedSet::from_iter(early.filter_map(error_of));
    calls.iter_mut().for_each(|call| call.is_usual = error_of(call).is_some_and(|error| usual.contains(&error)));
}

impl RecordsToFollow {
    /// `usual` has the complaints of a healthy run, and `first_fault` is in seconds. `None` if no call concerns the records.
    pub fn explain(
        &self,
        activities: Vec<Activity>,
        events: &HostEvents,
        (usual, first_fault): (&SortedSet<u64>, Option<f64>),
        libraries: &[String],
        lists_all: bool,
    ) -> Option<Explanation> {
        let mut calls = calls::decode(activities, events, self.judged_at);
        add_host_events(&mut calls, events, usual, self.judged_at);
        mark_usual_errors(&mut calls, first_fault);
        self.mark_named_records(&mut calls);
        let (other, compared) = self.most_usual(&calls).unzip();
        let compared = compared.unwrap_or_default();
        let candidates = if self.harm == Harm::Unknown { usize::MAX } else { CANDIDATES };
        let paths = self.harmed.iter().map(|record| (record, self.steps_of_harmed(record, &calls, &compared)));
        let (record, harmed) = paths.clone().take(candidates).min_by_key(|(_, steps)| {
            steps.iter().all(|step| step.role == Role::Befalls || step.call.is_done() && step.role != Role::Interferes)
        })?;
        let rows = steps::side_by_side(&harmed, &compared);
        let path = self.path_of(record, other, &rows);
        (!rows.is_empty() && (self.harm != Harm::Unknown || path.first_difference.is_some())).then_some(())?;
        let size: usize = calls.iter().map(|call| BYTES_OF_CALL + call.sent.len() + call.received.len()).sum();
        let listed = paths.take(if lists_all && self.harm != Harm::Unknown { MOST_SEARCHED / size } else { 0 });
        let all_paths = listed.map(|(record, own)| self.path_of(record, other, &steps::side_by_side(&own, &compared)));
        let (mut seen, steps) = (SortedSet::new(), rows.iter().filter_map(|[own, other]| own.or(*other)));
        let with_code = steps.enumerate().filter(|(_, step)| {
            let is_of_library = matches!(
                step.call.kind,
                Kind::EndLookup { .. }
                    | Kind::Fetch { .. }
                    | Kind::LogStart { .. }
                    | Kind::OfBroker(_)
                    | Kind::OutOfRange { .. }
                    | Kind::Seek { .. }
            );
            step.call.origin.0 > 0 && !is_of_library && seen.insert((step.call.app(), &step.action))
        });
        let with_code = Vec::from_iter(with_code.take(MOST_LINES));
        Some(Explanation {
            path,
            origins: with_code.iter().map(|(row, step)| (*row, step.call.origin)).collect(),
            last_call_at: with_code.iter().map(|(_, step)| step.call.at).fold(0.0, f64::max),
            remedy: remedies::of(self.harm, &harmed, &compared, self.judged_at),
            contradicted: remedies::contradicted(&harmed, &compared),
            all_paths: all_paths.collect(),
            wrong_call: wrong_call::of(self, &harmed, &compared),
            note: remedies::of_library(&harmed, libraries).filter(|_| self.harm == Harm::Lost),
        })
    }

    fn path_of(
        &self,
        record: &FollowedRecord,
        other: Option<&FollowedRecord>,
        rows: &[[Option<&Step<'_>>; 2]],
    ) -> RecordPath {
        let name = |record: &FollowedRecord| format!("{:.40}", String::from_utf8_lossy(&record.identity));
        let (own_words, other_words) = match self.harm {
            Harm::Lost => ("is lost", "arrived"),
            Harm::Missing => ("has not arrived", "arrived"),
            Harm::Outdated => ("is the last of its key, but is not in effect", "is in effect"),
            Harm::Reordered => ("was overtaken", "overtook it"),
            Harm::Duplicated => ("arrived more than once", "arrived once"),
            _ => ("may be what the verifier rejects", "took the usual path"),
        };
        let mut path = RecordPath {
            harmed: format!("{}, which {own_words}", name(record)),
            compared: other.map(|other| format!("{}, which {other_words}", name(other))),
            ..RecordPath::default()
        };
        let first = |differs: &dyn Fn(&Step<'_>, &Step<'_>) -> bool| {
            rows.iter()
                .filter(|_| other.is_some())
                .position(|[own, other]| own.zip(*other).is_none_or(|(own, other)| differs(own, other)))
        };
        // Healthy records differ in such results as the length of a list, so those count only if nothing else does.
        path.first_difference = first(&|own, other| {
            own.gist() != other.gist() || self.harm == Harm::Reordered && other.call.at < own.call.at
        })
        .or_else(|| first(&|own, other| !own.is_same(other)).filter(|_| self.harm != Harm::Unknown));
        path.rows.extend(rows.iter().map(|[own, other]| PathRow {
            harmed: own.map(Step::shown),
            compared: other.map(|other| own.map_or_else(|| other.shown(), |own| other.shown_beside(own))),
            differs: own.zip(*other).is_some_and(|(own, other)| !own.is_same(other)),
        }));
        path
    }

    /// A statement that names another record says nothing about the harmed one.
    fn mark_named_records(&self, calls: &mut [Call]) {
        let all = Vec::from_iter(self.others.iter().chain(&self.harmed).map(|one| Forms::of(&one.identity)));
        for call in calls {
            let is_refused = call.is_refused();
            if let Kind::Request(request) = &mut call.kind
                && (is_refused || request.verb() == "DELETE")
            {
                request.names_record = all.iter().any(|one| one.are_in(&call.sent));
            }
        }
    }

    fn most_usual<'c>(&self, calls: &'c [Call]) -> Option<(&FollowedRecord, Vec<Step<'c>>)> {
        let mut all = Vec::from_iter(self.others.iter().map(|record| {
            let forms = Forms::of(&record.identity);
            let mut path = follow::own_calls(calls, record, &forms);
            path.retain(|_, role| *role <= Role::Follows);
            follow::add_reads(&mut path, calls, record);
            (record, steps::steps(&path, calls, &forms))
        }));
        all.retain(|(_, steps)| !steps.is_empty());
        let shapes = Vec::from_iter(all.iter().map(|(_, steps)| {
            (steps.len(), SortedSet::from_iter(steps.iter().map(|step| (step.likeness(), step.gist()))))
        }));
        let best = (0..all.len()).min_by_key(|at| {
            let is_repeated = shapes[*at].0 > shapes[*at].1.len();
            (is_repeated, shapes.iter().filter(|shape| **shape != shapes[*at]).count())
        })?;
        drop(shapes);
        Some(all.swap_remove(best))
    }

    fn steps_of_harmed<'c>(&self, record: &FollowedRecord, calls: &'c [Call], compared: &[Step<'_>]) -> Vec<Step<'c>> {
        let forms = Forms::of(&record.identity);
        let mut path = follow::own_calls(calls, record, &forms);
        follow::add_reads(&mut path, calls, record);
        let own = steps::steps(&path, calls, &forms);
        let lacks = |usual: &Step<'_>, tree| {
            own.iter().all(|own| own.likeness() != usual.likeness() || Some(own.call.tree) != tree && tree.is_some())
        };
        let first_lacking = compared.iter().find(|usual| lacks(usual, None)).map(|usual| usual.call.app());
        let trees = SortedSet::from_iter(own.iter().map(|step| (step.call.tree, step.call.app())));
        let unfinished = SortedMap::from_iter(trees.into_iter().map(|(tree, app)| {
            (tree, compared.iter().any(|usual| usual.call.app() == app && lacks(usual, Some(tree))))
        }));
        let since = compared
            .first()
            .map_or(f64::MIN, |usual| usual.call.at)
            .min(own.first().map_or(f64::MAX, |first| first.call.at));
        // Once it is lost, what an app did long before the record could reach it says nothing.
        let passed_on =
            own.iter().rfind(|step| step.call.is_effect() && step.call.is_done() && self.harm == Harm::Lost);
        let since_for = |app: &str| {
            let has_failed = |call: &&Call| call.app() == app && call.has_failed() && !call.is_usual;
            let last_failure = |until| calls.iter().take_while(|call| call.at < until).filter(has_failed).last();
            passed_on.and_then(|step| last_failure(step.call.at)).map_or(since, |call| call.at.max(since))
        };
        let since = SortedMap::from_iter(
            SortedSet::from_iter(calls.iter().map(Call::app))
                .into_iter()
                .map(|app| (app, if own.iter().any(|step| step.call.app() == app) { since } else { since_for(app) })),
        );
        follow::add_races(&mut path, calls, record);
        follow::add_failures(&mut path, calls, &since, |call| {
            compared.is_empty() || unfinished.get(&call.tree).copied().unwrap_or(first_lacking == Some(call.app()))
        });
        if matches!(self.harm, Harm::Lost | Harm::Missing) {
            let matters = |target: &[u8]| first_lacking.is_none() || mentions(self.output.as_bytes(), target);
            follow::add_removals(&mut path, calls, matters);
        }
        steps::steps(&path, calls, &forms)
    }
}

impl Explanation {
    /// Whether the path rules out the remedy with this text.
    pub fn contradicts(&self, remedy: &str) -> bool {
        self.contradicted.iter().any(|one| one.to_string() == remedy)
    }

    /// The calls at which a replay should take stacks.
    pub fn calls(&self) -> SortedSet<u64> {
        self.origins.values().map(|(call, _)| *call).collect()
    }

    /// Completes the path with the lines of the user's code, from the stacks taken at [`Explanation::calls`].
    pub fn with_code(mut self, taken: &SortedMap<u64, ProcessStacks>) -> RecordPath {
        for (row, (call, thread)) in self.origins {
            let row = &mut self.path.rows[row];
            if let Some((step, stacks)) = row.harmed.as_mut().or(row.compared.as_mut()).zip(taken.get(&call)) {
                step.code = stacks::place_of_call(stacks, thread);
            }
        }
        self.path
    }
}
