//! Exit codes.

use std::process::ExitCode;

use tribunal_world::run::{ScenarioOutcome, Summary};

macro_rules! exits {
    ($($variant:ident = $code:literal, $about:literal;)*) => {
        /// How the command ends.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[repr(u8)]
        pub enum Exit { $(#[doc = $about] $variant = $code),* }

        impl Exit {
            /// Every exit code, ascending, with what it means.
            pub const ALL: &[(Exit, &str)] = &[$((Exit::$variant, $about)),*];
        }

        /// The exit codes, as `--help` lists them.
        pub(crate) const EXIT_CODES: &str = concat!("Exit codes:", $("\n  ", $code, "\t", $about),*);
    };
}

exits! {
    AllHeld = 0, "everything passed";
    Failed = 1, "the tool failed";
    Usage = 2, "wrong usage, or no command";
    NothingSelected = 4, "nothing was selected";
    BadFile = 96, "a bad scenario or plan file";
    Violation = 100, "a violation, or a scenario that missed its expectations";
    CommandFailed = 110, "the command of `serve` or `hunt` failed";
    Inconclusive = 120, "inconclusive: a limit was reached, or the scenario was not tested";
    NotDeterministic = 121, "not deterministic";
    NotReproduced = 122, "the replay did not reproduce the run";
}

impl Exit {
    /// The exit code of the runs: that of the worst result.
    pub fn of(summary: &Summary) -> Exit {
        match () {
            () if summary.not_deterministic > 0 => Exit::NotDeterministic,
            () if summary.not_reproduced > 0 => Exit::NotReproduced,
            () if summary.violated > 0 || !summary.scenarios.iter().all(ScenarioOutcome::is_whole) => Exit::Violation,
            () if summary.inconclusive > 0 => Exit::Inconclusive,
            () if summary.scenarios.iter().any(|scenario| scenario.untested.is_some()) => Exit::Inconclusive,
            () => Exit::AllHeld,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> ExitCode {
        ExitCode::from(exit as u8)
    }
}
