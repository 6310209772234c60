//! The flags that `replay` refuses for a run, a recording or a counterexample.

use std::fmt;
use std::path::PathBuf;

use tribunal_contract::Span;
use tribunal_reports::words::list;

/// Why a flag of `replay` does not go with what is replayed.
#[derive(Debug)]
pub(super) enum ReplayError {
    AfterEnd { span: Span, end_s: f64 },
    ChangedRecording,
    EventsNeedRecording(PathBuf),
    FilesNotEmpty(PathBuf),
    InspectionNeedsProcesses,
    NoBrokerInCounterexample { id: u32, brokers: Vec<u32> },
    NoBrokerInPlan { id: u32, brokers: u32 },
    NoBrokerInRecording { id: i32, brokers: Vec<i32> },
    NoEvent { number: u64, last: u64 },
    OtherBrokers,
    UntilInCounterexample,
}

impl fmt::Display for ReplayError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AfterEnd { span, end_s } => write!(f, "{span:?} is after the end: the run ends at {end_s:.3}s"),
            Self::ChangedRecording => {
                write!(f, "a recording is replayed as it is: only --until and the options of the output go with it")
            }
            Self::EventsNeedRecording(path) => {
                write!(f, "{} is not a recording: --events needs the folder of `serve --record`", path.display())
            }
            Self::FilesNotEmpty(path) => write!(f, "--files {} is not empty: name a new folder", path.display()),
            Self::InspectionNeedsProcesses => write!(
                f,
                "--stacks and --files need a run of --deterministic, with programs or with --world kafka:VERSION or processes"
            ),
            Self::NoBrokerInCounterexample { id, brokers } => {
                write!(f, "there is no broker {id} in the counterexample: it has {}", list(brokers))
            }
            Self::NoBrokerInPlan { id, brokers } => write!(f, "there is no broker {id}: the plan has 1 to {brokers}"),
            Self::NoBrokerInRecording { id, brokers } => {
                write!(f, "there is no broker {id} in the recording: it has {brokers:?}")
            }
            Self::NoEvent { number, last } => write!(f, "there is no event {number}: the last one is {last}"),
            Self::OtherBrokers => write!(
                f,
                "only a plan runs on other brokers, not a recording or a counterexample of `check`: leave out --world"
            ),
            Self::UntilInCounterexample => {
                write!(f, "a counterexample of `check` is followed to its end: leave out --until")
            }
        }
    }
}

impl std::error::Error for ReplayError {}
