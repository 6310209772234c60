use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::ops::Bound::{Excluded, Included, Unbounded};

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::{Change, IndexedMap, SharedMap, SortedMap, SortedSet, StableSort};

/// Evaluates an expression with ours and with the standard type, and compares the results as text.
macro_rules! same {
    ($pair:ident, $result:expr) => {{
        let (ours, theirs) = (&mut $pair.0, &mut $pair.1);
        let $pair = ours;
        let ours = format!("{:?}", $result);
        let $pair = theirs;
        assert_eq!(ours, format!("{:?}", $result), stringify!($result));
    }};
}

/// Takes items from either end, as the bits say.
fn walk<T>(mut items: impl DoubleEndedIterator<Item = T>, bits: u8) -> Vec<T> {
    let (least, most) = items.size_hint();
    let all =
        Vec::from_iter((0..).map_while(|n| if bits >> (n % 7) & 1 == 0 { items.next() } else { items.next_back() }));
    assert!(least <= all.len() && most.is_none_or(|most| all.len() <= most));
    all
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(48), ..ProptestConfig::default() })]

    #[test]
    fn a_shared_map_tells_every_change_since_its_clone(steps in vec((0..6, 0..60u8, 0..3u8), 0..150)) {
        let (mut ours, mut theirs) = (SharedMap::new(), BTreeMap::new());
        let mut earlier = (ours.clone(), theirs.clone());
        for (action, key, value) in steps {
            match action {
                0 => earlier = (ours.clone(), theirs.clone()),
                1 => assert_eq!(ours.remove(&key), theirs.remove(&key)),
                2 => {
                    *ours.get_or_insert_with(&key, || 0) ^= value;
                    *theirs.entry(key).or_default() ^= value;
                }
                _ => {
                    ours.insert(key, value);
                    theirs.insert(key, value);
                }
            }
            let keys = BTreeSet::from_iter(theirs.keys().chain(earlier.1.keys()));
            let pairs = keys.into_iter().map(|key| Change { key, old: earlier.1.get(key), new: theirs.get(key) });
            assert!(ours.changes_since(&earlier.0).eq(pairs.filter(|change| change.old != change.new)));
            assert!(ours.iter_from(&key).eq(theirs.range(key..)) && earlier.0.iter().eq(&earlier.1));
            assert_eq!(ours == earlier.0, theirs == earlier.1);
        }
    }

    #[test]
    fn a_remembered_place_never_misleads_an_indexed_map(steps in vec((0..10, 0..100u8, 1..128u8), 0..300)) {
        let mut map = (IndexedMap::new(), BTreeMap::new());
        for (action, key, n) in steps {
            match action {
                0 => same!(map, map.extend((key..key + n / 3).map(|key| (key, n)))),
                1 => same!(map, map.retain(|key, _| key % n > 0)),
                2 => same!(map, map.split_off(&(key + n))),
                3 => same!(map, map.remove(&key)),
                4 => same!(map, map.insert(key, n)),
                5 => same!(map, map.get_mut(&key).map(|value| *value = n)),
                6 => same!(map, map.entry(key).or_insert(n)),
                _ => same!(map, Vec::from_iter((0..150).map(|key| map.get(&key)))),
            }
            same!(map, (&map, hash(&map)));
        }
    }

    #[test]
    fn a_map_behaves_like_the_standard_one(steps in vec((0..20, 0..100u8, 1..128u8), 0..150)) {
        let mut map = (SortedMap::new(), BTreeMap::new());
        for (action, key, n) in steps {
            let bound = |key, kind: u8| [Included(key), Excluded(key), Unbounded][usize::from(kind % 3)];
            let range = (bound(key, n), bound(key + n, n / 3));
            match action {
                0 => same!(map, map.extend((key..key + n / 3).map(|key| (key, n)))),
                1 => same!(map, map.retain(|key, value| (key ^ *value) & n > n / 3)),
                2 => same!(map, walk(map.range_mut(range), n)),
                3 => same!(map, Vec::from_iter(map.extract_if(range, |key, _| key % n > 0))),
                4 => same!(map, *map = map.split_off(&key)),
                5 => same!(map, walk(map.split_off(&key).into_iter(), n)),
                6 => same!(map, map.pop_first()),
                7..=9 => same!(map, map.remove(&key)),
                10 => same!(map, map.get_mut(&key).map(|value| *value = n)),
                11..=14 => same!(map, map.entry(key).and_modify(|value| *value /= 2).or_insert(n)),
                _ => same!(map, map.insert(key, n)),
            }
            same!(map, (&map, map.len(), hash(&map), map.get(&n), map.last_key_value(), walk(map.range(range), key)));
            prop_assert_eq!(&map.0, &map.1.clone().into_iter().rev().collect());
            prop_assert_eq!(map.0.range(key + n..key).count(), 0);
        }
    }

    #[test]
    fn sets_compare_like_the_standard_ones(one in vec(0..12u8, 0..6), other in vec(0..12u8, 0..30)) {
        let mut sets = ([&one, &other].map(SortedSet::from_iter), [&one, &other].map(BTreeSet::from_iter));
        same!(sets, (&sets, hash(&sets), sets[0] == sets[1], sets[0].is_subset(&sets[1]), sets[0].is_disjoint(&sets[1])));
        same!(sets, (Vec::from_iter(sets[1].difference(&sets[0])), Vec::from_iter(sets[1].intersection(&sets[0]))));
    }
}

proptest! {
    #[test]
    fn the_stable_sort_has_the_order_of_the_standard_one(mut ours in vec((0..9_u8, any::<u8>()), 0..60)) {
        let mut standard = ours.clone();
        ours.stable_sort_by_key(|pair| pair.0);
        standard.sort_by_key(|pair| pair.0);
        prop_assert_eq!(&ours, &standard);
        ours.stable_sort();
        standard.sort();
        prop_assert_eq!(ours, standard);
    }
}
