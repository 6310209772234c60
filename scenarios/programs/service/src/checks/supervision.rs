//! Keeps the processes of a service running, asks whether they are ready, and gives them input.

use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_contract::SortedSet;
use tribunal_hosts::clock::{self, duration, sleep};
use tribunal_hosts::command;
use tribunal_hosts::excerpt::quoted;

use super::Service;
use crate::commands::{FIXED, Prints, run};
use crate::run::activity::Subject;
use crate::run::apps::{AppStartError, Instance};
use crate::run::context::Context;
use crate::run::{episodes, expiry};
use crate::waiting::POLL;

/// The time between two looks at simulated processes, while one is about to change. No process starts again sooner.
const SIMULATED_POLL: Duration = Duration::from_millis(200);

/// The number of failures without progress between them that make a crash loop.
pub(crate) const CRASH_LOOP: u32 = 10;

/// A front end may hold a call for its producer's delivery timeout, which is 2 min in Java and 5 min in librdkafka.
const ENDS_WITHIN: Duration = Duration::from_secs(330);

/// The longest pause after a failed run within an episode.
const LONGEST_PAUSE: Duration = Duration::from_secs(8);

/// Why supervision gives up on a service. The texts say how an app has ended.
#[derive(Debug, thiserror::Error)]
enum ServiceFailure {
    #[error(transparent)]
    NotStarted(AppStartError),
    #[error("{0}, before any fault")]
    BeforeAnyFault(String),
    #[error("{0}, {CRASH_LOOP} times without progress")]
    CrashLoop(String),
}

impl Service {
    /// Keeps the processes running. Returns only if one fails before any fault, keeps failing, is not ready in time, or accepts no input.
    pub async fn supervise(&self) -> String {
        tokio::select! {
            biased;
            why = self.restart_processes() => why,
            why = self.probe() => why,
            why = self.give_inputs() => why,
            // A second caller, so that the inputs of an episode can overlap.
            why = self.give_inputs(), if self.has_episodes => why,
        }
    }

    pub(crate) async fn restart_processes(&self) -> String {
        let (mut expired, mut exited) = (SortedSet::new(), None);
        let poll = if clock::is_simulated() { SIMULATED_POLL } else { POLL };
        let mut changes = self.cluster.changes(Subject::Processes).await;
        loop {
            let is_calm =
                |context: &Context| context.apps.borrow().are_calm() && context.request_summary().joins.is_empty();
            let look = move |context: &Context| (is_calm(context), context.apps.borrow().next_due());
            let (is_calm, due) = match clock::is_simulated() {
                true => self.cluster.with(move |context, _| look(context)).await,
                false => (false, None),
            };
            match is_calm {
                true => changes.next(poll).await,
                false => sleep(due.map_or(poll, |due| due.min(poll))).await,
            }
            let step = self.cluster.with(|context, run| {
                let ended = context.apps.borrow_mut().supervise().map_err(ServiceFailure::NotStarted)?;
                for exit in ended.iter().filter_map(|ended| ended.exit.as_ref()) {
                    context.say(run, &format!("{exit}; it stays down"));
                }
                for failure in ended.iter().filter_map(|ended| ended.failure.as_ref()) {
                    // An app may end at each error of a dependency that an episode keeps down.
                    let counts = run.is_healed() || !episodes::has_episodes(run.plan());
                    context.app_failures.update(|failures| failures + u32::from(counts));
                    if !context.has_had_fault(run) {
                        return Err(ServiceFailure::BeforeAnyFault(failure.clone()));
                    }
                    if context.app_failures.get() >= CRASH_LOOP && run.is_healed() {
                        return Err(ServiceFailure::CrashLoop(failure.clone()));
                    }
                    context.say(run, &format!("{failure}; it starts again"));
                }
                Ok(ended.iter().any(|ended| ended.expires_sessions))
            });
            match step.await {
                Err(why) => return why.to_string(),
                Ok(false) => {
                    if let Some(at) = exited
                        && expiry::repeat_if_waiting(&self.cluster, at).await
                    {
                        exited = None;
                    }
                    expiry::closed_clients(&self.cluster, &mut expired).await;
                }
                Ok(true) => {
                    // The brokers must first see the connections close.
                    sleep(POLL).await;
                    exited = Some(clock::now());
                    expiry::after_exit(&self.cluster).await;
                }
            }
        }
    }

    /// Runs the input commands that are due, one at a time. Returns only if the service does not accept input when it should.
    pub(super) async fn give_inputs(&self) -> String {
        let of_commands = self.deliveries.iter().filter(|delivery| delivery.from_command.is_some());
        let Some(within) = of_commands.map(|delivery| duration(delivery.within)).max() else {
            return std::future::pending().await;
        };
        let (mut failing_since, mut pause) = (None, 5 * POLL);
        let mut changes = self.cluster.changes(Subject::Input).await;
        loop {
            let Some((words, id)) = self.cluster.with(|context, _| context.inputs.borrow_mut().begin()).await else {
                if self.has_episodes && self.cluster.with(|context, _| context.inputs.borrow().are_given()).await {
                    failing_since = None;
                }
                changes.next(POLL).await;
                continue;
            };
            let environment = [self.environment.clone(), vec![("TRIBUNAL_ID", id.to_string())]].concat();
            let command = command(&words, &BTreeMap::new(), &environment);
            let ran = match run("`from_command`", command, Prints::Messages, (ENDS_WITHIN, FIXED)).await {
                Ok(ran) => ran,
                Err(why) => return why.to_string(),
            };
            let is_accepted = ran.status.success();
            self.cluster.send(move |context, _| context.inputs.borrow_mut().end(words, id, is_accepted));
            if is_accepted {
                (failing_since, pause) = (None, 5 * POLL);
                continue;
            }
            let look = self.cluster.with(|context, run| {
                let ended: String = context.apps.borrow().ended_for_good().iter().flat_map(|one| ["; ", one]).collect();
                (context.has_had_fault(run), context.is_disturbed(run) || context.is_stage_starting(), ended)
            });
            let ((has_had_fault, is_disturbed, ended), status, said) = (look.await, ran.status, quoted(&ran.excerpt));
            if !has_had_fault {
                return format!(
                    "`from_command` has failed before any fault ({status}){ended}; check it, and give an app that needs time to start a `ready` command{said}"
                );
            }
            let since = failing_since.filter(|_| !is_disturbed).unwrap_or_else(clock::now);
            failing_since = Some(since).max(self.last_injection().await);
            let recovery = self.cluster.with(|context, _| context.recovery()).await;
            if failing_since.is_some_and(|since| clock::since(since) > within + recovery) {
                return format!(
                    "the service has accepted no input for {within:?} (`within`): `from_command` ends with {status}{ended}{said}"
                );
            }
            clock::sleep(pause).await;
            if self.has_episodes {
                pause = (2 * pause).min(LONGEST_PAUSE);
            }
        }
    }

    /// Runs the `ready` command of each new process until it succeeds. Returns only if a process is not ready in time.
    pub(super) async fn probe(&self) -> String {
        if self.cluster.with(|context, _| !context.apps.borrow().have_probes()).await {
            return std::future::pending().await;
        }
        let mut changes = self.cluster.changes(Subject::Processes).await;
        loop {
            let starting = self.cluster.with(|context, _| {
                let probe = |one: &Instance| {
                    let words = one.app.ready.as_ref().filter(|_| !one.is_ready.get())?;
                    Some((
                        one.name.clone(),
                        one.runs_since,
                        one.allowance(),
                        command(words, &one.app.env, &one.environment),
                    ))
                };
                Vec::from_iter(context.apps.borrow().running().filter_map(probe))
            });
            let starting = starting.await;
            if starting.is_empty() && clock::is_simulated() {
                changes.next(POLL).await;
            }
            for (name, since, limit, command) in starting {
                let is_last = clock::since(since) > limit;
                match run(&format!("`ready` of app {name}"), command, Prints::Messages, (limit, "`starts_within`"))
                    .await
                {
                    Err(why) => return why.to_string(),
                    Ok(probed) if probed.status.success() => self.cluster.send(move |context, _| {
                        let apps = context.apps.borrow();
                        apps.running()
                            .filter(|one| one.name == name && one.runs_since == since)
                            .for_each(|one| one.is_ready.set(true));
                    }),
                    Ok(probed) if is_last => {
                        let (status, said) = (probed.status, quoted(&probed.excerpt));
                        return format!(
                            "app {name} was not ready within {limit:?} (`starts_within`): its `ready` ends with {status}{said}"
                        );
                    }
                    Ok(_) => {}
                }
            }
            clock::sleep(4 * POLL).await;
        }
    }
}
