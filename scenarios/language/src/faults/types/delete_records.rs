//! `delete_records`: records at the beginning of a partition are deleted.

use proptest::prelude::*;
use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::FaultKind;
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom};
use crate::nearest::UnknownName;
use crate::syntax::keys::{Context, Keys, Value, Visitor, inline_table};
use crate::syntax::units::{quote, read_int, read_str};
use crate::target::{Partition, Target};

/// `delete_records = { partition, before }`
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct DeleteRecords {
    /// The partition.
    pub partition: Partition,
    /// The first offset that stays.
    pub before: Before,
}

/// The first offset that remains after DeleteRecords.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Before {
    /// The leader's high watermark: all records that consumers may read are deleted.
    #[default]
    HighWatermark,
    /// An offset. The leader refuses one above its high watermark.
    Offset(u64),
    /// A share of the records between log start and high watermark at the time of the fault, in percent.
    Share(u32),
}

/// Why a text names no offset before which records are deleted.
#[derive(Debug, thiserror::Error)]
enum BeforeError {
    #[error("a share is from \"0%\" to \"100%\"")]
    Share,
    #[error(transparent)]
    Word(UnknownName),
}

impl Value for Before {
    const FORM: &'static str = "an offset, \"high-watermark\", or a share such as \"50%\"";
    fn read(cx: &mut Context, _: &str, value: &Spanned<DeValue<'_>>) -> Option<Before> {
        if !value.get_ref().is_str() {
            return read_int(cx, value, Self::FORM, 0..=i64::MAX).map(|offset| Before::Offset(offset as u64));
        }
        read_str(cx, value, Self::FORM, |text| match text.strip_suffix('%') {
            Some(share) => match share.parse() {
                Ok(share @ 0..=100) => Ok(Before::Share(share)),
                _ => Err(BeforeError::Share),
            },
            None if text == "high-watermark" => Ok(Before::HighWatermark),
            None => Err(BeforeError::Word(UnknownName::new(text, &["high-watermark"]))),
        })
    }
    fn write(&self) -> Option<String> {
        Some(match self {
            Before::HighWatermark => quote("high-watermark"),
            Before::Offset(offset) => offset.to_string(),
            Before::Share(share) => quote(&format!("{share}%")),
        })
    }
}

impl Keys for DeleteRecords {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("partition", "The partition.", &mut self.partition);
        v.key(
            "before",
            "The first offset that stays: a number, \"high-watermark\", or a share such as \"50%\" of what consumers may \
             read.",
            &mut self.before,
        );
    }
}

inline_table!(DeleteRecords, "a table such as { partition = \"orders/0\", before = \"50%\" }");

impl FaultType for DeleteRecords {
    const PROFILE: Profile = Profile {
        key: "delete_records",
        summary: "Records at the beginning of a partition are deleted on purpose: they count neither as lost nor as skipped.",
        family: Family::Admin,
        symptom: Symptom::Change,
        length: Length::Instant,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::DELETE_RECORDS];

    fn targets(&self) -> Vec<&Target> {
        Vec::new()
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        Vec::new()
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.partition("partition", &self.partition);
    }

    fn needs(&self) -> Vec<Need> {
        Vec::new()
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, _: &Scene) -> String {
        format!("an administrator deletes records of {}", self.partition)
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl HuntKind {
    /// Records of a partition are deleted.
    pub const DELETE_RECORDS: HuntKind = HuntKind { name: "delete_records", weight: 3, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let before = prop_oneof![
        2 => Just(Before::HighWatermark),
        3 => (1..100u32).prop_map(Before::Share),
        1 => (1..200u64).prop_map(Before::Offset),
    ];
    (space.partition(), before).prop_map(|(partition, before)| Fault::new(DeleteRecords { partition, before })).boxed()
}
