//! Judges a command by its requests, its records and its exit status, beside those of a run without faults. A test that swallows
//! an error passes all the same. What the command prints decides nothing.
//!
//! | for | open |
//! |---|---|
//! | the records that Kafka has stored, and the sends that were given up | `sends.rs` |
//! | the same for other servers | `../../path/writes.rs` |
//! | how their numbers differ from those without faults | `counts.rs` |
//! | what the command has done after a failed request | `timeline.rs` |
//! | whether a record is lost | `evidence.rs` |
//! | which code uses each client | `uses.rs` |

mod counts;
mod evidence;
mod sends;
mod timeline;
mod uses;

use std::time::{Duration, Instant};

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_hosts::{Programs, clock};
use tribunal_language::{Action, PlaceEvent, Plan};

use self::evidence::Evidence;
use self::sends::Sends;
use self::timeline::Timeline;
use super::QUIET_UNSURE;
use super::reader::Reader;
use crate::diagnosis::CommandRecords;
use crate::ending::Ending;
use crate::path::writes;
use crate::run::handle::Handle;
use crate::transcript::attempts::RecordLog;
use crate::waiting::POLL;

pub use self::counts::stable_name;
pub use self::uses::key_for_stacks;

/// The time in which leaders must serve the written topics, in real and in simulated time. After it, acknowledgements count.
const READS_WITHIN: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(30));

/// Adds the check `silent-loss` to the verdict of a command that has run since `began`. `allows_reported_loss` may turn its ending
/// into a success.
pub(crate) async fn judge(cluster: &Handle, began: Instant, ending: &mut Ending) {
    let ended = clock::now();
    let followed = Programs::current().map(|programs| programs.direct().take_followed());
    let look = cluster.with(|context, run| {
        context.history.iter().for_each(|history| history.borrow_mut().read(run, &*context.cluster));
        let late = run.plan().request_faults().filter_map(|(_, fault)| fault.late).max();
        let requests = context.cluster.log().read(<[_]>::to_vec);
        (context.take_records(), requests, may_apply_unanswered_calls(run.plan()), late)
    });
    let (log, requests, may_be_applied, late) = look.await;
    // A request that a fault holds back still arrives.
    clock::sleep(late.map_or(Duration::ZERO, |late| clock::duration(late) + POLL)).await;
    let log = log.expect("the records of a command are kept at any size");
    let (reader, read) = read(cluster, &log).await;
    let mut records = CommandRecords { fetched: log.fetched(), ..CommandRecords::default() };
    if let Some((followed, programs)) = followed.as_ref().zip(Programs::current())
        && !followed.stacks.is_empty()
    {
        records.uses = uses::client_uses(followed, &log.topic_names(), &programs.direct().files_read());
    }
    records.counted_in = clock::since(ended).as_secs_f64();
    let evidence = Evidence {
        sends: Sends::of(&log, |topic| read.contains(topic).then(|| reader.undecoded(topic))),
        writes: followed.filter(|all| !all.is_cut).map(|all| writes::of(all.activities, may_be_applied)),
        timeline: Timeline { requests, began, ended },
        has_passed: *ending == Ending::Passed,
    };
    let is_failure_allowed = cluster.with(move |context, run| evidence.conclude(records, context, run)).await;
    if is_failure_allowed {
        *ending = Ending::Passed;
    }
}

/// Whether a fault lets a call to a server take effect without its reply.
fn may_apply_unanswered_calls(plan: &Plan) -> bool {
    plan.faults.iter().any(|fault| match &fault.action {
        Action::Place(at) => at.applied || at.event != PlaceEvent::Reset,
        _ => false,
    })
}

/// Returns the topics that were read to their ends too.
async fn read(cluster: &Handle, log: &RecordLog) -> (Reader, SortedSet<String>) {
    let topics = SortedSet::from_iter(log.written_topics());
    let limit = clock::now() + if clock::is_simulated() { READS_WITHIN.1 } else { READS_WITHIN.0 };
    let mut reader = Reader::new(None);
    while !topics.is_empty() {
        let look = cluster.with(|context, run| {
            let brokers =
                SortedMap::from_iter(context.cluster.brokers().into_iter().map(|(id, address, _)| (id, address)));
            (context.cluster.views(QUIET_UNSURE), brokers, run.is_healed(), context.running().is_empty())
        });
        let (views, brokers, is_healed, is_stopped) = look.await;
        let views = views.await;
        let is_read = reader.read(cluster, &topics, &views, &brokers).await;
        // A broker that is down shows no replica, and retention or the test may have removed records.
        let is_whole = |topic: &&str| {
            let own = views.iter().flat_map(|view| &view.replicas).filter(|one| one.topic == *topic && one.leads);
            let whole = SortedSet::from_iter(own.filter(|one| one.start == 0).map(|one| one.partition));
            is_read && log.written_partitions(topic).is_subset(&whole)
        };
        let whole = SortedSet::from_iter(topics.iter().copied().filter(is_whole).map(String::from));
        if whole.len() == topics.len() || is_healed && is_read || is_stopped || clock::now() >= limit {
            return (reader, whole);
        }
        clock::sleep(POLL).await;
    }
    (reader, SortedSet::new())
}
