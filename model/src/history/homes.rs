//! The window in which each value has first appeared, in about five bytes for a generated value.

use super::templates::PackedValue;
use tribunal_contract::Lookup;

/// The number of consecutive values of a template that share a page.
const PAGE: u32 = 16;
const NOWHERE: u32 = u32::MAX;

/// Index of a window of a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WindowRef(pub(super) u32);

/// The home of each value. Values that differ only in the length of their padding share one.
#[derive(Clone, Debug, Default)]
pub(super) struct Homes {
    indices: Lookup<PageKey, u32>,
    pages: Vec<[u32; PAGE as usize]>,
    /// The page that was used last, with its index. The records of a batch mostly share it.
    recent: Option<(PageKey, u32)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct PageKey {
    template: u32,
    /// The number of the page among those of its template.
    page: u32,
}

impl PageKey {
    fn of(value: PackedValue) -> PageKey {
        PageKey { template: value.template, page: value.number / PAGE }
    }
}

impl Homes {
    pub(super) fn get(&self, value: PackedValue) -> Option<WindowRef> {
        let page = *self.indices.get(&PageKey::of(value))?;
        let home = self.pages[page as usize][(value.number % PAGE) as usize];
        (home != NOWHERE).then_some(WindowRef(home))
    }

    /// The home of a value. It is `window` if the value had none.
    #[inline]
    pub(super) fn get_or_set(&mut self, value: PackedValue, window: WindowRef) -> WindowRef {
        let page = self.index_of(PageKey::of(value));
        let home = &mut self.pages[page as usize][(value.number % PAGE) as usize];
        if *home == NOWHERE {
            *home = window.0;
        }
        WindowRef(*home)
    }

    /// The index of a page. Adds the page if it is new.
    #[inline]
    fn index_of(&mut self, key: PageKey) -> u32 {
        if let Some((recent, index)) = self.recent
            && recent == key
        {
            return index;
        }
        let index = *self.indices.entry(key).or_insert_with(|| {
            self.pages.push([NOWHERE; _]);
            self.pages.len() as u32 - 1
        });
        self.recent = Some((key, index));
        index
    }
}
