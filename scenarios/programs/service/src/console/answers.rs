//! What the run answers to the console.

use std::time::Duration;

use tribunal_language::{Diagnostics, Fault as Planned, Source, Trigger};
use tribunal_world::external::Control;

use super::state::{Fault, Recorded, Requests};
use super::{Facts, State};
use crate::run::context::Context;
use crate::scenario::LiveScenario;

/// The time in which a broker must say what it knows. A paused one does not answer at all.
const LOOK_WITHIN: Duration = Duration::from_millis(200);

/// Why a fault that was asked for during a run is not injected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InjectError {
    #[error("{}", first_mistake(.0))]
    Invalid(Diagnostics),
    #[error("a fault of the console begins at once: leave out `after`")]
    Delayed,
    #[error("one fault at a time, and no `random`")]
    NotSingle,
    #[error("{0}")]
    Refused(String),
}

impl Context {
    /// Everything that there is to see. The console numbers faults from 1.
    pub(super) fn state(&self, run: &mut Control<'_, '_>) -> impl Future<Output = State> + use<> {
        let cluster = &self.scenario.plan.cluster;
        let mut facts = Facts {
            dedicated: cluster.dedicated_ids().map(|id| (id as i32, cluster.target_of(id).to_string())).collect(),
            bootstrap: self.cluster.bootstrap(),
            brokers: self
                .cluster
                .brokers()
                .into_iter()
                .map(|(id, address, is_up)| (id, address.to_string(), is_up))
                .collect(),
            requests: self.cluster.requests_answered().into_iter().map(Requests::from).collect(),
            recording: None,
            faults: run.active().into_iter().map(|(index, what)| Fault { id: index as u64 + 1, what }).collect(),
            restarting: run.is_restarting(),
            violations: run.violations(),
            events: self.events.borrow().iter().cloned().collect(),
        };
        self.cluster.with_recording(&mut |recording| {
            let ((events, bytes), folder) = (recording.size(), recording.folder().display().to_string());
            facts.recording = Some(Recorded { folder, events, bytes, full: recording.is_full() });
        });
        let views = self.cluster.views(LOOK_WITHIN);
        async move { State::new(facts, &views.await) }
    }

    /// Lets a fault begin that is given by the keys of its table.
    pub(crate) fn inject(
        &self,
        run: &mut Control<'_, '_>,
        keys: &str,
        origin: &'static str,
    ) -> Result<String, InjectError> {
        let topics = run.topics().into_iter().filter(|(name, _)| !name.starts_with("__"));
        let topics =
            topics.map(|(name, partitions)| format!("[[topic]]\nname = \"{name}\"\npartitions = {partitions}\n"));
        let apps = self.scenario.live().apps.iter();
        let apps = apps.map(|app| {
            format!("[[app]]\nname = {:?}\ninstances = {}\ncommand = [\"true\"]\n", app.name, app.instances)
        });
        let (cluster, tables) = (&run.plan().cluster, String::from_iter(topics.chain(apps)));
        let mut shape = format!(
            "brokers = {}\ncontrollers = {}\ndedicated_controllers = {}\nracks = {:?}\n",
            cluster.brokers,
            cluster.controllers,
            cluster.dedicated(),
            cluster.racks
        );
        shape.extend(cluster.controller_racks.iter().map(|racks| format!("controller_racks = {racks:?}\n")));
        let text = format!("name = \"console\"\n[[fault]]\nat = \"0s\"\n{keys}\n[cluster]\n{shape}{tables}");
        let scenario = LiveScenario::read_for(Source::new("fault", text), self.cluster.capabilities())
            .map_err(InjectError::Invalid)?;
        match &scenario.plan.faults[..] {
            [fault] if fault.after.0 > 0 => Err(InjectError::Delayed),
            [fault] if matches!(fault.trigger, Trigger::At(at) if at.0 == 0) => run
                .inject(Planned { trigger: Trigger::At(run.elapsed()), ..fault.clone() }, origin)
                .map_err(|why| InjectError::Refused(why.to_string())),
            _ => Err(InjectError::NotSingle),
        }
    }
}

/// The first mistake in the text of a fault, on one line.
fn first_mistake(mistakes: &Diagnostics) -> String {
    match mistakes.0.first() {
        Some(mistake) if mistake.label.is_empty() => mistake.message.clone(),
        Some(mistake) => format!("{}: {}", mistake.message, mistake.label),
        None => "this is no fault".to_owned(),
    }
}
