//! Finds the request that a fault below requests has met. Such a fault begins at a time, at which a trial may be busy with another
//! request than the planned one.

use tribunal_service::run::observed::Request;

use super::Trial;
use crate::fault::Fault;
use crate::requests::{AT_USUAL_TIME, Below, Effect, Injection, Selector};

/// The seconds after a fault's end in which a request that it has held up arrives. Clients back off for less.
pub(crate) const ARRIVES_WITHIN: f64 = 10.0;
/// A client sends these whatever its program does, and most of the time one of the last three is under way.
const ROUTINE: [&str; 6] =
    ["ApiVersions", "FindCoordinator", "Metadata", "ConsumerGroupHeartbeat", "Fetch", "Heartbeat"];

enum Met {
    /// With its number among the requests of its selector.
    Request(Selector, u32),
    /// No request has arrived. With the time at which the fault has begun.
    Nothing(f64),
}

fn matches(selector: &Selector, request: &Request) -> bool {
    // A generated name is given by its number.
    let has = |name: &Option<String>, all: &[String]| name.iter().all(|own| own.starts_with('#') || all.contains(own));
    selector.api == request.api
        && has(&selector.topic, &request.topics)
        && has(&selector.group, &request.groups)
        && has(&selector.client, std::slice::from_ref(&request.client))
}

/// The request whose response the fault has cut off, or else the planned one, or else the first that the program has asked for.
fn met_by(planned: &Injection, began: f64, requests: &[Request]) -> Met {
    let until = began + planned.effect.seconds() + ARRIVES_WITHIN;
    let during = requests.iter().enumerate().filter(|(_, one)| one.at + one.took >= began && one.at <= until);
    let is_routine = |one: &Request| ROUTINE.contains(&&*one.api);
    let is_cut_off = |one: &Request| one.at <= began && one.response.is_none() && !is_routine(one);
    let first = |test: &dyn Fn(&Request) -> bool| during.clone().find(|(_, one)| test(one));
    // One without a response counts as under way until the run ends.
    let found = first(&|one| is_cut_off(one) && began - one.at < ARRIVES_WITHIN)
        .or_else(|| first(&|one| matches(&planned.selector, one)))
        .or_else(|| first(&|one| !is_routine(one) && one.at >= began));
    let Some((index, request)) = found else { return Met::Nothing(began) };
    let (api, topic, group) = (request.api.clone(), request.topics.first().cloned(), request.groups.first().cloned());
    let selector = match group {
        _ if matches(&planned.selector, request) => planned.selector.clone(),
        Some(_) if api != "Produce" => Selector { api, group, ..Selector::default() },
        _ => Selector { api, topic, ..Selector::default() },
    };
    let nth = requests[..=index].iter().filter(|one| matches(&selector, one)).count();
    Met::Request(selector, nth as u32)
}

/// `None` for any other fault, which waits for its request.
fn met<'f>(fault: &'f Fault, trial: &Trial) -> Option<(&'f Injection, Met)> {
    let planned = fault.request.as_ref().filter(|at| matches!(at.effect, Effect::Below(..)))?;
    let began = trial.hits().iter().find(|hit| hit.fault.described() == fault.described())?.at;
    Some((planned, met_by(planned, began, &trial.observed.requests)))
}

/// The place and the effect of a fault in a trial.
pub(crate) fn described_as_met(fault: &Fault, trial: &Trial) -> (String, String) {
    let Some((Injection { selector, nth, .. }, met)) = met(fault, trial) else { return fault.described() };
    let place = match met {
        Met::Request(selector, nth) => selector.numbered(nth),
        Met::Nothing(at) => format!("{at:.3} s, after which no {} has arrived", selector.subject()),
    };
    (fault.place.replacen(&format!("{AT_USUAL_TIME}{}", selector.numbered(*nth)), &place, 1), fault.what.clone())
}

/// What a cause names for a fault below requests.
pub(crate) fn subject_as_met(fault: &Fault, trial: &Trial, of_request: fn(&Selector) -> String) -> Option<String> {
    let (planned, met) = met(fault, trial)?;
    Some(match (met, planned.effect) {
        (Met::Request(selector, _), _) => of_request(&selector),
        (Met::Nothing(_), Effect::Below(Below::ClockJump(_), _)) => "the clock".to_owned(),
        (Met::Nothing(_), Effect::Below(Below::DelayedThread, _)) => "a delayed thread".to_owned(),
        (Met::Nothing(_), _) => "the network".to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_with_a_time_is_named_after_what_it_meets() {
        let request = |at, api: &str, is_answered: bool| Request {
            at,
            took: if is_answered { 0.001 } else { 99.0 },
            api: api.into(),
            topics: vec!["orders".into()],
            response: is_answered.then(|| "ok".into()),
            ..Request::default()
        };
        let selector = Selector { api: "Produce".into(), topic: Some("orders".into()), ..Selector::default() };
        let planned = Injection { selector, nth: 1, effect: Effect::Below(Below::UnresolvedNames, 2_000) };
        for (requests, name) in [
            (vec![request(2.002, "Produce", true)], "Produce 1 (topic orders)"),
            (vec![request(1.0, "Produce", true), request(7.5, "Produce", true)], "Produce 2 (topic orders)"),
            (vec![request(1.9, "CreateTopics", false), request(7.5, "Produce", true)], "CreateTopics 1 (topic orders)"),
            (vec![request(1.9, "Fetch", false), request(7.5, "Metadata", true)], ""),
            (vec![request(1.0, "Produce", true), request(60.0, "Produce", true)], ""),
        ] {
            let met = match met_by(&planned, 2.0, &requests) {
                Met::Request(selector, nth) => selector.numbered(nth),
                Met::Nothing(_) => String::new(),
            };
            assert_eq!(met, name);
        }
    }
}
