//! The causes that releases up to 8e6612b9 have printed, and that accept files still have: `SYMPTOM after FAMILY at SUBJECT`.

use tribunal_model::Property::AtMostOnce;
use tribunal_protocol::ApiKey;
use tribunal_service::diagnosis::Absence;

use crate::accepted::Accepted;
use crate::fault::{Class, Fault, RESTART, Suspect};
use crate::generators::Profile;
use crate::mistake::Mistake;
use crate::trial::{Symptom, Trial};

/// The most faults that a cause names.
const NAMED: usize = 6;
/// The family that all faults at one place share.
const ANY_FAULT: &str = "any fault";

/// The cause and the reason of an entry.
type Entry<'a> = (&'a str, &'a str);

/// The entries for this symptom, each with the text after its `after`. One that accepts lost output also accepts late and stalled
/// output, and one that names no delivery accepts any.
pub(crate) fn of_symptom<'a>(accepted: &'a Accepted, symptom: &Symptom) -> Vec<(&'a str, Entry<'a>)> {
    let of_delivery = symptom.delivery.filter(|index| *index > 0).map(|index| format!(" of delivery {}", index + 1));
    let of_absence = match symptom.absence {
        Some(Absence::Late) => " (late)",
        Some(Absence::Stalled) => " (stalled)",
        Some(Absence::Lost) | None => "",
    };
    let faults_of = |entry: Entry<'a>| {
        let rest = entry.0.strip_prefix(&symptom.kind)?;
        let rest = of_delivery.as_ref().and_then(|words| rest.strip_prefix(words)).unwrap_or(rest);
        Some((rest.strip_prefix(of_absence).unwrap_or(rest).strip_prefix(" after ")?, entry))
    };
    accepted.entries().filter_map(faults_of).collect()
}

fn words(fault: &Fault) -> String {
    format!("{} at {}", fault.suspects[0].0, fault.subject)
}

/// The listed faults that an entry names, the likeliest first.
pub(crate) fn named<'f>(faults: &str, listed: &'f [Fault]) -> Vec<&'f Fault> {
    let mut all = Vec::from_iter(listed.iter().filter(|one| one.id.is_some() && words(one) == faults));
    tribunal_contract::StableSort::stable_sort_by_key(&mut all[..], |one| one.rank);
    all
}

/// The entry that has covered a failure which needs these faults. The hunt that printed its cause may have met a duplicate first.
pub(crate) fn covering<'a>(
    accepted: &'a Accepted,
    profile: &Profile<'_>,
    listed: &[Fault],
    (faults, trial): (&[Fault], &Trial),
) -> Option<Entry<'a>> {
    let mut all = Vec::from_iter(faults.iter().map(words));
    let mut forms = vec![all.join(" and ")];
    all.dedup();
    forms.push(if all.len() > NAMED { "a sequence of faults".to_owned() } else { all.join(" and ") });
    let suspects = Vec::from_iter(faults.iter().flat_map(|one| suspects_of(profile, one, trial)));
    let is_at_any_request = |named: &str| {
        let request = suspects
            .iter()
            .find_map(|(family, part)| named.strip_prefix(&format!("{family} at ")).filter(|_| part.is_none()));
        request.is_some_and(|rest| {
            !rest.contains(" and ") && ApiKey::ALL.iter().any(|api| rest.split(' ').next() == Some(api.name()))
        })
    };
    let is_duplicate = |one: &Fault| {
        let shared = suspects_of(profile, one, trial).split_off(one.suspects.len());
        shared
            .iter()
            .filter(|_| one.request.is_none() || one.rebalances())
            .chain([&one.suspects[0]])
            .any(|own| suspects.contains(own))
    };
    // The exit code of a command has always been told apart by its request.
    let has_duplicates = !profile.options.has_command();
    let covers = |words: &str| {
        forms.iter().any(|form| form == words)
            || has_duplicates && (is_at_any_request(words) || named(words, listed).into_iter().any(is_duplicate))
    };
    of_symptom(accepted, &trial.symptom()?).into_iter().find(|(words, _)| covers(words)).map(|(_, entry)| entry)
}

/// The entry for the request at which a command has failed after faults of the brokers. Those releases gave a command no such faults.
pub(crate) fn at_same_request<'a>(
    accepted: &'a Accepted,
    listed: &[Fault],
    (faults, trial): (&[Fault], &Trial),
    mistake: &Mistake,
) -> Option<Entry<'a>> {
    faults.iter().all(|one| one.is_fixed() && one.request.is_none()).then_some(())?;
    let is_same =
        |words: &str| named(words, listed).iter().flat_map(|one| &one.request).any(|at| mistake.is_at(&at.selector));
    of_symptom(accepted, &trial.symptom()?).into_iter().find(|(words, _)| is_same(words)).map(|(_, entry)| entry)
}

/// What a fault has in common with others that were one finding with it.
fn suspects_of(profile: &Profile<'_>, fault: &Fault, trial: &Trial) -> Vec<Suspect> {
    let mut all = fault.suspects.clone();
    all.extend(fault.at_place.iter().map(|_| (ANY_FAULT, Some(fault.subject.clone()))));
    // Records are delivered again after these too.
    if trial.failure().is_some_and(|(kind, _)| kind == AtMostOnce.name()) && fault.rebalances() {
        all.push((RESTART, fault.suspects[0].1.clone()));
    }
    // Only the trial tells which app has sent a request.
    let exit = trial.observed.survey.exits.last().filter(|_| fault.class == Class::Stop && fault.request.is_some());
    all.extend(exit.and_then(|(_, app)| profile.app(app)).map(|app| profile.suspect(RESTART, app)));
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepting_late_output_does_not_accept_a_loss() {
        let absences = [Absence::Lost, Absence::Late, Absence::Stalled];
        for (word, covered) in
            [("", [true; 3]), (" (late)", [false, true, false]), (" (stalled)", [false, false, true])]
        {
            let text =
                format!("accept = [{{ cause = 'at-least-once{word} after failover at Fetch in', reason = 'known' }}]");
            let file: Accepted = toml::from_str(&text).unwrap();
            let symptom = |absence| Symptom { kind: "at-least-once".into(), delivery: Some(1), absence: Some(absence) };
            assert_eq!(absences.map(|absence| !of_symptom(&file, &symptom(absence)).is_empty()), covered, "{text}");
        }
    }
}
