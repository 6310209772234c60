//! Gives the finding of a service the path of its harmed record. A replay adds the lines of the user's code.

use std::collections::BTreeMap;

use tempfile::TempDir;
use tribunal_common::Bug;
use tribunal_contract::{SortedMap, SortedSet};
use tribunal_hosts::Role;
use tribunal_hosts::process::{ScratchError, Watchdog, scratch};
use tribunal_language::Plan;
use tribunal_model::Property;
use tribunal_process::{Following, ProcessStacks};
use tribunal_reports::RecordPath;
use tribunal_service::checks::command::key_for_stacks;
use tribunal_service::path::Explanation;
use tribunal_world::run::How;

use super::explanation::{first_fault, span};
use super::{DeterministicWorld, Inspection, Ran};

/// The user's own programs, if the plan checks their records.
pub(super) fn following(plan: &Plan) -> Following {
    let (live, mut following) = (&plan.live, Following::default());
    if live.has_checks() || live.serve.healthy_records.is_some() {
        let apps = live.apps.iter().filter(|app| app.server.is_none()).map(|app| Role::App(format!("{}/", app.name)));
        following.commands.extend(apps.chain([Role::Command]).map(|role| role.to_string()));
    }
    following
}

/// Gives a hunt what it needs to name the mistake of a failed trial, and to show its path without a further run.
pub(super) fn add_to_trial(ran: &mut Ran) -> Option<()> {
    let (first_fault, followed) = (first_fault(ran), std::mem::take(&mut ran.followed));
    let diagnosis = &mut ran.observed.as_mut()?.diagnosis;
    let records = diagnosis.to_follow.take().filter(|_| !followed.is_cut)?;
    let usual = ran.events.complaints(&(f64::MIN..=first_fault.unwrap_or(0.0).next_down()));
    let mut explanation = records.explain(followed.activities, &ran.events, (&usual, first_fault), &[], false)?;
    diagnosis.wrong_call = explanation.wrong_call.take();
    diagnosis.remedy_of_path = explanation.remedy.map(|remedy| remedy.to_string());
    diagnosis.remedies.retain(|remedy| !explanation.contradicts(remedy));
    diagnosis.path = Some(explanation.with_code(&SortedMap::new()));
    Some(())
}

impl DeterministicWorld {
    /// In the first run of a command's hunt, turns on the stacks that show which code uses each client. Copies of the run print
    /// them, and their folder is returned, because it must last until the run ends.
    pub(super) fn ask_for_callers(
        &self,
        plan: &Plan,
        following: &mut Following,
    ) -> Result<Option<(TempDir, Watchdog)>, ScratchError> {
        // A hunt asks for counts with an empty table, and fills it in for its later runs.
        let is_before_counts = plan.live.serve.healthy_records.as_ref().is_some_and(BTreeMap::is_empty);
        let is_first_run = is_before_counts && plan.faults.is_empty();
        if !self.options.finds_callers || !is_first_run {
            return Ok(None);
        }
        let (folder, watchdog) = scratch()?;
        following.key_for_stacks = Some(key_for_stacks);
        following.copies = folder.path().to_owned();
        Ok(Some((folder, watchdog)))
    }

    /// `usual` has the complaints of a healthy run. Returns the paths of the first harmed records, if the run explains itself.
    pub(super) fn add_path(
        &self,
        plan: &Plan,
        how: &How<'_>,
        ran: &mut Ran,
        usual: &SortedSet<u64>,
    ) -> Option<Vec<RecordPath>> {
        let (records, followed) =
            (ran.observed.as_mut()?.diagnosis.to_follow.take()?, std::mem::take(&mut ran.followed));
        if followed.is_cut {
            ran.trial.notes.push(
                "the finding shows no path of a record, because the apps have moved more than 256 MiB".to_owned(),
            );
            return None;
        }
        let libraries = ran.trial.answer.versions.iter().filter(|(name, _)| name != super::BROKERS_JAVA);
        let libraries = Vec::from_iter(
            libraries.map(|(name, version)| format!("{} {version}", name.replace("kafkajs", "KafkaJS"))),
        );
        let usual = if ran.trial.struck.is_empty() { &SortedSet::new() } else { usual };
        let mut explanation = records.explain(
            followed.activities,
            &ran.events,
            (usual, first_fault(ran)),
            &libraries,
            self.explains(how),
        )?;
        let stacks = ran.repeats.then(|| self.stacks_at_calls(plan, how.bugs, &explanation)).flatten();
        let is_of_program = |name: &String| Property::of_program(name).is_some();
        let finding = ran.trial.answer.findings.iter_mut().find(|one| one.properties.iter().any(is_of_program))?;
        finding
            .details
            .retain(|detail| !detail.strip_prefix("remedy: ").is_some_and(|one| explanation.contradicts(one)));
        if let Some(remedy) = explanation.remedy {
            finding.details.retain(|detail| !detail.starts_with("remedy: "));
            finding.remedy = Some(format!("remedy: {remedy}"));
        }
        finding.details.extend(explanation.note.take());
        let all_paths = std::mem::take(&mut explanation.all_paths);
        finding.path = Some(explanation.with_code(&stacks.unwrap_or_default()));
        Some(all_paths)
    }

    fn stacks_at_calls(&self, plan: &Plan, bugs: &[Bug], path: &Explanation) -> Option<SortedMap<u64, ProcessStacks>> {
        let ((folder, _removal), mut following) = (scratch().ok()?, following(plan));
        (following.stacks_at, following.copies) = (path.calls(), folder.path().to_owned());
        (!following.stacks_at.is_empty()).then_some(())?;
        let inspection = Inspection { following, ..Inspection::default() };
        Some(self.again(plan, bugs, Some(span(path.last_call_at + 0.1)), &inspection).ok()?.followed.stacks)
    }
}
