//! How a series of restarts stops each process.

use super::crash::DATA_LOSS;
use crate::faults::Need;
use crate::feature::Feature;
use crate::syntax::units::word_value;
use crate::target::Target;

/// How a restart stops a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Stop {
    /// By controlled shutdown.
    #[default]
    Clean,
    /// By killing the process; the page cache stays.
    Kill,
    /// By cutting power.
    PowerLoss,
}

word_value! {
    Stop, "\"clean\", \"kill\" or \"power-loss\"", {
        "clean" => Stop::Clean, "kill" => Stop::Kill, "power-loss" => Stop::PowerLoss,
    };
}

impl Stop {
    /// Every way.
    pub(super) const ALL: [Stop; 3] = [Stop::Clean, Stop::Kill, Stop::PowerLoss];

    /// What a sentence about the restarts adds.
    pub(super) fn clause(self) -> &'static str {
        match self {
            Stop::Clean => "",
            Stop::Kill => ", by SIGKILL",
            Stop::PowerLoss => ", by loss of power",
        }
    }

    /// What a world needs to stop this target in this way.
    pub(super) fn need(self, target: &Target) -> Option<Need> {
        let loses_data = self == Stop::PowerLoss && target.is_cluster_node();
        loses_data.then(|| Need::of_key("stop", Feature::DataLoss).called(DATA_LOSS))
    }
}
