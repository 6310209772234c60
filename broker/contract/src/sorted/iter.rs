//! Iterators over chunks.

use std::{slice, vec};

/// Defines an iterator over the rest of a first chunk, whole chunks, and the start of a last one.
/// `Flatten` and `Chain` would do the same with several times the code.
macro_rules! iterator {
    ($name:ident $($life:lifetime)?, $module:ident::$inner:ident, $item:ty, $project:expr) => {
        pub struct $name<$($life,)? K, V> {
            pub(super) front: $module::$inner<$($life,)? (K, V)>,
            pub(super) middle: $module::$inner<$($life,)? Vec<(K, V)>>,
            pub(super) back: $module::$inner<$($life,)? (K, V)>,
        }

        impl<$($life,)? K, V> Iterator for $name<$($life,)? K, V> {
            type Item = $item;

            fn next(&mut self) -> Option<$item> {
                if self.front.len() == 0 {
                    let Some(chunk) = self.middle.next() else { return self.back.next().map($project) };
                    self.front = chunk.into_iter();
                }
                self.front.next().map($project)
            }

            fn size_hint(&self) -> (usize, Option<usize>) {
                let known = self.front.len() + self.back.len();
                (known, (self.middle.len() == 0).then_some(known))
            }

            fn last(mut self) -> Option<$item> {
                self.next_back()
            }
        }

        impl<$($life,)? K, V> DoubleEndedIterator for $name<$($life,)? K, V> {
            fn next_back(&mut self) -> Option<$item> {
                if self.back.len() == 0 {
                    let Some(chunk) = self.middle.next_back() else { return self.front.next_back().map($project) };
                    self.back = chunk.into_iter();
                }
                self.back.next_back().map($project)
            }
        }
    };
}

iterator!(Iter 'a, slice::Iter, (&'a K, &'a V), |(key, value)| (key, value));
iterator!(Keys 'a, slice::Iter, &'a K, |(key, _)| key);
iterator!(Values 'a, slice::Iter, &'a V, |(_, value)| value);
iterator!(IterMut 'a, slice::IterMut, (&'a K, &'a mut V), |(key, value)| (&*key, value));
iterator!(IntoIter, vec::IntoIter, (K, V), |entry| entry);
iterator!(IntoKeys, vec::IntoIter, K, |(key, _)| key);

/// A derived `Clone` would require it of keys and values.
macro_rules! clone {
    ($($name:ident),+) => {$(
        impl<K, V> Clone for $name<'_, K, V> {
            fn clone(&self) -> Self {
                $name { front: self.front.clone(), middle: self.middle.clone(), back: self.back.clone() }
            }
        }
    )+};
}

clone!(Iter, Keys, Values);

impl<'a, K, V> Iter<'a, K, V> {
    pub(super) fn keys(self) -> Keys<'a, K, V> {
        Keys { front: self.front, middle: self.middle, back: self.back }
    }
}
