//! Finds a remedy with which a failing plan passes.
//!
//! Any edit shifts the timing of a run, and may hide a failure by chance. So only settings that decided a step are tried.

use tribunal_language::{Plan, Source};
use tribunal_reports::series::UNAVAILABLE_AFTER_S;
use tribunal_reports::words::{count, duration, list};
use tribunal_reports::{Answer, Finding, KeyFigures, Outage};

use super::edit::{Edit, Key};
use super::list::Remedy;
use super::setup::{Setup, Strength};
use crate::setting::Setting;

/// The strengths at which remedies are tried, the mildest first.
const FACTORS: [u64; 3] = [2, 4, 8];

/// A valid plan that has one remedy in place.
struct EditedPlan {
    /// The edits as a user would write them.
    text: String,
    plan: Plan,
}

/// Tries up to `most` remedies for the first finding of a failed plan, and returns the sentence for the first that helps.
///
/// `rerun` runs an edited plan, and returns its key figures if it has passed as a whole. So a remedy answers the other findings too.
pub fn find<E>(
    plan: &Plan,
    failed: &Answer,
    most: usize,
    mut rerun: impl FnMut(&Plan) -> Result<Option<KeyFigures>, E>,
) -> Result<Option<String>, E> {
    let Some(finding) = failed.findings.first() else { return Ok(None) };
    let had_loss = failed.figures.as_ref().is_some_and(|figures| figures.lost > Some(0));
    for edited in edited_plans(plan, finding).into_iter().take(most) {
        // A run that acknowledges nothing passes without showing anything.
        if let Some(figures) = rerun(&edited.plan)?
            && figures.acknowledged > 0
        {
            return Ok(Some(format!("with {} the same run {}", edited.text, outcome(&figures, had_loss))));
        }
    }
    Ok(None)
}

/// The distinct plans with one remedy for a setting that has decided a step of a finding, the mildest edits first.
fn edited_plans(plan: &Plan, finding: &Finding) -> Vec<EditedPlan> {
    let slow_topic = finding.partition.as_deref().and_then(|partition| partition.split('/').next());
    let slow_group = finding.slow_group.as_deref();
    let setup =
        Setup { cluster: &plan.cluster, topics: &plan.topics, workloads: &plan.workloads, slow_topic, slow_group };
    let deciding = Setting::NAMES.iter().filter(|(_, name)| finding.settings.iter().any(|own| own == name));
    let remedies = Vec::from_iter(deciding.flat_map(|(setting, _)| remedies_for(*setting)).copied());

    let mut all: Vec<EditedPlan> = Vec::new();
    for factor in FACTORS {
        for &remedy in &remedies {
            let edits = setup.edits(remedy, Strength::Factor(factor));
            let text = describe(&setup, remedy, &edits);
            let is_new = !edits.is_empty() && all.iter().all(|known| known.text != text);
            if is_new && let Some(plan) = with_edits(plan, &edits) {
                all.push(EditedPlan { text, plan });
            }
        }
    }
    all
}

/// The remedies that change a setting, in the order in which they are tried.
fn remedies_for(setting: Setting) -> &'static [Remedy] {
    match setting {
        Setting::InFlight => &[Remedy::MoreInFlight],
        Setting::BatchSize => &[Remedy::LargerBatches],
        Setting::BufferMemory => &[Remedy::LargerBuffer],
        Setting::Linger => &[Remedy::ShorterLinger],
        Setting::RetryBackoff => &[Remedy::ShorterBackoff],
        Setting::Acks => &[Remedy::AcksAllForLeader],
        Setting::Unclean => &[Remedy::CleanElections],
        // Where no replica may fail, one more replica helps as well as a lower minimum.
        Setting::MinInsync => &[Remedy::RaiseMinInsync, Remedy::LowerMinInsync, Remedy::MoreReplicas],
        Setting::OffsetsMinInsync => &[Remedy::OffsetsMinInsync],
        Setting::Replication => &[Remedy::MoreReplicas],
        Setting::Flush => &[Remedy::Flush],
        Setting::Members => &[Remedy::MoreMembers],
        Setting::GroupSession => &[Remedy::GroupSession],
        Setting::BrokerSession => &[Remedy::BrokerSession],
        Setting::RequestTimeout => &[Remedy::RequestTimeout],
        Setting::ReplicaLag => &[Remedy::ReplicaLag],
    }
}

/// A copy of a plan with edits. `None` if a key refuses its value, or if the values do not go together.
fn with_edits(plan: &Plan, edits: &[Edit]) -> Option<Plan> {
    let mut edited = plan.clone();
    if !edits.iter().all(|edit| edit.apply(&mut edited)) {
        return None;
    }
    Plan::parse(Source::new(plan.path.clone(), edited.to_toml())).ok()?;
    Some(edited)
}

/// The edits of a remedy as a user would write them, such as `min_insync = 2 for orders`.
fn describe(setup: &Setup<'_>, remedy: Remedy, edits: &[Edit]) -> String {
    use Remedy::{LargerBatches, LargerBuffer, MoreInFlight, ShorterBackoff, ShorterLinger};
    // These have an edit for each producer, and the first stands for all.
    let is_per_producer =
        matches!(remedy, LargerBatches | LargerBuffer | MoreInFlight | ShorterBackoff | ShorterLinger);
    let shown = if is_per_producer { 1 } else { edits.len() };
    list(edits.iter().take(shown).map(|edit| match edit.key {
        // Only one kind of table has these keys.
        Key::Own("acks" | "offsets_min_insync") => edit.as_written(),
        Key::Own("members") => format!("{} for group {}", edit.as_written(), setup.slow_group.unwrap_or_default()),
        _ => format!("{} for {}", edit.as_written(), setup.names(&edit.places)),
    }))
}

/// The end of the sentence for a rerun that has passed: what the remedy achieves, and what it costs in stalls, failures and copies.
fn outcome(figures: &KeyFigures, had_loss: bool) -> String {
    let achieves = if had_loss && figures.lost == Some(0) { "loses nothing" } else { "passes" };
    let mut parts = vec![achieves.to_owned()];
    let seconds = |wait: &Option<Outage>| wait.as_ref().map_or(0.0, |wait| wait.length_s);
    let write_stall = seconds(&figures.write_outage);
    if write_stall >= UNAVAILABLE_AFTER_S {
        parts.push(format!("writes stall for {}", duration(write_stall)));
    }
    // Consumers also wait while writes do, so only a clearly longer stall is news.
    let consumer_stall = seconds(&figures.consumer_stall);
    if consumer_stall >= write_stall + UNAVAILABLE_AFTER_S {
        parts.push(format!("consumers stall for {}", duration(consumer_stall)));
    }
    if figures.failed > 0 {
        parts.push(format!("it fails {}", count(figures.failed, "send")));
    }
    if let Some(copies @ 1..) = figures.duplicated {
        parts.push(format!("it duplicates {}", count(copies, "record")));
    }
    parts.join(", and ")
}
