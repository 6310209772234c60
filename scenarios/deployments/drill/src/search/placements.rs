//! The replica lists that a controller may give a partition.
//!
//! It takes the brokers of a list from the zones in turn (KIP-36), and starts at a random one. An answer must hold for all such lists.

use std::collections::BTreeMap;

use tribunal_contract::StableSort;

use super::subject::Layout;

/// What a fault can tell apart in a broker: whether it votes, and whether its storage is ephemeral.
type Class = (bool, bool);
/// The sorted classes of the voters and ephemeral brokers of a zone, with the number of its brokers.
type ZoneKind = (Vec<Class>, usize);

/// One list of each kind. Two lists are of one kind if renaming brokers and zones with the same roles turns one into the other.
pub(super) fn possible(layout: &Layout, replication: u32) -> Vec<Vec<u32>> {
    let class = |id: u32| (layout.votes(id), layout.ephemeral.contains(&id));
    let mut zones = BTreeMap::<Option<&str>, (Vec<u32>, ZoneKind)>::new();
    for id in layout.nodes().filter(|id| *id <= layout.brokers || layout.zone_of(*id).is_some()) {
        let (brokers, (classes, size)) = zones.entry(layout.zone_of(id)).or_default();
        brokers.extend((id <= layout.brokers).then_some(id));
        classes.extend((class(id) != (false, false)).then(|| class(id)));
        classes.stable_sort();
        // A larger zone offers a list no further choice.
        *size = brokers.len().min(replication as usize);
    }
    let held = |brokers: &[u32], list: &[u32]| Vec::from_iter(list.iter().copied().filter(|id| brokers.contains(id)));
    let kind = |list: &[u32]| {
        let mut all = Vec::from_iter(zones.values().filter_map(|(brokers, kind)| {
            let mut own = Vec::from_iter(held(brokers, list).into_iter().map(|id| (id != list[0], class(id))));
            own.stable_sort();
            (!own.is_empty()).then_some((own, kind))
        }));
        all.stable_sort();
        all
    };
    let mut lists = vec![Vec::new()];
    for _ in 0..replication {
        let mut longer = BTreeMap::new();
        for list in &lists {
            let open = || {
                zones
                    .values()
                    .map(|(brokers, _)| (brokers, held(brokers, list).len()))
                    .filter(|(all, used)| *used < all.len())
            };
            let fewest = open().map(|(_, used)| used).min();
            let brokers = open().filter(|(_, used)| Some(*used) == fewest).flat_map(|(brokers, _)| brokers);
            for id in brokers.filter(|id| !list.contains(id)) {
                let next = [&list[..], &[*id]].concat();
                longer.entry(kind(&next)).or_insert(next);
            }
        }
        lists = longer.into_values().collect();
    }
    lists.stable_sort();
    lists
}
