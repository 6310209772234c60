//! Conversion between a released form and its working form.

use std::fmt;
use std::sync::Arc;

use tribunal_common::{CleanupPolicy, FlushPolicy, ObsKind, RarePath, TruncationMode};
use tribunal_contract::Span;
use tribunal_model::Property;
use tribunal_protocol::{ApiKey, ErrorCode};

use crate::plan::Found;
use crate::{
    Acks, After, AllowOn, Assignor, ClientKind, Commit, Corruption, DeleteRecords, Direction, DiskErrorKind, DiskLoss,
    DiskOperation, Election, Eventually, FileRecord, From, Isolation, Listener, Offset, Outbox, Partition, Partitioner,
    Partitions, Power, Protocol, Rate, RecordKeys, RecreateTopic, Registries, Seeds, Serializer, Shape, SizeRange,
    SpanRange, Stop, Sweep,
};

/// A type as it was released.
#[doc(hidden)]
pub trait Released: Sized {
    /// The form that the pipeline works on.
    type Working;

    /// The working form. Newer keys have their defaults.
    fn to_working(&self) -> Self::Working;

    /// The released form, without newer keys.
    ///
    /// # Errors
    /// If the value has a newer variant, such as an action or a target.
    fn from_working(working: &Self::Working) -> Result<Self, Unreleased>;
}

/// A key or a variant that the released forms do not have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unreleased(pub(super) String);

impl fmt::Display for Unreleased {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` is newer than the Rust types `Scenario` and `Plan`", self.0)
    }
}

/// Converts a struct by its released fields, and gives it the working form's defaults. Two functions may pack further keys.
macro_rules! fields {
    ($type:ident: $($field:ident),* $(; $pack:ident, $unpack:ident)?) => {
        #[allow(unused_mut, clippy::needless_update, reason = "not every working form has more fields yet")]
        impl Released for $type {
            type Working = crate::internal::$type;

            fn to_working(&self) -> Self::Working {
                let mut working = Self::Working { $($field: self.$field.to_working(),)* ..Default::default() };
                $($unpack(self, &mut working);)?
                working
            }

            fn from_working(working: &Self::Working) -> Result<$type, Unreleased> {
                let mut released = $type { $($field: Released::from_working(&working.$field)?,)* };
                $($pack(&mut released, working);)?
                Ok(released)
            }
        }

        impl Default for $type {
            fn default() -> $type {
                $type::from_working(&Default::default()).expect("released keys keep their defaults")
            }
        }
    };
}

/// Converts an enum by its released variants.
macro_rules! variants {
    ($type:ident: $($variant:ident $(($($item:ident),*))? $({ $($field:ident),* })?),*) => {
        impl Released for $type {
            type Working = crate::internal::$type;

            fn to_working(&self) -> Self::Working {
                match self {
                    $($type::$variant $(($($item),*))? $({ $($field),* })? => {
                        Self::Working::$variant $(($($item.to_working()),*))? $({ $($field: $field.to_working()),* })?
                    })*
                }
            }

            #[allow(unreachable_patterns, reason = "not every working form has more variants yet")]
            fn from_working(working: &Self::Working) -> Result<$type, Unreleased> {
                match working {
                    $(Self::Working::$variant $(($($item),*))? $({ $($field,)* .. })? => Ok($type::$variant
                        $(($(Released::from_working($item)?),*))?
                        $({ $($field: Released::from_working($field)?),* })?),)*
                    newer => Err(Unreleased(format!("{newer:?}"))),
                }
            }
        }
    };
}

pub(super) use {fields, variants};

/// Types that both forms share. Before one of them changes, it needs a released copy.
macro_rules! shared {
    ($($type:ty),*) => {$(
        impl Released for $type {
            type Working = $type;

            fn to_working(&self) -> $type {
                self.clone()
            }

            fn from_working(working: &$type) -> Result<$type, Unreleased> {
                Ok(working.clone())
            }
        }
    )*};
}

shared! {
    Acks, After, AllowOn, Arc<[FileRecord]>, Assignor, CleanupPolicy, ClientKind, Commit, Corruption,
    DeleteRecords, Direction, DiskErrorKind, DiskLoss, DiskOperation, Election, ErrorCode, Eventually, FlushPolicy,
    Found, From, Isolation, Listener, ObsKind, Offset, Outbox, Partition, Partitioner, Partitions, Power, Property,
    Protocol, RarePath, Rate, RecordKeys, RecreateTopic, Registries, Seeds, Serializer, Shape, SizeRange,
    Span, SpanRange, Stop, String, Sweep, TruncationMode, bool, i32, u32, u64
}

impl Released for ApiKey {
    type Working = crate::internal::Api;

    fn to_working(&self) -> Self::Working {
        (*self).into()
    }

    fn from_working(working: &Self::Working) -> Result<ApiKey, Unreleased> {
        working.ours().ok_or_else(|| Unreleased(working.name().to_owned()))
    }
}

impl<T: Released> Released for Option<T> {
    type Working = Option<T::Working>;

    fn to_working(&self) -> Self::Working {
        self.as_ref().map(T::to_working)
    }

    fn from_working(working: &Self::Working) -> Result<Self, Unreleased> {
        working.as_ref().map(T::from_working).transpose()
    }
}

impl<T: Released> Released for Vec<T> {
    type Working = Vec<T::Working>;

    fn to_working(&self) -> Self::Working {
        self.iter().map(T::to_working).collect()
    }

    fn from_working(working: &Self::Working) -> Result<Self, Unreleased> {
        working.iter().map(T::from_working).collect()
    }
}

impl<T: Released> Released for [T; 2] {
    type Working = [T::Working; 2];

    fn to_working(&self) -> Self::Working {
        self.each_ref().map(T::to_working)
    }

    fn from_working(working: &Self::Working) -> Result<Self, Unreleased> {
        Ok([T::from_working(&working[0])?, T::from_working(&working[1])?])
    }
}
