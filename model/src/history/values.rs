//! The keys and values of an excerpt, numbered in the order in which they first appear.

use bytes::Bytes;

use super::templates::{PackedValue, Templates};
use tribunal_contract::Lookup;

/// Index of a key or value of an excerpt. Two references are equal exactly if the bytes are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ValueRef(u32);

impl ValueRef {
    /// The null key or value.
    pub const NULL: ValueRef = ValueRef(u32::MAX);
}

/// The keys and values of an excerpt.
#[derive(Clone, Debug)]
pub struct Values<'h> {
    templates: &'h Templates,
    all: Vec<PackedValue>,
}

impl Values<'_> {
    /// The number of distinct values, without the null value.
    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    /// Index of this value in a list that has an entry per value: below [`Values::len`], or equal to it for the null
    /// value.
    pub(super) fn place(&self, value: ValueRef) -> usize {
        (value.0 as usize).min(self.all.len())
    }

    /// The form of a value that is the same in every excerpt.
    pub(super) fn packed(&self, value: ValueRef) -> PackedValue {
        self.all.get(value.0 as usize).copied().unwrap_or(PackedValue::NULL)
    }

    /// The bytes, or none for the null value.
    pub fn get(&self, value: ValueRef) -> Option<Bytes> {
        self.templates.unpack(self.packed(value))
    }
}

/// Gives each distinct key or value the next index.
pub(super) struct Numbering {
    all: Vec<PackedValue>,
    indices: Lookup<PackedValue, ValueRef>,
}

impl Numbering {
    /// A numbering with room for so many values.
    pub(super) fn with_capacity(values: usize) -> Numbering {
        Numbering {
            all: Vec::with_capacity(values),
            indices: Lookup::with_capacity_and_hasher(values, Default::default()),
        }
    }

    #[inline]
    pub(super) fn index_of(&mut self, value: PackedValue) -> ValueRef {
        if value == PackedValue::NULL {
            return ValueRef::NULL;
        }
        *self.indices.entry(value).or_insert_with(|| {
            self.all.push(value);
            ValueRef(self.all.len() as u32 - 1)
        })
    }

    pub(super) fn into_values(self, templates: &Templates) -> Values<'_> {
        Values { templates, all: self.all }
    }
}
