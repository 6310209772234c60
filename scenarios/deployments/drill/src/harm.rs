//! The kinds of harm, and whether a run shows one.

use tribunal_reports::thousands;
use tribunal_reports::words::{count, list};

use crate::failures::Kind;
use crate::figures::{FIGURES, Figure};
use crate::runs::{Run, Runs};

/// What a failure does beyond the usual wait for a failover, from mild to severe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Harm {
    LongWait,
    Redelivery,
    Duplicates,
    ReplacedClients,
    FailedSends,
    /// The deployment has a risk that no run can show.
    NotSimulated,
    /// A reader gets nothing from a partition until the fault ends.
    ConsumersStop,
    /// A partition acknowledges nothing until then.
    WritesStop,
    /// A group gets an older offset than one whose commit was acknowledged.
    CommitLost,
    /// A reader has gone past records without processing them.
    Skipped,
    /// A limit has ended the run, or its fault did not happen.
    Unknown,
    #[serde(rename = "violation")]
    Objective,
    /// Another property is violated.
    Violation,
    Loss,
}

impl Harm {
    /// The gravest first.
    pub(crate) const MEASURED: [Harm; 13] = [
        Harm::Loss,
        Harm::Violation,
        Harm::Objective,
        Harm::Unknown,
        Harm::Skipped,
        Harm::CommitLost,
        Harm::WritesStop,
        Harm::ConsumersStop,
        Harm::FailedSends,
        Harm::ReplacedClients,
        Harm::Duplicates,
        Harm::Redelivery,
        Harm::LongWait,
    ];

    pub(crate) fn is_stop(self) -> bool {
        matches!(self, Harm::ConsumersStop | Harm::WritesStop)
    }

    /// Whether a sound cluster may have some of it in this failure, so that only a comparison shows a risk.
    pub(crate) fn is_relative(self, kind: Kind) -> bool {
        self <= Harm::FailedSends && self != Harm::Duplicates || self.is_stop() && kind.may_stop()
    }

    /// Whether it says nothing new beside a graver harm.
    pub(crate) fn follows_from(self, graver: Harm) -> bool {
        matches!(
            (self, graver),
            (Harm::LongWait, Harm::ConsumersStop)
                | (Harm::LongWait | Harm::FailedSends | Harm::ConsumersStop, Harm::WritesStop)
        )
    }

    pub(crate) fn text(self) -> &'static str {
        match self {
            Harm::LongWait => "clients wait much longer",
            Harm::Redelivery => "records are redelivered",
            Harm::Duplicates => "records are duplicated",
            Harm::ReplacedClients => "clients must be replaced",
            Harm::FailedSends => "sends fail",
            Harm::NotSimulated => "not simulated",
            Harm::ConsumersStop => "consumers stop",
            Harm::WritesStop => "writes stop",
            Harm::CommitLost => "committed offsets are lost",
            Harm::Skipped => "consumers skip records",
            Harm::Unknown => "there is no result",
            Harm::Objective => "an objective is missed",
            Harm::Violation => "a property is violated",
            Harm::Loss => "records are lost",
        }
    }

    /// The harm with its figures, if a run shows it. A relative harm must be clearly worse than in every run of `reference`.
    pub(crate) fn shown(self, kind: Kind, run: &Run, reference: &Runs) -> Option<String> {
        let figures = &run.measured.figures;
        let (lost, all) = (figures.lost.unwrap_or(0), || count(figures.acknowledged, "acknowledged record"));
        let violation = |is_objective| {
            // `Harm::Skipped` counts the records of these.
            let is_skip = |name| ["group-skipped", "reader-skipped"].contains(&name);
            let mut others = run.measured.run.violations.iter().filter(|one| !is_skip(one.name()));
            others.find(|one| one.property.name().ends_with("-objective") == is_objective)
        };
        match self {
            _ if self != Harm::Unknown && run.sought.is_some_and(|sought| sought != self) => None,
            Harm::Loss if lost > 0 => Some(format!("lost {} of {}", thousands(lost), all())),
            Harm::Loss => {
                (!figures.vanished_topics.is_empty()).then(|| format!("{} vanished", list(&figures.vanished_topics)))
            }
            Harm::Unknown => run.no_result().map(|why| format!("no result: {why}")),
            // A search takes so much away that only its losses say something about the cluster.
            _ if kind == Kind::LossSearch => None,
            Harm::Objective => violation(true).map(|missed| format!("missed objective: {}", missed.detail)),
            // A loss violates several properties and moves offsets, which adds nothing to its count.
            Harm::Violation | Harm::Skipped if lost > 0 => None,
            Harm::Violation => violation(false).map(|one| format!("{}: {}", one.property.name(), one.detail)),
            Harm::Skipped => {
                figures.skipped.filter(|count| *count > 0).map(|own| format!("skipped {} of {}", thousands(own), all()))
            }
            Harm::CommitLost => run
                .committed_repeats
                .filter(|count| *count > 0)
                .map(|own| format!("groups got {} again that they had committed", count(own, "record"))),
            Harm::Duplicates => {
                figures.duplicated.filter(|count| *count > 0).map(|own| format!("duplicated {}", count(own, "record")))
            }
            Harm::WritesStop | Harm::ConsumersStop => {
                let is_usual = kind.may_stop() && reference.stops(self) > 0;
                (run.stops.contains(&self) && !is_usual).then(|| format!("{} until it returns", self.text()))
            }
            _ => self.worse_figure(run, reference).map(|figure| {
                let usual = reference.0.iter().filter_map(|one| (figure.of)(one)).reduce(f64::max);
                let [own, usual] =
                    [(figure.of)(run), usual].map(|value| value.map_or("none".to_owned(), |value| figure.text(value)));
                format!("{} {own} instead of {usual}", figure.name)
            }),
        }
    }

    /// The first of its figures that is clearly worse than in every run of `reference`.
    pub(crate) fn worse_figure(self, run: &Run, reference: &Runs) -> Option<&'static Figure> {
        FIGURES.iter().find(|figure| figure.harm == self && reference.is_exceeded(figure, run))
    }
}
