//! Keys and values as a template, a number and a length of padding.
//!
//! Workloads generate values such as `p1-1907.....`, which differ only in their number. So all values of a producer share one
//! template, and a history keeps no bytes for a single one. Any other value becomes a template of its own, so nothing is lost.

use std::hash::Hasher;
use std::ops::Range;

use bytes::Bytes;
use hashbrown::HashTable;
use rustc_hash::FxHasher;

/// The most decimal digits that always fit into a `u32`.
const MAX_DIGITS: usize = 9;
/// A shorter run of one byte is not taken for padding.
const MIN_PADDING: usize = 4;
/// The bytes that are compared at once in the search for the ends of the padding.
const WORD: usize = size_of::<u64>();

/// A key or a value of a history. Two of them are equal exactly if their bytes are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PackedValue {
    /// The index of its template, counted from 1. It is 0 for the null value.
    pub(super) template: u32,
    pub(super) number: u32,
    /// The length of its padding in bytes.
    pub(super) padding: u32,
}

impl PackedValue {
    /// The null key or value.
    pub(super) const NULL: PackedValue = PackedValue { template: 0, number: 0, padding: 0 };
}

/// How a value shows its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Notation {
    Absent,
    BigEndian,
    Decimal,
}

/// A value without its number and its padding: `prefix`, the number, `middle`, the padding, `suffix`.
#[derive(Clone, Copy, Debug)]
struct Template<T> {
    prefix: T,
    notation: Notation,
    middle: T,
    /// The byte that the padding repeats.
    fill: u8,
    suffix: T,
}

impl<T: AsRef<[u8]>> Template<T> {
    #[inline]
    fn texts(&self) -> [&[u8]; 3] {
        [self.prefix.as_ref(), self.middle.as_ref(), self.suffix.as_ref()]
    }

    #[inline]
    fn hash(&self) -> u64 {
        let mut hasher = FxHasher::default();
        for text in self.texts() {
            if !text.is_empty() {
                hasher.write(text);
            }
        }
        hasher.finish()
    }

    #[inline]
    fn equals(&self, other: &Template<&[u8]>) -> bool {
        // Most texts are empty, and a call of `memcmp` costs more than the test for that.
        let is_same = |own: &[u8], other: &[u8]| own.len() == other.len() && (own.is_empty() || own == other);
        let [prefix, middle, suffix] = self.texts();
        self.notation == other.notation
            && self.fill == other.fill
            && is_same(prefix, other.prefix)
            && is_same(middle, other.middle)
            && is_same(suffix, other.suffix)
    }
}

/// The templates of the keys and values of a history.
#[derive(Clone, Debug, Default)]
pub(super) struct Templates {
    all: Vec<Template<Box<[u8]>>>,
    /// The indices into `all`, by the hash of the template.
    indices: HashTable<u32>,
}

impl Templates {
    /// Packs a key or a value, and keeps its template if that is new.
    pub(super) fn pack(&mut self, value: Option<&[u8]>) -> PackedValue {
        let Some(value) = value else { return PackedValue::NULL };
        let Parsed { template, number, padding } = parse(value);
        let index = self.index_of(template).unwrap_or_else(|| self.add(template));
        PackedValue { template: index + 1, number, padding }
    }

    /// What [`Templates::pack`] returns for a value. `None` if its template is new, so that the history cannot have the value.
    pub(super) fn find(&self, value: &[u8]) -> Option<PackedValue> {
        let Parsed { template, number, padding } = parse(value);
        Some(PackedValue { template: self.index_of(template)? + 1, number, padding })
    }

    #[inline]
    fn index_of(&self, template: Template<&[u8]>) -> Option<u32> {
        self.indices.find(template.hash(), |index| self.all[*index as usize].equals(&template)).copied()
    }

    #[cold]
    fn add(&mut self, template: Template<&[u8]>) -> u32 {
        let index = self.all.len() as u32;
        let [prefix, middle, suffix] = template.texts().map(Box::from);
        self.all.push(Template { prefix, notation: template.notation, middle, fill: template.fill, suffix });
        self.indices.insert_unique(template.hash(), index, |index| self.all[*index as usize].hash());
        index
    }

    /// The bytes of a packed key or value, or `None` for the null value.
    pub(super) fn unpack(&self, value: PackedValue) -> Option<Bytes> {
        let template = &self.all[value.template.checked_sub(1)? as usize];
        let text = template.prefix.len() + MAX_DIGITS + template.middle.len() + template.suffix.len();
        let mut bytes = Vec::with_capacity(text + value.padding as usize);
        bytes.extend_from_slice(&template.prefix);
        match template.notation {
            Notation::Absent => {}
            Notation::BigEndian => bytes.extend(value.number.to_be_bytes()),
            Notation::Decimal => bytes.extend_from_slice(value.number.to_string().as_bytes()),
        }
        bytes.extend_from_slice(&template.middle);
        bytes.resize(bytes.len() + value.padding as usize, template.fill);
        bytes.extend_from_slice(&template.suffix);
        Some(bytes.into())
    }
}

/// A value, taken apart.
struct Parsed<'v> {
    template: Template<&'v [u8]>,
    number: u32,
    padding: u32,
}

#[inline]
fn parse(value: &[u8]) -> Parsed<'_> {
    let padding = padding_of(value);
    let head = &value[..padding.start];
    let number = number_of(head);
    let template = Template {
        prefix: &head[..number.place.start],
        notation: number.notation,
        middle: &head[number.place.end..],
        fill: value.get(padding.start).copied().unwrap_or(0),
        suffix: &value[padding.end..],
    };
    Parsed { template, number: number.value, padding: padding.len() as u32 }
}

/// The run of one byte that lies at seven eighths of a value, where neither its number nor a closing bracket is.
/// An empty range at the end of the value if there is no such run.
fn padding_of(value: &[u8]) -> Range<usize> {
    let none = value.len()..value.len();
    if value.len() <= size_of::<u64>() {
        return none;
    }
    let (before, after) = value.split_at(value.len() * 7 / 8);
    let fill = after[0];
    let run = before.len() - count_at_end(before, fill)..before.len() + count_at_start(after, fill);
    if run.len() < MIN_PADDING || fill.is_ascii_digit() { none } else { run }
}

/// How often `fill` repeats at the start of `bytes`.
#[inline]
fn count_at_start(bytes: &[u8], fill: u8) -> usize {
    let mut rest = bytes;
    while let Some((word, after_word)) = rest.split_first_chunk::<WORD>()
        && *word == [fill; WORD]
    {
        rest = after_word;
    }
    // The last word overlaps what is counted already, and saves looking at the remaining bytes one by one.
    if rest.len() < WORD && bytes.last_chunk() == Some(&[fill; WORD]) {
        return bytes.len();
    }
    bytes.len() - rest.len() + rest.iter().take_while(|byte| **byte == fill).count()
}

/// How often `fill` repeats at the end of `bytes`.
#[inline]
fn count_at_end(bytes: &[u8], fill: u8) -> usize {
    let mut rest = bytes;
    while let Some((before_word, word)) = rest.split_last_chunk::<WORD>()
        && *word == [fill; WORD]
    {
        rest = before_word;
    }
    bytes.len() - rest.len() + rest.iter().rev().take_while(|byte| **byte == fill).count()
}

/// A number within a value.
struct Number {
    notation: Notation,
    value: u32,
    /// The bytes that show it.
    place: Range<usize>,
}

/// The lower half of a 64-bit integer, or else the last decimal number in `head`.
fn number_of(head: &[u8]) -> Number {
    if let [0, _, _, _, a, b, c, d] = *head {
        return Number { notation: Notation::BigEndian, value: u32::from_be_bytes([a, b, c, d]), place: 4..8 };
    }
    let Some(last) = head.iter().rposition(u8::is_ascii_digit) else {
        return Number { notation: Notation::Absent, value: 0, place: head.len()..head.len() };
    };
    let (mut value, mut weight) = (0, 1);
    // A number is printed without leading zeros, so these belong to the template.
    let mut first = last;
    for index in ((last + 1).saturating_sub(MAX_DIGITS)..last + 1).rev() {
        let Some(digit) = char::from(head[index]).to_digit(10) else { break };
        if digit > 0 {
            first = index;
        }
        value += digit * weight;
        weight *= 10;
    }
    let place = first..last + 1;
    Number { notation: Notation::Decimal, value, place }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn values_of_one_producer_share_a_template() {
        let text = |number: u64| format!("{:.<100}", format!("p1-{number}")).into_bytes();
        let json = |number: u64| format!(r#"{{"id":"p1-{number}","pad":"{}"}}"#, ".".repeat(70)).into_bytes();
        let integer = |number: u64| (1 << 40 | number).to_be_bytes().to_vec();
        let mut templates = Templates::default();
        for number in [0, 7, 10, 1_907, 1_000_000] {
            for value in [text(number), json(number), integer(number)] {
                let packed = templates.pack(Some(&value));
                assert_eq!(templates.unpack(packed).unwrap(), value);
            }
        }
        assert_eq!(templates.all.len(), 3);
    }

    proptest! {
        #[test]
        fn any_value_is_unpacked_as_it_was(runs in prop::collection::vec((prop::sample::select(&b"019.a\0"[..]), 1..20_usize), 0..6)) {
            let value = Vec::from_iter(runs.into_iter().flat_map(|(byte, times)| std::iter::repeat_n(byte, times)));
            let mut templates = Templates::default();
            let packed = templates.pack(Some(&value));
            prop_assert_eq!(templates.pack(Some(&value)), packed);
            prop_assert_eq!(templates.unpack(packed), Some(Bytes::from(value)));
        }
    }
}
