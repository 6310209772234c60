//! Values by a small number, such as the id of their thread. Each system call looks up its thread dozens of times, which is too often for a tree.

use std::ops::{Index, IndexMut};

use super::Id;

/// Ids are counted out from a small number, so an id is its value's place.
#[derive(Clone)]
pub(super) struct Table<T>(Vec<Option<Box<T>>>);

impl<T> Table<T> {
    pub(super) fn new() -> Table<T> {
        Table(Vec::new())
    }

    pub(super) fn insert(&mut self, id: Id, value: T) {
        self.0.resize_with(self.0.len().max(id as usize + 1), || None);
        self.0[id as usize] = Some(Box::new(value));
    }

    pub(super) fn remove(&mut self, id: Id) -> Option<T> {
        self.0.get_mut(id as usize)?.take().map(|value| *value)
    }

    pub(super) fn get(&self, id: Id) -> Option<&T> {
        self.0.get(id as usize)?.as_deref()
    }

    pub(super) fn get_mut(&mut self, id: Id) -> Option<&mut T> {
        self.0.get_mut(id as usize)?.as_deref_mut()
    }

    pub(super) fn contains(&self, id: Id) -> bool {
        self.get(id).is_some()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Id, &T)> {
        (0..).zip(&self.0).filter_map(|(id, value)| Some((id, value.as_deref()?)))
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &T> {
        self.0.iter().filter_map(Option::as_deref)
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.iter_mut().filter_map(Option::as_deref_mut)
    }
}

impl<T> Index<Id> for Table<T> {
    type Output = T;

    fn index(&self, id: Id) -> &T {
        self.get(id).expect("the id is in use")
    }
}

impl<T> IndexMut<Id> for Table<T> {
    fn index_mut(&mut self, id: Id) -> &mut T {
        self.get_mut(id).expect("the id is in use")
    }
}
