//! The comparison of one topic or consumer group, and its place in that of the whole cluster.

use tribunal_contract::SortedSet;

use super::{Comparison, Group};
use crate::Scope;
use crate::files::key_figures::sort_worst_first;

impl Comparison {
    /// The topics and then the consumer groups of the runs, each with the worst first.
    pub(super) fn scopes(&self) -> Vec<Scope> {
        let all = SortedSet::from_iter(self.groups.iter().flat_map(|group| group.parts.keys()));
        let mut scopes = Vec::from_iter(all.into_iter().cloned());
        sort_worst_first(&mut scopes, |scope| {
            let runs = self.groups.iter().filter_map(|group| group.parts.get(scope)).flat_map(|part| &part.runs);
            runs.filter_map(|run| run.key.as_ref()).map(|key| key.severity()).max()
        });
        scopes
    }

    /// A comparison for each topic and consumer group, the worst first. Empty if the runs have at most one of each, so that the
    /// figures of the cluster say it all.
    pub fn parts(&self) -> Vec<Comparison> {
        let scopes = self.scopes();
        if Scope::are_several_of_a_kind(&scopes) {
            scopes.iter().map(|scope| self.of_part(scope)).collect()
        } else {
            Vec::new()
        }
    }

    /// The same comparison with the figures of one topic or consumer group. A side that lacks it has no runs.
    pub(super) fn of_part(&self, scope: &Scope) -> Comparison {
        let part_of = |group: &Group| {
            let mut part = group.parts.get(scope).cloned().unwrap_or_else(|| Group::new(String::new()));
            (part.label, part.not_run) = (group.label.clone(), group.not_run);
            // The doubts of a whole scenario are known only after its last run.
            for run in &mut part.runs {
                let whole = group.runs.iter().find(|whole| whole.seed == run.seed);
                run.doubt = whole.and_then(|whole| whole.doubt.clone());
            }
            part
        };
        Comparison {
            title: self.title.clone(),
            about: String::new(),
            knob: self.knob.clone(),
            scope: scope.clone(),
            groups: self.groups.iter().map(part_of).collect(),
        }
    }
}
