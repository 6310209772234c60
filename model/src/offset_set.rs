//! A set of offsets, kept as runs.

use std::ops::Range;

use smallvec::SmallVec;

/// Offsets that mostly come in ascending order and without gaps, so that a whole partition takes a few ranges.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct OffsetSet {
    /// They ascend, and neither overlap nor touch.
    runs: SmallVec<[Range<i64>; 1]>,
}

impl OffsetSet {
    /// Adds an offset, and returns whether it is new.
    #[inline]
    pub(crate) fn insert(&mut self, offset: i64) -> bool {
        if let Some(last) = self.runs.last_mut()
            && last.end == offset
        {
            last.end += 1;
            return true;
        }
        if self.contains(offset) {
            return false;
        }
        let index = self.runs.partition_point(|run| run.end <= offset);
        self.runs.insert(index, offset..offset + 1);
        self.join_with_next(index);
        if index > 0 {
            self.join_with_next(index - 1);
        }
        true
    }

    /// Makes one run of the run at `index` and the next one, if they touch.
    fn join_with_next(&mut self, index: usize) {
        if self.runs.get(index + 1).is_some_and(|next| next.start == self.runs[index].end) {
            self.runs[index].end = self.runs.remove(index + 1).end;
        }
    }

    pub(crate) fn contains(&self, offset: i64) -> bool {
        let index = self.runs.partition_point(|run| run.end <= offset);
        self.runs.get(index).is_some_and(|run| run.start <= offset)
    }

    /// Removes every offset from `end` on.
    pub(crate) fn truncate(&mut self, end: i64) {
        self.runs.retain(|run| run.start < end);
        if let Some(last) = self.runs.last_mut() {
            last.end = last.end.min(end);
        }
    }

    /// The offsets of this set that `other` lacks.
    pub(crate) fn without(&self, other: &OffsetSet) -> OffsetSet {
        let mut runs = SmallVec::<[Range<i64>; 1]>::new();
        for run in &self.runs {
            let first = other.runs.partition_point(|removed| removed.end <= run.start);
            let mut start = run.start;
            for removed in other.runs[first..].iter().take_while(|removed| removed.start < run.end) {
                runs.push(start..removed.start);
                start = removed.end;
            }
            runs.push(start..run.end);
        }
        runs.retain(|run| !run.is_empty());
        OffsetSet { runs }
    }

    /// The offsets of this set that lie in `range`, in ascending order.
    pub(crate) fn within(&self, range: Range<i64>) -> impl Iterator<Item = i64> {
        self.runs.iter().flat_map(move |run| run.start.max(range.start)..run.end.min(range.end))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    fn both(offsets: &[i64]) -> (OffsetSet, BTreeSet<i64>) {
        let (mut ours, mut plain) = (OffsetSet::default(), BTreeSet::new());
        for offset in offsets {
            assert_eq!(ours.insert(*offset), plain.insert(*offset));
        }
        assert!(ours.runs.windows(2).all(|pair| pair[0].end < pair[1].start), "{ours:?}");
        (ours, plain)
    }

    proptest! {
        #[test]
        fn runs_answer_as_a_set_does(
            kept in prop::collection::vec(0..30_i64, 0..60),
            removed in prop::collection::vec(0..30_i64, 0..20),
            end in 0..30_i64,
        ) {
            let (mut ours, plain) = both(&kept);
            let (ours_removed, plain_removed) = both(&removed);
            prop_assert!(ours.without(&ours_removed).within(0..30).eq(plain.difference(&plain_removed).copied()));
            ours.truncate(end);
            prop_assert!(ours.within(0..30).eq(plain.range(..end).copied()));
        }
    }
}
