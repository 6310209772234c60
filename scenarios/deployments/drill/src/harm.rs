//! The harms that a drill looks for, and whether a run shows one.

use tribunal_explain::Harm;
use tribunal_reports::thousands;
use tribunal_reports::words::{count, list};
use tribunal_world::run::Violation;

use crate::failures::Kind;
use crate::figures::{FIGURES, Figure};
use crate::run::Run;
use crate::runs::Runs;

/// The harms that a drill looks for, the gravest first.
pub(crate) const MEASURED: [Harm; 13] = [
    Harm::Lost,
    Harm::Violation,
    Harm::Objective,
    Harm::Unknown,
    Harm::Skipped,
    Harm::CommitLost,
    Harm::WritesStop,
    Harm::ConsumersStop,
    Harm::FailedSends,
    Harm::ReplacedClients,
    Harm::Duplicated,
    Harm::Redelivery,
    Harm::LongWait,
];

/// The name of a harm in a drill's JSON. The manual has given three of them other names than `check` does.
pub(crate) fn stored_name(harm: Harm) -> &'static str {
    match harm {
        Harm::Duplicated => "duplicates",
        Harm::Lost => "loss",
        Harm::Objective => Harm::Violation.name(),
        _ => harm.name(),
    }
}

impl Run {
    /// The words for a harm with its figures, if this run of a failure shows it. A harm that a sound cluster has too must be clearly
    /// worse than in every run of `reference`.
    pub(crate) fn shows(&self, harm: Harm, kind: Kind, reference: &Runs) -> Option<String> {
        if harm == Harm::Unknown {
            return self.no_result().map(|why| format!("no result: {why}"));
        }
        if !self.is_telling_about(harm, kind) {
            return None;
        }
        let positive = |records: Option<u64>| records.filter(|records| *records > 0);
        match harm {
            Harm::Lost => self.loss(),
            Harm::Objective => self.violation(harm).map(|missed| format!("missed objective: {}", missed.detail)),
            Harm::Violation => self.violation(harm).map(|found| format!("{}: {}", found.property.name(), found.detail)),
            Harm::Skipped => positive(self.figures().skipped).map(|records| format!("skipped {}", self.share(records))),
            Harm::CommitLost => positive(self.committed_repeats)
                .map(|records| format!("groups got {} again that they had committed", count(records, "record"))),
            Harm::Duplicated => {
                positive(self.figures().duplicated).map(|copies| format!("duplicated {}", count(copies, "record")))
            }
            Harm::WritesStop | Harm::ConsumersStop => {
                let is_usual = kind.may_stop() && reference.stops(harm) > 0;
                (self.stops.contains(&harm) && !is_usual).then(|| format!("{} until it returns", harm.in_general()))
            }
            _ => self.worse_figure(harm, reference).map(|figure| self.comparison(figure, reference)),
        }
    }

    /// Whether a harm in this run would say anything about the cluster.
    fn is_telling_about(&self, harm: Harm, kind: Kind) -> bool {
        let seeks_another_harm = self.sought.is_some_and(|sought| sought != harm);
        // A search takes so much away that only its losses count.
        let is_side_effect_of_search = kind == Kind::LossSearch && harm != Harm::Lost;
        // A loss violates several properties and moves offsets, which adds nothing to its count.
        let follows_from_loss = matches!(harm, Harm::Violation | Harm::Skipped) && self.figures().lost > Some(0);
        !(seeks_another_harm || is_side_effect_of_search || follows_from_loss)
    }

    /// The words for the lost records, or else for the topics that have vanished.
    fn loss(&self) -> Option<String> {
        let figures = self.figures();
        match figures.lost {
            Some(lost @ 1..) => Some(format!("lost {}", self.share(lost))),
            _ if figures.vanished_topics.is_empty() => None,
            _ => Some(format!("{} vanished", list(&figures.vanished_topics))),
        }
    }

    /// Such as "3 of 900 acknowledged records".
    fn share(&self, records: u64) -> String {
        format!("{} of {}", thousands(records), count(self.figures().acknowledged, "acknowledged record"))
    }

    /// The first violation that means this harm.
    fn violation(&self, harm: Harm) -> Option<&Violation> {
        self.measured.run.violations.iter().find(|violation| Harm::of_property(violation.property) == harm)
    }

    /// The words for a figure of this run beside the worst one of `reference`.
    fn comparison(&self, figure: &Figure, reference: &Runs) -> String {
        let usual = reference.0.iter().filter_map(|run| (figure.of)(run)).reduce(f64::max);
        let text = |value: Option<f64>| value.map_or("none".to_owned(), |value| figure.text(value));
        format!("{} {} instead of {}", figure.name, text((figure.of)(self)), text(usual))
    }

    /// The first figure of a harm that is clearly worse in this run than in every run of `reference`.
    pub(crate) fn worse_figure(&self, harm: Harm, reference: &Runs) -> Option<&'static Figure> {
        FIGURES.iter().find(|figure| figure.harm == harm && reference.is_exceeded(figure, self))
    }
}

impl Runs {
    /// The runs that show a harm.
    pub(crate) fn with(&self, harm: Harm, kind: Kind, reference: &Runs) -> Runs {
        Runs(self.0.iter().filter(|run| run.shows(harm, kind, reference).is_some()).cloned().collect())
    }

    pub(crate) fn has(&self, harm: Harm, kind: Kind, reference: &Runs) -> bool {
        !self.with(harm, kind, reference).0.is_empty()
    }
}
