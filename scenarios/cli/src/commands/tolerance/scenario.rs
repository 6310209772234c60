//! A counterexample as a scenario, and whether a run of it shows the harm.

use tribunal_checker::tolerance::{Acks, Counterexample, Fault, Harm, Move, Settings};
use tribunal_drill::measure::Measured;
use tribunal_model::Property;
use tribunal_reports::thousands;
use tribunal_reports::words::{count, duration};

use super::kinds;

/// The second of the first step. Before it, the replicas get the order that they have in the checker.
const START_S: u64 = 8;
/// The seconds between two steps, in which the scenario's short timeouts expire and a broker of Kafka starts.
const STEP_S: u64 = 8;
/// The seconds for which brokers stay down to show that writes stop. A failover takes a quarter of that.
const STOP_S: u64 = 16;

/// The text of the scenario's file. Its producer writes throughout, so a write is no step of its own.
pub(super) fn text(topic: &str, settings: &Settings, harm: Harm, way: &Counterexample) -> String {
    let moves = Vec::from_iter(way.steps.iter().map(|step| step.action).filter(|action| *action != Move::Write(None)));
    let at = |index: usize| START_S + index as u64 * STEP_S;
    let end = at(moves.len()) + if harm == Harm::WritesStop { STOP_S - STEP_S } else { 0 };
    let Settings { replicas, min_insync, unclean_elections, idempotent, max_in_flight, retries, .. } = *settings;
    let acks = if settings.acks == Acks::All { "\"all\"" } else { kinds::acks(settings) };
    let flush = if settings.flushes { "every-write" } else { "never" };
    // A record overtakes another one only if both are in flight.
    let (latency, rate) = if harm == Harm::Reordered { ("latency = \"20ms..21ms\"\n", 100) } else { ("", 10) };
    let order = Vec::from_iter(1..=replicas);
    let mut text = format!(
        "name = \"{}\"\nabout = \"A counterexample of the model checker: {}.\"\nseeds = \"0..1\"\nduration = \"{}s\"\n\n\
         [cluster]\nbrokers = {replicas}\ndedicated_controllers = 1\nfault_atlas = false\n{latency}\n\
         [[topic]]\nname = \"{topic}\"\nreplication = {replicas}\nmin_insync = {min_insync}\n\
         unclean_election = {unclean_elections}\nflush = \"{flush}\"\n\n\
         [[workload]]\nkind = \"producer\"\ntopic = \"{topic}\"\nstart = \"5s\"\nrate = \"{rate}/s\"\nacks = {acks}\n\
         idempotent = {idempotent}\nmax_in_flight = {max_in_flight}\nretries = {retries}\ndelivery_timeout = \"120s\"\n",
        harm.name(),
        harm.text(),
        end + STEP_S,
    );
    if harm == Harm::OffsetChanged {
        text += &format!("\n[[workload]]\nkind = \"consumer\"\ntopic = \"{topic}\"\n");
    }
    if replicas > 1 {
        text += &format!(
            "\n# Broker 1 leads, and broker 2 is the next choice.\n\
             [[fault]]\nat = \"1s\"\nreassign = {{ partition = \"{topic}/0\", replicas = {order:?} }}\n\n\
             [[fault]]\nat = \"3s\"\nelect = {{ partition = \"{topic}/0\" }}\n"
        );
    }
    for (index, fault) in moves.iter().enumerate().filter_map(|(index, action)| Some((index, action.fault()?))) {
        let (action, ending) = action(fault, replicas);
        text += &format!("\n[[fault]]\nat = \"{}s\"\n{action}\n", at(index));
        if let Some((key, recovery)) = ending {
            let until = (index..moves.len()).find(|later| moves[*later] == recovery).map_or(end, at);
            text += &format!("{key} = \"{}s\"\n", until - at(index));
        }
    }
    // A run allows these harms where the settings do, unless its file forbids them.
    let none = |figure: &str| format!("\n[expect]\nat_most = [{{ records = \"{figure}\", count = 0 }}]\n");
    text + &match harm {
        Harm::Duplicated => none(harm.name()),
        Harm::Lost if settings.acks == Acks::None => none(harm.name()),
        Harm::WritesStop => format!("\n[expect]\nlongest_outage = \"{STEP_S}s\"\n"),
        _ => String::new(),
    }
}

/// The line of a fault, and the key and the move that end it.
fn action(fault: Fault, replicas: u8) -> (String, Option<(&'static str, Move)>) {
    let broker = |id: u8| format!("\"broker {}\"", id + 1);
    let request = |keys: &str| (format!("request = {{ api = \"Produce\", {keys} }}"), None);
    let (line, key, recovery) = match fault {
        Fault::Crash(id) => (format!("crash = {{ broker = {} }}", broker(id)), "restart_after", Move::Restart(id)),
        Fault::PowerLoss(id) => {
            (format!("crash = {{ broker = {}, power = \"lost\" }}", broker(id)), "restart_after", Move::Restart(id))
        }
        Fault::Isolation(id) => {
            (format!("partition = {{ isolate = {} }}", broker(id)), "heal_after", Move::Reconnect(id))
        }
        Fault::FollowersLag(id) => {
            let followers = Vec::from_iter((0..replicas).filter(|other| *other != id).map(broker)).join(", ");
            (format!("partition = {{ groups = [[{}], [{followers}]] }}", broker(id)), "heal_after", Move::CatchUp)
        }
        Fault::LostResponse => return request("close = true, applied = true"),
        Fault::LostRequest => return request("close = true"),
        _ => return request("error = \"NOT_LEADER_OR_FOLLOWER\""),
    };
    (line, Some((key, recovery)))
}

/// The harm with its figure, if the run shows it.
pub(super) fn shown(harm: Harm, measured: &Measured) -> Option<String> {
    let figures = &measured.figures;
    let some = |records: u64| (records > 0).then_some(records);
    Some(match harm {
        Harm::Lost => format!(
            "lost {} of {}",
            thousands(some(figures.lost?)?),
            count(figures.acknowledged, "acknowledged record")
        ),
        Harm::Duplicated => format!("duplicated {}", count(some(figures.duplicated?)?, "record")),
        Harm::Reordered => format!("reordered {}", count(some(figures.reordered)?, "record")),
        Harm::WritesStop => {
            let outage = figures.write_outage.as_ref().filter(|outage| outage.length_s >= (STOP_S - 1) as f64)?;
            format!("no write was acknowledged for {}", duration(outage.length_s))
        }
        _ => {
            measured.run.violations.iter().find(|violation| violation.property == Property::InconsistentOffsets)?;
            "an offset has had two records".to_owned()
        }
    })
}
