//! A list of operations that takes about ten bytes for each.
//!
//! An operation is ten numbers, which differ little from those of the last operation of its kind. So it is stored as a header
//! that says how each number has changed, and the differences that are neither 0 nor 1.

use tribunal_common::TransactionOutcome;
use tribunal_contract::{NodeId, Time};
use tribunal_records::varint;

use super::op::{Op, OpKind, PartitionRef};
use super::templates::PackedValue;

/// An operation with its place in the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    /// The number of operations of the whole history that precede it.
    pub(super) number: u64,
    pub(super) op: Op<PackedValue>,
}

const FIELDS: usize = 10;
/// The number, time and client of an entry, and then the fields of its kind.
type Fields = [u64; FIELDS];

/// A header has the kind in its lowest bits, then a bit for each field that has risen by one, and then a bit for each field
/// whose difference follows.
const KIND_BITS: usize = 4;
const HEADER_BYTES: usize = 3;
const FIELD_MASK: u32 = (1 << FIELDS) - 1;

const ACKNOWLEDGED: u32 = 0;
const ASSIGNED: u32 = 1;
const FAILED: u32 = 2;
const POLLED: u32 = 3;
const RESET: u32 = 4;
const RETRIED: u32 = 5;
const SEND: u32 = 6;
const TRANSACTION_BEGUN: u32 = 7;
const TRANSACTION_ENDED: u32 = 8;

/// The fields of the last send, the last poll, and the last other operation.
#[derive(Clone, Debug, Default)]
struct Previous([Fields; 3]);

impl Previous {
    fn of(&mut self, kind: u32) -> &mut Fields {
        let [send, poll, other] = &mut self.0;
        match kind {
            SEND => send,
            POLLED => poll,
            _ => other,
        }
    }
}

/// Entries in the order in which they were added.
#[derive(Clone, Debug, Default)]
pub(super) struct PackedOps {
    bytes: Vec<u8>,
    len: usize,
    previous: Previous,
}

impl PackedOps {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn push(&mut self, entry: &Entry) {
        self.make_room();
        let (kind, fields) = to_fields(entry);
        let previous = self.previous.of(kind);
        let header_start = self.bytes.len();
        self.bytes.extend([0; HEADER_BYTES]);
        let mut header = kind;
        for field in 0..FIELDS {
            let difference = fields[field].wrapping_sub(previous[field]);
            header |= u32::from(difference == 1) << (KIND_BITS + field);
            if difference > 1 {
                header |= 1 << (KIND_BITS + FIELDS + field);
                varint::write(&mut self.bytes, difference as i64);
            }
        }
        self.bytes[header_start..header_start + HEADER_BYTES].copy_from_slice(&header.to_le_bytes()[..HEADER_BYTES]);
        *previous = fields;
        self.len += 1;
    }

    /// Grows by a quarter. A `Vec` would double, and leave a third of the memory of a large history unused.
    fn make_room(&mut self) {
        const LONGEST_ENTRY: usize = HEADER_BYTES + FIELDS * 10;
        if self.bytes.capacity() - self.bytes.len() < LONGEST_ENTRY {
            self.bytes.reserve_exact(self.bytes.len() / 4 + 2 * LONGEST_ENTRY);
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Entry> {
        let mut position = 0;
        let mut previous = Previous::default();
        (0..self.len).map(move |_| read_entry(&self.bytes, &mut position, &mut previous))
    }
}

/// Reads the entry at `position`, and moves `position` behind it.
#[inline]
fn read_entry(bytes: &[u8], position: &mut usize, previous: &mut Previous) -> Entry {
    let mut header = [0; 4];
    header[..HEADER_BYTES].copy_from_slice(&bytes[*position..][..HEADER_BYTES]);
    let header = u32::from_le_bytes(header);
    *position += HEADER_BYTES;
    let kind = header & ((1 << KIND_BITS) - 1);
    let fields = previous.of(kind);
    let risen_by_one = (header >> KIND_BITS) & FIELD_MASK;
    for (index, field) in fields.iter_mut().enumerate() {
        *field = field.wrapping_add(u64::from((risen_by_one >> index) & 1));
    }
    let mut with_difference = header >> (KIND_BITS + FIELDS);
    while with_difference != 0 {
        let field = &mut fields[with_difference.trailing_zeros() as usize];
        *field = field.wrapping_add_signed(varint::read_i64(bytes, position).expect("push has written a whole number"));
        // Clears the lowest bit that is set.
        with_difference &= with_difference - 1;
    }
    from_fields(kind, fields)
}

/// The kind of an entry and its fields. [`from_fields`] is the inverse.
#[inline]
fn to_fields(Entry { number, op }: &Entry) -> (u32, Fields) {
    let place = |partition: PartitionRef| u64::from(partition.0);
    let without_record = |[a, b, c]: [u64; 3]| [a, b, c, 0, 0, 0, 0];
    let with_record = |[a, b, c]: [u64; 3], key: PackedValue, value: PackedValue| {
        [a, b, c, identity(key), key.padding.into(), identity(value), value.padding.into()]
    };
    let (kind, [a, b, c, d, e, f, g]) = match op.kind {
        OpKind::Acknowledged { id, partition, offset } => {
            (ACKNOWLEDGED, without_record([place(partition), offset as u64, id]))
        }
        OpKind::Assigned { partition, offset } => (ASSIGNED, without_record([place(partition), offset as u64, 0])),
        OpKind::Failed { id, error, definite } => (FAILED, without_record([definite.into(), error as u64, id])),
        OpKind::Polled { partition, offset, timestamp, key, value } => {
            (POLLED, with_record([place(partition), offset as u64, timestamp as u64], key, value))
        }
        OpKind::Reset { partition, offset, truncated } => {
            (RESET, without_record([place(partition), offset as u64, truncated.into()]))
        }
        OpKind::Retried { partition, error } => (RETRIED, without_record([place(partition), error as u64, 0])),
        OpKind::Send { id, partition, key, value } => (SEND, with_record([place(partition), 0, id], key, value)),
        OpKind::TransactionBegun { number } => (TRANSACTION_BEGUN, without_record([0, 0, number])),
        OpKind::TransactionEnded { number, outcome } => {
            let is_committed = outcome == TransactionOutcome::Committed;
            (TRANSACTION_ENDED, without_record([is_committed.into(), 0, number]))
        }
    };
    (kind, [*number, op.at.0, op.node.0.into(), a, b, c, d, e, f, g])
}

/// The entry that [`to_fields`] has turned into this kind and these fields.
#[inline]
fn from_fields(kind: u32, fields: &Fields) -> Entry {
    let [number, at, node, first, second, third, key, key_padding, value, value_padding] = *fields;
    let partition = PartitionRef(first as u32);
    let key = packed_value(key, key_padding);
    let value = packed_value(value, value_padding);
    let kind = match kind {
        ACKNOWLEDGED => OpKind::Acknowledged { id: third, partition, offset: second as i64 },
        ASSIGNED => OpKind::Assigned { partition, offset: second as i64 },
        FAILED => OpKind::Failed { id: third, error: second as i16, definite: first == 1 },
        POLLED => OpKind::Polled { partition, offset: second as i64, timestamp: third as i64, key, value },
        RESET => OpKind::Reset { partition, offset: second as i64, truncated: third == 1 },
        RETRIED => OpKind::Retried { partition, error: second as i16 },
        SEND => OpKind::Send { id: third, partition, key, value },
        TRANSACTION_BEGUN => OpKind::TransactionBegun { number: third },
        _ => {
            let outcome = if first == 1 { TransactionOutcome::Committed } else { TransactionOutcome::Aborted };
            OpKind::TransactionEnded { number: third, outcome }
        }
    };
    Entry { number, op: Op { at: Time(at), node: NodeId(node as u32), kind } }
}

/// The template and the number of a value in one field, which rises by one from a generated value to the next.
fn identity(value: PackedValue) -> u64 {
    u64::from(value.template) << 32 | u64::from(value.number)
}

fn packed_value(identity: u64, padding: u64) -> PackedValue {
    PackedValue { template: (identity >> 32) as u32, number: identity as u32, padding: padding as u32 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_is_read_as_it_was_added() {
        let partition = PartitionRef(7);
        let key = PackedValue::NULL;
        let value = PackedValue { template: 3, number: u32::MAX, padding: 90 };
        let kinds = [
            OpKind::Send { id: u64::MAX, partition, key, value },
            OpKind::Acknowledged { id: 1, partition, offset: -1 },
            OpKind::Assigned { partition, offset: 1 },
            OpKind::Failed { id: 2, error: -1, definite: true },
            OpKind::Polled { partition, offset: i64::MAX, timestamp: -1, key: value, value: key },
            OpKind::Reset { partition, offset: 0, truncated: true },
            OpKind::Retried { partition, error: 6 },
            OpKind::TransactionBegun { number: 4 },
            OpKind::TransactionEnded { number: 4, outcome: TransactionOutcome::Committed },
            OpKind::TransactionEnded { number: 5, outcome: TransactionOutcome::Aborted },
        ];
        let entry = |(number, kind): (u64, &OpKind<PackedValue>)| Entry {
            number,
            op: Op { at: Time(1_000 * number), node: NodeId(9 - number as u32 % 3), kind: *kind },
        };
        let entries = Vec::from_iter((0..).zip(kinds.iter().chain(&kinds)).map(entry));
        let mut packed = PackedOps::default();
        entries.iter().for_each(|entry| packed.push(entry));
        assert_eq!(Vec::from_iter(packed.iter()), entries);
    }
}
