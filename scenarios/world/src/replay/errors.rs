//! Why a counterexample cannot be read or followed.

use std::fmt;

use tribunal_checker::{ConfigError, Step};
use tribunal_contract::NodeId;
use tribunal_language::plan::FORMAT;
use tribunal_reports::ReportError;

/// Why a text is no valid [`Script`](crate::replay::counterexample::Script).
#[derive(Debug)]
pub enum ScriptError {
    /// The checker's configuration in it is wrong.
    Configuration(ConfigError),
    /// It has events, but its configuration has only parts of brokers.
    EventsOfParts,
    /// It has a format that this build does not read.
    Format {
        /// The version of its format.
        format: u32,
        /// The build that wrote it.
        build: String,
    },
    /// It has steps, but its configuration has whole brokers.
    StepsOfWholeBrokers,
    /// It is no TOML, or its keys are wrong.
    Toml(toml::de::Error),
    /// No planted bug has this id.
    UnknownBug(String),
    /// This index of a stored timer stands for no request of an administrator.
    UnknownOperation(u32),
    /// No property has this name.
    UnknownProperty(String),
    /// The configuration of this name has whole brokers, where parts of brokers are needed.
    WholeBrokers(String),
}

impl fmt::Display for ScriptError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ScriptError::Configuration(error) => write!(f, "{error}"),
            ScriptError::EventsOfParts => f.write_str("only whole brokers follow events"),
            ScriptError::Format { format, build } => {
                let own = tribunal_language::build::id();
                write!(f, "a plan of format {format}, made by tribunal {build}; tribunal {own} reads format {FORMAT}")
            }
            ScriptError::StepsOfWholeBrokers => f.write_str("whole brokers follow events, not steps"),
            ScriptError::Toml(error) => f.write_str(error.to_string().trim_end()),
            ScriptError::UnknownBug(id) => write!(f, "`{id}` is no bug"),
            ScriptError::UnknownOperation(index) => write!(f, "{index} is no operation's index"),
            ScriptError::UnknownProperty(name) => {
                write!(f, "`{name}` is no property; `tribunal list properties` lists them")
            }
            ScriptError::WholeBrokers(check) => write!(f, "{check} has whole brokers"),
        }
    }
}

impl std::error::Error for ScriptError {}

/// Why following a script has given no result.
#[derive(Debug)]
pub enum FollowError {
    /// The run's folder cannot be written.
    Folder(ReportError),
    /// The checker cannot follow the events of whole brokers, for the reason that it gives.
    ImpossibleEvents(String),
    /// The script is wrong.
    Script(ScriptError),
}

impl fmt::Display for FollowError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FollowError::Folder(error) => write!(f, "{error}"),
            FollowError::ImpossibleEvents(why) => f.write_str(why),
            FollowError::Script(error) => write!(f, "{error}"),
        }
    }
}

impl std::error::Error for FollowError {}

impl From<ReportError> for FollowError {
    fn from(error: ReportError) -> FollowError {
        FollowError::Folder(error)
    }
}

impl From<ScriptError> for FollowError {
    fn from(error: ScriptError) -> FollowError {
        FollowError::Script(error)
    }
}

/// Why the kernel cannot perform a step of a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepError {
    /// The step starts this broker, which runs.
    AlreadyRuns(NodeId),
    /// The step starts a broker, which halts at once.
    DoesNotStart,
    /// The step is of a node that is down, or no broker.
    NoBroker,
    /// The step needs a controller, and the configuration has none.
    NoController,
    /// The step gives a broker metadata, and the broker has all of it.
    NoNewMetadata,
    /// The kernel does not have the message, sync, timer or process that this step names.
    NoSuchThing(Step),
}

impl fmt::Display for StepError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StepError::AlreadyRuns(node) => write!(f, "b{} runs already", node.0),
            StepError::DoesNotStart => f.write_str("it does not start"),
            StepError::NoBroker => f.write_str("it is no broker, or down"),
            StepError::NoController => f.write_str("there is no controller"),
            StepError::NoNewMetadata => f.write_str("there is nothing new"),
            StepError::NoSuchThing(step) => write!(f, "{step}: there is no such thing"),
        }
    }
}

impl std::error::Error for StepError {}
