//! The checks of a service that has stopped making progress: its deliveries, and the `verify` commands of its apps.

use std::io::{self, BufWriter, Write};
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use tribunal_contract::SortedSet;
use tribunal_hosts::excerpt::headline;
use tribunal_hosts::{Programs, clock, command};
use tribunal_language::{Action, App, Fault, Trigger};
use tribunal_model::delivery::Compared;
use tribunal_model::{ProgramCheck, Property};
use tribunal_process::{Slowed, TEMPORARY};
use tribunal_server::GroupView;
use tribunal_world::external::Control;

use super::delivery::records;
use super::evidence::Evidence;
use super::outputs::Outputs;
use super::overtime::OVERTIME;
use super::reader::Reader;
use super::{CheckError, QUIET_UNSURE, Service, has_committed_all, topics_of};
use crate::commands::{FIXED, Finished, Prints, run};
use crate::diagnosis::{Absence, DeliveryHarm};
use crate::run::context::Context;
use crate::run::further_input::is_odd;
use crate::run::inputs::CommandInputs;

/// The file of input records in a simulated run, whose name must be the same each time.
const INPUT: &str = "tribunal-input.jsonl";
/// The time that a verifier has.
const ENDS_WITHIN: Duration = Duration::from_secs(60);

/// The topics and groups when a service has done what it will do.
#[derive(Default)]
pub struct Settled {
    pub(super) reader: Reader,
    pub(super) given: CommandInputs,
    pub(super) groups: Vec<GroupView>,
    /// Whether every partition was read to its log end.
    pub(super) is_read: bool,
    /// For each delivery, the inputs that were missing at the end of `within`.
    pub(super) overdue: Vec<usize>,
    pub(super) standstill: Option<super::standstill::Standstill>,
    /// Whether a lasting harm has ended the run while records were still on their way.
    pub(super) is_cut_short: bool,
    /// Whether a verifier has already had the time to recover from the last episode.
    pub(super) has_waited: bool,
}

impl Settled {
    /// When the first input of a violation was sent.
    fn first_harmed(&self, from: &str, compared: &Compared) -> Option<Instant> {
        let times =
            if compared.lacks_output() { &compared.absent } else { &compared.repeated }.iter().map(
                |input| match from {
                    "" => self.given.given_at(input.place.1),
                    _ => self.reader.seen_at(from, input.place),
                },
            );
        times.min().unwrap_or(self.standstill.as_ref().map(|standstill| standstill.began))
    }
}

impl Service {
    /// Adds what the service has violated to the verdict, with an explanation.
    ///
    /// # Errors
    /// If a `to_command` fails, or a verifier gives no answer. That says nothing about the service.
    pub async fn verify(&self, mut settled: Settled) -> Result<(), CheckError> {
        let mut overtime = self.supervised(self.await_missing(&mut settled)).await;
        if let Some(standstill) = settled.standstill.as_ref().filter(|_| overtime.late.is_empty()) {
            (overtime.late, overtime.needed) =
                (standstill.waiting.clone(), Duration::from_secs(standstill.length.as_secs() + 1));
        }
        let has_verifier = !self.verified.is_empty();
        let log = self.cluster.with(move |context, run| {
            if has_verifier {
                context.begin_verifying(run, |_| true);
            }
            context.take_records()
        });
        let log = log.await;
        let mut outputs = Outputs::new(&self.deliveries, &self.environment);
        if !settled.is_cut_short
            && let Err(why) = outputs.query().await
        {
            let late_starts = self.cluster.with(|context, _| context.late_starts()).await;
            return Err(why.after_late_starts(late_starts));
        }
        let mut compared = outputs.compare(&settled.reader, &settled.given);
        for (delivery, one) in self.deliveries.iter().zip(&mut compared).filter(|_| settled.is_cut_short) {
            one.checks.retain(|check| {
                delivery.to_command.is_none()
                    && !check.property.awaits_output()
                    && check.property != Property::DeliveryChecked
            });
            (one.absent, one.missing) = (Vec::new(), 0);
            one.summary += "; the run has ended at its first harm, so missing records may still have been on their way";
        }
        let harms = self.leave_out_accepted(&mut compared);
        let ((inputs, count), mut verified) = (self.inputs_of_verifiers(&settled), Vec::new());
        for app in if settled.is_cut_short { &[][..] } else { &self.verified } {
            let may_be_early = compared.iter().all(|one| one.violated().next().is_none()) && overtime.silence.is_none();
            let objection = self.objection(app, (&inputs, count), &mut settled, may_be_early).await?;
            verified.push(ProgramCheck::new(Property::Verify, count.max(1), objection));
        }
        let conclude = self.cluster.with(move |context, run| {
            let Settled { reader, groups, is_read, .. } = &settled;
            let ended = context.apps.borrow().ended_for_good();
            let has_restarted = context.apps.borrow().running().any(|process| process.starts > 1);
            for objection in verified.iter_mut().filter_map(|check| check.violation.as_mut()) {
                objection.extend(ended.iter().flat_map(|ended| ["; ", ended]));
            }
            let mut diagnosis = context.diagnosis.take();
            diagnosis.harms = harms;
            diagnosis.failed_records = log.as_ref().ok().map(|log| log.failed_records());
            context.cluster.log().read(|requests| {
                let evidence = Evidence {
                    log: log.as_ref(),
                    ended,
                    has_restarted,
                    requests,
                    has_one_app: context.scenario.live().apps.iter().filter(|app| app.server.is_none()).count() <= 1,
                    groups,
                    cluster: &*context.cluster,
                    reader,
                    is_read: *is_read,
                    overtime: &overtime,
                };
                for (index, (delivery, one)) in context.scenario.live().deliveries.iter().zip(&mut compared).enumerate()
                {
                    evidence.explain(delivery, one, &mut diagnosis);
                    evidence.explain_late((index, delivery), one, &mut diagnosis);
                }
                if verified.iter().any(|check| check.violation.is_some()) && diagnosis.facts.is_empty() {
                    inputs.iter().for_each(|topic| evidence.explain_input(topic, &mut diagnosis));
                }
            });
            diagnosis.delivery = compared.iter().position(|one| one.violated().next().is_some());
            let harmed_at = diagnosis.delivery.and_then(|index| {
                settled.first_harmed(&context.scenario.live().deliveries[index].from, &compared[index])
            });
            diagnosis.harmed_at = harmed_at.map(|at| run.elapsed().as_secs_f64() - clock::since(at).as_secs_f64());
            // The run kills its apps at this very time, which is no part of a record's path.
            let now = run.elapsed().as_secs_f64() - 1e-6;
            diagnosis.to_follow = match diagnosis.delivery {
                Some(at) => {
                    settled.of_delivery((&context.scenario.live().deliveries, at), &compared[at], &diagnosis, now)
                }
                None => diagnosis.output.as_ref().map(|printed| settled.of_verifier(&inputs, printed, now)),
            };
            let remedies = diagnosis.remedies.iter().map(|remedy| format!("remedy: {remedy}"));
            let (explanation, results) =
                (Vec::from_iter(diagnosis.facts.iter().cloned().chain(remedies)), run.results());
            (results.lost, results.skipped) = (diagnosis.lost as u64, diagnosis.skipped as u64);
            results.duplicated = compared.iter().map(|one| one.duplicates as u64).reduce(|a, b| a + b);
            results.reordered = compared.iter().map(|one| one.reordered as u64).sum();
            results.checks.extend(compared.iter().flat_map(|one| one.checks.clone()).chain(verified));
            results.explanation.clone_from(&explanation);
            context.diagnosis.replace(diagnosis);
            compared.iter().for_each(|one| context.say(run, &one.summary));
            context.warn(run, compared.into_iter().filter_map(|one| one.warning).chain(context.late_starts()));
            explanation.iter().filter(|_| !context.shows_findings()).for_each(|line| context.say(run, line));
        });
        conclude.await;
        Ok(())
    }

    /// Removes the accepted harms if there is another, so that the verdict and its explanation are about that. Returns all of them.
    fn leave_out_accepted(&self, compared: &mut [Compared]) -> Vec<DeliveryHarm> {
        let of_one =
            |(index, one): (usize, &Compared)| Vec::from_iter(one.violated().map(|own| (index, own.name().to_owned())));
        let harms = Vec::from_iter(compared.iter().enumerate().flat_map(of_one));
        for (index, one) in
            compared.iter_mut().enumerate().filter(|_| harms.iter().any(|one| !self.terms.accepted.contains(one)))
        {
            let lacked_output = one.lacks_output();
            one.checks.retain(|check| !self.is_accepted(index, check.property));
            if lacked_output && !one.lacks_output() {
                (one.absent, one.missing) = (Vec::new(), 0);
            }
        }
        harms
    }

    /// The topics whose records a verifier gets, and the number of all its inputs.
    fn inputs_of_verifiers(&self, settled: &Settled) -> (SortedSet<String>, usize) {
        let mut inputs = self.inputs.clone();
        if inputs.is_empty() && settled.given.all().next().is_none() {
            inputs.extend(settled.groups.iter().flat_map(topics_of).map(str::to_owned));
        }
        let of_topics: usize = inputs.iter().map(|topic| records(settled.reader.topic(topic)).count()).sum();
        (inputs, of_topics + settled.given.all().count())
    }

    /// Whether no verifier rejects the result of an episode, after the time to recover from it. One that cannot tell gets its say at
    /// the end of the run. Adds the groups that the verifiers have made to `of_verifiers`.
    pub(super) async fn accepts_episode(&self, settled: &Settled, of_verifiers: &mut SortedSet<String>) -> bool {
        let (inputs, _) = self.inputs_of_verifiers(settled);
        let rejects = async || {
            // The faults of later episodes are not armed yet.
            self.cluster
                .with(|context, run| {
                    context.begin_verifying(run, |fault| !matches!(fault.trigger, Trigger::Episode(_)))
                })
                .await;
            let mut rejects = false;
            for app in &self.verified {
                rejects |=
                    self.ask(app, &inputs, settled).await.is_ok_and(|ran| matches!(ran.status.code(), Some(1..125)));
            }
            self.cluster.with(|context, _| context.end_verifying()).await;
            rejects
        };
        let (mut is_rejected, recovery) = (rejects().await, self.cluster.with(|context, _| context.recovery()).await);
        if is_rejected && !self.terms.is_brief {
            self.wait_longer(recovery, Slowed::ClientThreads).await;
            is_rejected = recovery.is_zero() || rejects().await;
            if !is_rejected {
                self.cluster.send(move |context, run| context.note_slow_recovery(run, recovery));
            }
        }
        let views = self.cluster.with(|context, _| context.cluster.views(QUIET_UNSURE)).await.await;
        let groups = views.into_iter().flat_map(|view| view.groups).map(|group| group.group);
        of_verifiers.extend(groups.filter(|name| settled.groups.iter().all(|own| own.group != *name)));
        !is_rejected
    }

    /// Runs an app's verifier. A service may drop odd records, or treat them like any other.
    async fn ask(&self, app: &App, inputs: &SortedSet<String>, settled: &Settled) -> Result<Finished, CheckError> {
        let (key, words) = (format!("`verify` of app {}", app.name), app.verify.as_deref().unwrap_or_default());
        let has_odd = inputs.iter().any(|topic| records(settled.reader.topic(topic)).any(|(_, record)| is_odd(record)));
        let with_input = async |keeps_odd| {
            let file = write_input(inputs, settled, keeps_odd)
                .map_err(|error| CheckError::InputNotWritten { key: key.clone(), error })?;
            let path =
                Programs::current().map_or(file.path().display().to_string(), |_| format!("{TEMPORARY}/{INPUT}"));
            let environment = [self.environment.clone(), vec![("TRIBUNAL_INPUT", path)]].concat();
            let verifier = command(words, &app.env, &environment);
            run(&key, verifier, Prints::Messages, (ENDS_WITHIN, FIXED)).await.map_err(CheckError::Command)
        };
        match with_input(false).await? {
            rejected if has_odd && !rejected.status.success() => {
                Ok(with_input(true).await.ok().filter(|again| again.status.success()).unwrap_or(rejected))
            }
            finished => Ok(finished),
        }
    }

    /// Runs an app's verifier. Returns a sentence if it rejects the result. If it `may_be_early`, a second run tells whether
    /// the result was only late.
    async fn objection(
        &self,
        app: &App,
        (inputs, count): (&SortedSet<String>, usize),
        settled: &mut Settled,
        may_be_early: bool,
    ) -> Result<Option<String>, CheckError> {
        let key = format!("`verify` of app {}", app.name);
        let only_produces =
            inputs.is_empty() && !self.cluster.with(|context, _| context.written_topics()).await.is_empty();
        if count == 0 && !only_produces {
            return Err(CheckError::NoInput { key });
        }
        let ask = async |settled: &Settled| self.ask(app, inputs, settled).await;
        let mut finished = ask(settled).await?;
        let recovery = self.cluster.with(|context, _| context.recovery()).await;
        if !finished.status.success()
            && may_be_early
            && !recovery.is_zero()
            && !self.terms.is_brief
            && !settled.has_waited
        {
            self.wait_longer(recovery, Slowed::ClientThreads).await;
            if let Some(again) = ask(settled).await.ok().filter(|again| again.status.success()) {
                self.cluster.send(move |context, run| context.note_slow_recovery(run, recovery));
                finished = again;
            }
        }
        // As for `git bisect run`, 125 says that it cannot tell. Higher codes come from a shell or a signal.
        if !matches!(finished.status.code(), Some(1..125)) {
            finished.successful(&key)?;
            let input = if count > 0 { format!(" of {count} input records") } else { String::new() };
            self.cluster.say(format!("{key} accepts the result{input}"));
            return Ok(None);
        }
        finished.excerpt.lines().for_each(|line| self.cluster.say(format!("| {line}")));
        let why = headline(&finished.excerpt).map_or_else(|| finished.status.to_string(), str::to_owned);
        self.cluster.send(move |context, _| _ = context.diagnosis.borrow_mut().output.get_or_insert(finished.excerpt));
        let mut is_late = false;
        if may_be_early && recovery.is_zero() && self.can_wait().await {
            self.wait_longer(OVERTIME, Slowed::Everything).await;
            // The groups that the verifier has left behind say nothing about the service.
            let own = SortedSet::from_iter(settled.groups.iter().map(|group| group.group.clone()));
            self.read_again(settled).await;
            settled.groups.retain(|group| own.contains(&group.group));
            is_late = ask(settled).await.is_ok_and(|again| again.status.success());
        }
        let (absence, stall) = match settled.groups.iter().find(|group| !has_committed_all(group, &settled.reader)) {
            _ if is_late => (
                Absence::Late,
                format!(
                    "; it accepts the result {OVERTIME:?} later, so the output is late: raise the app's `within`, or let the verifier wait"
                ),
            ),
            Some(stalled) => (
                Absence::Stalled,
                format!("; group {} had stalled before it committed all input (`within`)", stalled.group),
            ),
            None => (Absence::Lost, String::new()),
        };
        let name = app.name.clone();
        self.cluster.send(move |context, _| {
            let diagnosis = &mut *context.diagnosis.borrow_mut();
            diagnosis.of_verifiers = Some(absence).max(diagnosis.of_verifiers);
            diagnosis.verifier.get_or_insert(name);
        });
        Ok(Some(format!("the verifier of {} rejects the result: {why}{stall}", app.name)))
    }
}

impl Context {
    /// A verifier may read topics. No fault applies to its requests, in this run or in a later trial.
    fn begin_verifying(&self, run: &mut Control<'_, '_>, is_armed: fn(&Fault) -> bool) {
        self.of_verifiers.borrow_mut().push(self.cluster.log().read(<[_]>::len)..usize::MAX);
        for index in 0..run.plan().faults.len() {
            let fault = &run.plan().faults[index];
            if matches!(fault.action, Action::Request(_)) && is_armed(fault) {
                run.heal(Some(index));
            }
        }
    }

    fn end_verifying(&self) {
        let end = self.cluster.log().read(<[_]>::len);
        self.of_verifiers.borrow_mut().last_mut().into_iter().for_each(|last| last.end = end);
    }
}

/// One JSON object per record and line.
fn write_input(
    topics: &SortedSet<String>,
    Settled { reader, given, .. }: &Settled,
    keeps_odd: bool,
) -> io::Result<NamedTempFile> {
    let text =
        |bytes: &[u8]| str::from_utf8(bytes).map_or_else(|_| json!({ "base64": STANDARD.encode(bytes) }), Value::from);
    let mut file = BufWriter::new(match Programs::current() {
        Some(programs) => tempfile::Builder::new().prefix(INPUT).rand_bytes(0).tempfile_in(&programs.temporary)?,
        None => NamedTempFile::with_suffix(".jsonl")?,
    });
    for topic in topics {
        for (partition, record) in records(reader.undecoded(topic)).filter(|(_, record)| keeps_odd || !is_odd(record)) {
            let headers = record.headers.iter().map(|header| (text(&header.key), header.value.as_deref().map(text)));
            let line = json!({
                "topic": topic,
                "partition": partition,
                "offset": record.offset,
                "timestamp": record.timestamp,
                "key": record.key.as_deref().map(text),
                "value": record.value.as_deref().map(text),
                "headers": Vec::from_iter(headers),
            });
            writeln!(file, "{line}")?;
        }
    }
    for input in given.all() {
        writeln!(file, "{}", json!({ "id": input.id, "accepted": input.is_accepted }))?;
    }
    Ok(file.into_inner()?)
}
