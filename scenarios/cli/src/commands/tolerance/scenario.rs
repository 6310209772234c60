//! A counterexample of the model checker as a scenario.

use tribunal_checker::tolerance::{Acks, Counterexample, Fault, Move, Settings};
use tribunal_contract::Span;
use tribunal_explain::Harm;
use tribunal_language::{Action, Crash, Cut, Fault as PlanFault, Features, RequestFault, Target};
use tribunal_protocol::{ApiKey, ErrorCode};

/// The second of the first step. Before it, the producer writes to the healthy cluster.
const START_S: u64 = 8;
/// The seconds between two steps, in which the scenario's short timeouts expire and a broker of Kafka starts.
const STEP_S: u64 = 8;
/// The seconds for which brokers stay down to show that writes stop. A failover takes a quarter of that.
const STOP_S: u64 = 16;

fn at(index: usize) -> u64 {
    START_S + index as u64 * STEP_S
}

/// The steps of the scenario. Its producer writes throughout, so a write is no step of its own.
fn moves(way: &Counterexample) -> Vec<Move> {
    way.steps.iter().map(|step| step.action).filter(|action| *action != Move::Write(None)).collect()
}

/// The seconds between which no write is acknowledged, if writes stop.
pub(super) fn stop(way: &Counterexample) -> [u64; 2] {
    let end = at(moves(way).len()) + STOP_S - STEP_S;
    [end - STOP_S + 1, end]
}

/// The text of the scenario's file.
pub(super) fn text(topic: &str, settings: &Settings, harm: Harm, way: &Counterexample, seed: u64) -> String {
    let moves = moves(way);
    let end = if harm == Harm::WritesStop { stop(way)[1] } else { at(moves.len()) };
    let Settings { replicas, min_insync, unclean_elections, idempotent, max_in_flight, retries, .. } = *settings;
    let acks = match settings.acks {
        Acks::All => "\"all\"",
        Acks::Leader => "1",
        Acks::None => "0",
    };
    let flush = if settings.flushes { "every-write" } else { "never" };
    // A record overtakes another one only if both are in flight.
    let (latency, rate) = if harm == Harm::Reordered { ("latency = \"20ms..21ms\"\n", 100) } else { ("", 10) };
    let features = match settings.eligible_leaders {
        true => String::new(),
        false => format!("features = {{ \"{}\" = 0 }}\n", Features::ELIGIBLE_LEADERS),
    };
    let start = producer_start(way);
    let order = Vec::from_iter(1..=replicas);
    let mut text = format!(
        "name = \"{}\"\nabout = \"A counterexample of the model checker: {}.\"\nseeds = \"{seed}..{}\"\nduration = \"{}s\"\n\n\
         [cluster]\nbrokers = {replicas}\ndedicated_controllers = 1\n\
         defaults = \"short\"\nbehaviour = \"safe\"\nfault_atlas = false\n{latency}{features}\
         assignment = {{ {topic:?} = [{order:?}] }}\n\n\
         [[topic]]\nname = \"{topic}\"\nreplication = {replicas}\nmin_insync = {min_insync}\n\
         unclean_election = {unclean_elections}\nflush = \"{flush}\"\n\n\
         [[workload]]\nkind = \"producer\"\ntopic = \"{topic}\"\nstart = \"{start}s\"\nrate = \"{rate}/s\"\nacks = {acks}\n\
         idempotent = {idempotent}\nmax_in_flight = {max_in_flight}\nretries = {retries}\ndelivery_timeout = \"120s\"\n",
        harm.name(),
        harm.once(),
        seed + 1,
        end + STEP_S,
    );
    if harm == Harm::OffsetChanged {
        text += &format!("\n[[workload]]\nkind = \"consumer\"\ntopic = \"{topic}\"\n");
    }
    text += &fault_tables(&moves, replicas, end);
    text + &expect_table(harm, settings)
}

/// The second at which the producer starts. If the counterexample needs an empty log, that is the time of its first write.
fn producer_start(way: &Counterexample) -> u64 {
    const BEFORE_FIRST_STEP_S: u64 = 5;
    if !way.begins_empty {
        return BEFORE_FIRST_STEP_S;
    }
    for (index, step) in way.steps.iter().enumerate() {
        match step.action {
            // The write must meet its fault, which begins at this step.
            Move::Write(Some(_)) => return at(index) + 1,
            // A write without a fault is no step of the scenario, so it comes before the step that takes its index.
            Move::Write(None) => return at(index) - 2,
            _ => {}
        }
    }
    BEFORE_FIRST_STEP_S
}

/// A `[[fault]]` table for each move that begins a fault. One that can end lasts until the move that ends it, or else until `end_s`.
fn fault_tables(moves: &[Move], replicas: u8, end_s: u64) -> String {
    let mut text = String::new();
    for (index, step) in moves.iter().enumerate() {
        let Some(fault) = step.fault() else { continue };
        let (action, recovery) = action(fault, replicas);
        let begin_s = at(index);
        let lasts = recovery.map(|recovery| {
            let recovery_index = (index..moves.len()).find(|later| moves[*later] == recovery);
            let until_s = recovery_index.map_or(end_s, at);
            Span::from_secs(until_s - begin_s)
        });
        let planned = PlanFault { lasts, ..PlanFault::new(action).at(Span::from_secs(begin_s)) };
        text += &format!("\n[[fault]]\n{}", planned.brief_text());
    }
    text
}

/// The `[expect]` table that forbids a harm which a run would otherwise allow. It is empty for the other harms.
fn expect_table(harm: Harm, settings: &Settings) -> String {
    let no_such_records = || format!("\n[expect]\nat_most = [{{ records = \"{}\", count = 0 }}]\n", harm.name());
    match harm {
        Harm::Duplicated => no_such_records(),
        Harm::Lost if settings.acks == Acks::None => no_such_records(),
        Harm::WritesStop => format!("\n[expect]\nlongest_outage = \"{STEP_S}s\"\n"),
        _ => String::new(),
    }
}

/// What a fault of the model does in a scenario, and the move that ends it.
fn action(fault: Fault, replicas: u8) -> (Action, Option<Move>) {
    let broker = |index: u8| Target::Broker(u32::from(index) + 1);
    let produce = RequestFault { api: ApiKey::Produce.into(), ..RequestFault::default() };
    match fault {
        Fault::Crash(index) => (Crash::of(broker(index)).into(), Some(Move::Restart(index))),
        Fault::PowerLoss(index) => (Crash::power_loss(broker(index), false).into(), Some(Move::Restart(index))),
        Fault::Isolation(index) => (Cut::isolating(broker(index)).into(), Some(Move::Reconnect(index))),
        Fault::FollowersLag(leader) => {
            let followers = (0..replicas).filter(|index| *index != leader).map(broker).collect();
            (Cut::between(vec![broker(leader)], followers).into(), Some(Move::CatchUp))
        }
        Fault::LostResponse => (RequestFault { close: true, applied: true, ..produce }.into(), None),
        Fault::LostRequest => (RequestFault { close: true, ..produce }.into(), None),
        _ => (RequestFault { error: Some(ErrorCode::NotLeaderOrFollower), ..produce }.into(), None),
    }
}
