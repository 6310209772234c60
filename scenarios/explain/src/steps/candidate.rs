//! A step that a finding may show.

use tribunal_contract::Time;

use crate::setting::Setting;

/// How much a finding needs a step. A finding with too many steps loses the lightest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Weight {
    Minor,
    Useful,
    Essential,
}

/// A step that may be chosen.
pub(crate) struct Candidate {
    pub(crate) at: Time,
    pub(crate) weight: Weight,
    pub(crate) text: String,
    /// Whether it is a fault, and no reaction to one.
    pub(crate) is_fault: bool,
    /// Whether it follows from a fault of its instant, if there is one. Any other reaction may be what has triggered that fault.
    pub(crate) follows_fault: bool,
    /// The scenario's line with that fault.
    pub(crate) line: Option<u32>,
    /// The setting that has decided it.
    pub(crate) setting: Option<Setting>,
    /// Other settings that have decided it.
    pub(crate) further_settings: Vec<Setting>,
}

impl Candidate {
    pub(super) fn new(at: Time, weight: Weight, text: String) -> Candidate {
        Candidate {
            at,
            weight,
            text,
            is_fault: false,
            follows_fault: false,
            line: None,
            setting: None,
            further_settings: Vec::new(),
        }
    }

    pub(super) fn essential(at: Time, text: String) -> Candidate {
        Candidate::new(at, Weight::Essential, text)
    }

    pub(super) fn useful(at: Time, text: String) -> Candidate {
        Candidate::new(at, Weight::Useful, text)
    }

    /// Names the setting that has decided this step, which makes it at least useful.
    pub(super) fn decided_by(self, setting: Setting) -> Candidate {
        Candidate { setting: Some(setting), weight: self.weight.max(Weight::Useful), ..self }
    }

    /// Marks this step as one that follows from a fault of its instant.
    pub(super) fn following_fault(self) -> Candidate {
        Candidate { follows_fault: true, ..self }
    }

    /// Whether this step has the time of another, and says all that the other does.
    pub(super) fn includes(&self, other: &Candidate) -> bool {
        self.at == other.at && self.text.starts_with(&other.text)
    }
}

/// Inserts a step after the faults of its time, and before what follows from them.
pub(super) fn insert_before_reactions(steps: &mut Vec<Candidate>, step: Candidate) {
    let previous = steps.iter().rposition(|known| known.at < step.at || (known.at == step.at && known.is_fault));
    steps.insert(previous.map_or(0, |index| index + 1), step);
}
