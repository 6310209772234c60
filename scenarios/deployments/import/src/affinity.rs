//! The zones in which Kubernetes may start a pod.

use crate::model::Racks;
use crate::yaml::Yaml;

/// The values of a node label that an `affinity` allows. A node must fit one term, and all expressions of that term.
pub(crate) fn zones(affinity: &Yaml, label: &str) -> Racks {
    let terms = &affinity["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"];
    let mut zones: Vec<String> = Vec::new();
    for term in terms.items() {
        let lists = |operator: &'static str| {
            let rules = term["matchExpressions"].items().iter();
            rules
                .filter(move |rule| rule["key"].text() == Some(label) && rule["operator"].text() == Some(operator))
                .map(|rule| rule["values"].texts())
        };
        let Some(first) = lists("In").next() else { return Racks::Zones };
        for zone in first.into_iter().take(MAX_ZONES) {
            let fits = lists("In").all(|list| list.contains(&zone)) && !lists("NotIn").any(|list| list.contains(&zone));
            if fits && zones.len() < MAX_ZONES && !zones.iter().any(|known| known == zone) {
                zones.push(zone.to_owned());
            }
        }
    }
    if zones.is_empty() { Racks::Zones } else { Racks::Named(zones) }
}

/// Further zones would have no broker.
const MAX_ZONES: usize = tribunal_language::MAX_BROKERS as usize;
