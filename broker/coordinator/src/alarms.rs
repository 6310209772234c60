//! The alarms of groups as timers of the world, which identifies them by small numbers.

use tribunal_common::DynIo;
use tribunal_contract::{Effects, IndexedMap, SortedMap, Span, TimerId};

use crate::tenant::Tenant;

/// The alarms that are set. A number is reused after its alarm is over.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Alarms<T: Tenant> {
    numbers: IndexedMap<(i32, T::Alarm), u32>,
    alarms: SortedMap<u32, (i32, T::Alarm)>,
    free: Vec<u32>,
}

impl<T: Tenant> Default for Alarms<T> {
    fn default() -> Alarms<T> {
        Alarms { numbers: IndexedMap::new(), alarms: SortedMap::new(), free: Vec::new() }
    }
}

impl<T: Tenant> Alarms<T> {
    /// Sets or cancels an alarm of a partition.
    pub(crate) fn set(&mut self, partition: i32, alarm: T::Alarm, after: Option<Span>, io: &mut DynIo<'_>) {
        let class = T::class(&alarm);
        let key = (partition, alarm);
        let Some(after) = after else {
            if let Some(index) = self.numbers.remove(&key) {
                self.release(index);
                io.fx.cancel_timer(TimerId { class, index });
            }
            return;
        };
        let index = match self.numbers.get(&key) {
            Some(&index) => index,
            None => {
                let index = self.free.pop().unwrap_or(self.alarms.len() as u32);
                self.numbers.insert(key.clone(), index);
                self.alarms.insert(index, key);
                index
            }
        };
        io.fx.set_timer(TimerId { class, index }, after, after);
    }

    /// The partition and the alarm that a timer stands for, if it is set.
    pub(crate) fn get(&self, timer: TimerId) -> Option<&(i32, T::Alarm)> {
        self.alarms.get(&timer.index).filter(|(_, alarm)| T::class(alarm) == timer.class)
    }

    /// The alarm of a timer that has fired. The alarm is over then.
    pub(crate) fn take(&mut self, index: u32) -> Option<(i32, T::Alarm)> {
        let key = self.alarms.get(&index)?.clone();
        self.numbers.remove(&key);
        self.release(index);
        Some(key)
    }

    fn release(&mut self, index: u32) {
        self.alarms.remove(&index);
        self.free.push(index);
    }
}
