//! The bound on recursion through named types.
//!
//! The parser bounds the depth of a text. But records that stand side by side in it may form a chain of any length by name.

use tribunal_contract::SortedSet;

use super::{Schema, Shape, Type};
use crate::json::Json;

/// The largest number of types inside each other, names followed. It keeps the stack small.
pub(super) const MAX_DEPTH: usize = 250;

impl Schema {
    /// The canonical text defines each type at its first use, which may nest it deeper than the parser reads.
    pub(super) fn check_canonical_depth(&self) -> Result<(), String> {
        if self.is_within(&self.root, MAX_DEPTH, &mut (0..self.foreign).collect())
            && Json::parse(&self.canonical(false)).is_ok()
        {
            return Ok(());
        }
        Err("too many types are inside each other: define each type before its first use".into())
    }

    /// A type with the definitions of all named types inside it.
    pub(super) fn spelled_out(&self, kind: &Type) -> Result<Json, String> {
        if !self.is_within(kind, MAX_DEPTH, &mut SortedSet::new()) {
            return Err(format!("more than {MAX_DEPTH} types are inside each other"));
        }
        Ok(self.write(kind, None, &mut SortedSet::new(), false))
    }

    /// Visits the types in the order of [`Schema::write`], which defines each name where it first occurs.
    fn is_within(&self, kind: &Type, levels: usize, known: &mut SortedSet<usize>) -> bool {
        let Some(levels) = levels.checked_sub(1) else { return false };
        match kind {
            Type::Primitive(..) => true,
            Type::Array(element, _) | Type::Map(element, _) => self.is_within(element, levels, known),
            Type::Union(branches) => branches.iter().all(|branch| self.is_within(branch, levels, known)),
            Type::Named(index) => match &self.named[*index].shape {
                Shape::Record { fields, .. } if known.insert(*index) => {
                    fields.iter().all(|field| self.is_within(&field.kind, levels, known))
                }
                _ => true,
            },
        }
    }
}
