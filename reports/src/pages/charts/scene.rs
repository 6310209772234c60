//! What the charts of one run have in common: whose they are, and the marks on their time axes.

use serde::Serialize;
use tribunal_contract::SortedSet;

use super::parts::GREY;
use crate::Scope;
use crate::figures::data::Data;
use crate::figures::operations::is_internal;
use crate::figures::series;

/// The colours of the kinds of faults, in the order of their names. Neighbours differ most, and heat maps are blue.
const FAULT_COLOURS: [u8; 6] = [3, 4, 2, 6, 1, 8];
/// Elections that are closer than this share of the run have one mark on the time axis.
const TICK_DISTANCE: f64 = 1e-3;
/// Up to this number, each election has its own mark.
const MOST_TICKS: usize = 200;

/// What several charts have in common.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Scene {
    /// Whose charts they are, such as `shop · seed 0x2 · topic orders`.
    pub subject: String,
    /// The faults, by their beginnings.
    pub bands: Vec<Band>,
    /// The elections of partition leaders.
    pub elections: Vec<Tick>,
    /// The time at which the final checks began, if the run got there.
    pub final_checks: Option<f64>,
    /// The time at which the first violation was seen, if any.
    pub violation: Option<f64>,
}

/// A fault on a time axis.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Band {
    /// The time of its beginning, in seconds.
    pub from: f64,
    /// The time of its end, in seconds. Equal to `from` if it has no length.
    pub to: f64,
    /// The colour of its kind, in `super::PALETTE`.
    pub colour: u8,
    /// Its name.
    pub text: String,
}

/// A moment on a time axis.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Tick {
    /// The time in seconds.
    pub at: f64,
    /// The description of the event.
    pub text: String,
}

impl Scene {
    /// The scene of a topic, a group or the cluster in one run.
    pub fn of_run(data: &Data, scope: &Scope) -> Scene {
        let faults = data.faults.iter().filter(|fault| fault.happened());
        let faults = faults.map(|one| (&one.kind[..], one.title(), one.began_s, one.ended_s.unwrap_or(one.began_s)));
        let mut elections = Vec::new();
        for start in series::elections(data).iter().filter(|start| start.time_s >= 0.0) {
            if scope.has_partition(&start.partition) && !is_internal(&start.partition) {
                let text = format!("b{} leads {} in epoch {}", start.broker, start.partition, start.epoch);
                elections.push(Tick { at: start.time_s, text });
            }
        }
        // The first violation may be of another topic or group.
        let violation = data.verdict.violations.first().filter(|_| *scope == Scope::Cluster);
        // A run with one topic is about that topic.
        let whose = match (scope, &data.run.topics[..]) {
            (Scope::Cluster, [only]) => Scope::Topic(only.name.clone()),
            _ => scope.clone(),
        };
        Scene {
            subject: format!("{} · {} · {whose}", data.verdict.scenario, data.origin()),
            elections: joined(elections, data.run.end_s * TICK_DISTANCE),
            final_checks: data.run.healed_s,
            violation: violation.map(|violation| violation.time_s),
            ..Scene::of_faults(faults, &FAULT_COLOURS)
        }
    }

    /// The marks of faults alone: the kind, the name, the beginning and the end of each.
    pub(crate) fn of_faults<'f>(faults: impl Iterator<Item = (&'f str, String, f64, f64)>, colours: &[u8]) -> Scene {
        let faults = Vec::from_iter(faults);
        let kinds: SortedSet<&str> = faults.iter().map(|(kind, ..)| *kind).collect();
        let colour_of =
            |kind: &str| kinds.iter().position(|own| *own == kind).map_or(GREY, |at| colours[at % colours.len()]);
        let bands = faults.into_iter().map(|(kind, text, from, to)| Band { from, to, colour: colour_of(kind), text });
        Scene { bands: bands.collect(), ..Scene::default() }
    }
}

/// The marks of elections. If they are too many, one stands for all within `distance_s` seconds after it, and counts them.
fn joined(ticks: Vec<Tick>, distance_s: f64) -> Vec<Tick> {
    if ticks.len() <= MOST_TICKS {
        return ticks;
    }
    let mut joined = Vec::new();
    let mut rest = &ticks[..];
    while let [first, later @ ..] = rest {
        let others = later.iter().take_while(|tick| tick.at <= first.at + distance_s).count();
        let text = if others == 0 { first.text.clone() } else { format!("{}, and {others} more", first.text) };
        joined.push(Tick { at: first.at, text });
        rest = &later[others..];
    }
    joined
}
