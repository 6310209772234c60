//! The bytes that consumers exchange through the coordinator: ConsumerProtocolSubscription and
//! ConsumerProtocolAssignment, versions 0 to 3. As in Kafka, a newer version is decoded as version 3.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use tribunal_contract::SortedMap;
use tribunal_protocol::Str;

/// The version that this client writes, with the generation (KIP-792) and the rack (KIP-881).
const VERSION: i16 = 3;

/// The information about a member for the leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Subscription {
    /// The topics that the member subscribes to.
    pub topics: Vec<Str>,
    /// The data of the member's assignor. `None` if it has none.
    pub user_data: Option<Bytes>,
    /// The partitions that the member owned when it joined. Empty in version 0.
    pub owned: Vec<(Str, i32)>,
    /// The generation in which the member owned them. -1 below version 2, or if there was none.
    pub generation: i32,
    /// `client.rack`. `None` below version 3.
    pub rack: Option<Str>,
}

impl Subscription {
    /// The bytes of version 3.
    pub fn encode(&self) -> Bytes {
        let mut out = BytesMut::new();
        out.put_i16(VERSION);
        out.put_i32(self.topics.len() as i32);
        for topic in &self.topics {
            put_string(&mut out, topic);
        }
        put_bytes(&mut out, self.user_data.as_ref());
        put_partitions(&mut out, &self.owned);
        out.put_i32(self.generation);
        match &self.rack {
            Some(rack) => put_string(&mut out, rack),
            None => out.put_i16(-1),
        }
        out.freeze()
    }

    /// Decodes a subscription. `None` if it is malformed.
    pub fn decode(bytes: &Bytes) -> Option<Subscription> {
        let mut bytes = bytes.clone();
        let version = bytes.try_get_i16().ok().filter(|version| *version >= 0)?;
        let topics = (0..length(&mut bytes)?).map(|_| string(&mut bytes)).collect::<Option<_>>()?;
        let user_data = nullable_bytes(&mut bytes)?;
        let mut subscription = Subscription { topics, user_data, owned: Vec::new(), generation: -1, rack: None };
        if version >= 1 {
            subscription.owned = partitions(&mut bytes)?;
        }
        if version >= 2 {
            subscription.generation = bytes.try_get_i32().ok()?;
        }
        if version >= 3 {
            let length = bytes.try_get_i16().ok()?;
            subscription.rack = if length < 0 { None } else { Some(text(&mut bytes, length as usize)?) };
        }
        Some(subscription)
    }
}

/// The bytes of an assignment without user data, in version 3.
pub fn encode_assignment(assigned: &[(Str, i32)]) -> Bytes {
    let mut out = BytesMut::new();
    out.put_i16(VERSION);
    put_partitions(&mut out, assigned);
    put_bytes(&mut out, None);
    out.freeze()
}

/// Decodes an assignment, in ascending order. `None` if it is malformed. Without any bytes the assignment is empty.
pub fn decode_assignment(bytes: &Bytes) -> Option<Vec<(Str, i32)>> {
    let mut bytes = bytes.clone();
    if bytes.is_empty() {
        return Some(Vec::new());
    }
    bytes.try_get_i16().ok().filter(|version| *version >= 0)?;
    let mut assigned = partitions(&mut bytes)?;
    nullable_bytes(&mut bytes)?;
    assigned.sort_unstable();
    assigned.dedup();
    Some(assigned)
}

/// The user data of Kafka's StickyAssignor: the partitions of the member and their generation.
pub(crate) fn encode_sticky(owned: &[(Str, i32)], generation: i32) -> Bytes {
    let mut out = BytesMut::new();
    put_partitions(&mut out, owned);
    out.put_i32(generation);
    out.freeze()
}

/// Decodes the user data of StickyAssignor. Its version 0 has no generation.
pub(crate) fn decode_sticky(bytes: &Bytes) -> Option<(Vec<(Str, i32)>, i32)> {
    let mut bytes = bytes.clone();
    let owned = partitions(&mut bytes)?;
    Some((owned, bytes.try_get_i32().unwrap_or(-1)))
}

fn put_string(out: &mut BytesMut, text: &Str) {
    out.put_i16(text.len() as i16);
    out.put_slice(text.as_bytes());
}

fn put_bytes(out: &mut BytesMut, bytes: Option<&Bytes>) {
    match bytes {
        None => out.put_i32(-1),
        Some(bytes) => {
            out.put_i32(bytes.len() as i32);
            out.put_slice(bytes);
        }
    }
}

fn put_partitions(out: &mut BytesMut, all: &[(Str, i32)]) {
    let mut by_topic: SortedMap<&Str, Vec<i32>> = SortedMap::new();
    for (topic, partition) in all {
        by_topic.entry(topic).or_default().push(*partition);
    }
    out.put_i32(by_topic.len() as i32);
    for (topic, partitions) in by_topic {
        put_string(out, topic);
        out.put_i32(partitions.len() as i32);
        for partition in partitions {
            out.put_i32(partition);
        }
    }
}

fn partitions(bytes: &mut Bytes) -> Option<Vec<(Str, i32)>> {
    let mut all = Vec::new();
    for _ in 0..length(bytes)? {
        let topic = string(bytes)?;
        for _ in 0..length(bytes)? {
            all.push((topic.clone(), bytes.try_get_i32().ok()?));
        }
    }
    Some(all)
}

fn length(bytes: &mut Bytes) -> Option<usize> {
    usize::try_from(bytes.try_get_i32().ok()?).ok()
}

fn nullable_bytes(bytes: &mut Bytes) -> Option<Option<Bytes>> {
    let length = bytes.try_get_i32().ok()?;
    let Ok(length) = usize::try_from(length) else { return Some(None) };
    (length <= bytes.len()).then(|| Some(Bytes::copy_from_slice(&bytes.split_to(length))))
}

fn string(bytes: &mut Bytes) -> Option<Str> {
    let length = usize::try_from(bytes.try_get_i16().ok()?).ok()?;
    text(bytes, length)
}

fn text(bytes: &mut Bytes, length: usize) -> Option<Str> {
    if length > bytes.len() {
        return None;
    }
    core::str::from_utf8(&bytes.split_to(length)).ok().map(Str::from)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn partitions_strategy() -> impl Strategy<Value = Vec<(Str, i32)>> {
        prop::collection::btree_set(("[a-c]{0,3}", 0..9), 0..9)
            .prop_map(|set| set.into_iter().map(|(topic, n)| (Str::from(topic), n)).collect())
    }

    proptest! {
        #[test]
        fn a_subscription_survives_a_round_trip(
            topics in prop::collection::vec("[a-z]{0,5}", 0..4),
            user_data in prop::option::of(prop::collection::vec(any::<u8>(), 0..9)),
            owned in partitions_strategy(),
            generation in any::<i32>(),
            rack in prop::option::of("[a-z]{0,4}"),
        ) {
            let subscription = Subscription {
                topics: topics.into_iter().map(Str::from).collect(),
                user_data: user_data.map(Bytes::from),
                owned: owned.clone(),
                generation,
                rack: rack.map(Str::from),
            };
            let bytes = subscription.encode();
            prop_assert_eq!(Subscription::decode(&bytes), Some(subscription));
            for end in 0..bytes.len() {
                prop_assert_eq!(Subscription::decode(&bytes.slice(..end)), None);
            }
            prop_assert_eq!(decode_sticky(&encode_sticky(&owned, generation)), Some((owned, generation)));
        }

        #[test]
        fn an_assignment_survives_a_round_trip(assigned in partitions_strategy()) {
            let bytes = encode_assignment(&assigned);
            prop_assert_eq!(decode_assignment(&bytes), Some(assigned));
            for end in 1..bytes.len() {
                prop_assert_eq!(decode_assignment(&bytes.slice(..end)), None);
            }
        }

        #[test]
        fn any_bytes_are_read_or_refused(bytes in prop::collection::vec(any::<u8>(), 0..60)) {
            let bytes = Bytes::from(bytes);
            Subscription::decode(&bytes);
            decode_assignment(&bytes);
            decode_sticky(&bytes);
        }
    }

    #[test]
    fn older_versions_lack_later_fields() {
        let read = |bytes: &'static [u8]| Subscription::decode(&Bytes::from_static(bytes)).expect("well formed");
        let v0 = read(b"\0\0\0\0\0\x01\0\x01a\xff\xff\xff\xff");
        assert_eq!((v0.topics, v0.owned, v0.generation), (vec!["a".into()], vec![], -1));
        let v1 = read(b"\0\x01\0\0\0\0\0\0\0\x01x\0\0\0\x01\0\x01a\0\0\0\x01\0\0\0\x05");
        assert_eq!((v1.owned, v1.user_data, v1.generation), (vec![("a".into(), 5)], Some("x".into()), -1));
        let v2 = read(b"\0\x02\0\0\0\0\xff\xff\xff\xff\0\0\0\0\0\0\0\x07");
        assert_eq!((v2.generation, v2.rack), (7, None));
    }
}
