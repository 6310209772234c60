//! Checks the replay of a recording.

use std::thread::JoinHandle;

use tribunal_common::Obs;
use tribunal_contract::{Event, NodeId, SortedMap, Time};
use tribunal_language::Expect;
use tribunal_protocol::{Message, RequestBody, Uuid};
use tribunal_reports::{ExcuseRecord, ReportError, RunFolder, VerdictRecord};
use tribunal_server::Report;
use tribunal_world::external::{News, RecordedChecks, Serving};
use tribunal_world::run::{RunOutcome, Trial};

use super::{Origin, Transcript};
use crate::broker_reports::{Reports, tell};
use crate::scenario::LiveScenario;
use crate::verdict::Verdict;

type Concluded = Result<(Verdict, Option<VerdictRecord>), ReportError>;

/// The checks of a replay, on their own thread.
pub struct ReplayChecks {
    into: std::sync::mpsc::Sender<(RunFolder, Origin)>,
    thread: JoinHandle<Concluded>,
}

/// What the replay has shown so far.
pub(super) struct Seen {
    pub(super) checks: RecordedChecks,
    pub(super) transcript: Transcript,
    pub(super) topics: SortedMap<String, Uuid>,
    pub(super) zero: Time,
    pub(super) brokers: Vec<i32>,
}

impl ReplayChecks {
    /// Begins to check the reports of these brokers. Times count from `zero`.
    pub fn begin(reports: Reports, scenario: &LiveScenario, zero: Time, brokers: &[i32]) -> ReplayChecks {
        let ((into, wanted), brokers) = (std::sync::mpsc::channel(), brokers.to_vec());
        // A recording has only the requests of workloads, as of any other client.
        let scenario = LiveScenario { serving: Serving { probes: false, ..scenario.serving }, ..scenario.clone() };
        let thread = std::thread::spawn(move || {
            let ((early, later), checks) =
                (reports.take(), RecordedChecks::new(&scenario.plan, scenario.serving, zero));
            let mut seen =
                Seen { checks, transcript: Transcript::of(&brokers), topics: SortedMap::new(), zero, brokers };
            early.into_iter().chain(later).for_each(|report| seen.hear(report));
            seen.conclude(&scenario, wanted.recv().ok())
        });
        ReplayChecks { into, thread }
    }

    /// Judges the recording once it was replayed, and every witness is gone. What the file asks to see is left out, because a
    /// part of it is about the clients or the faults.
    ///
    /// With `into`, it also writes the folder of a run, and returns the verdict in it.
    ///
    /// # Errors
    /// If the folder cannot be written.
    pub fn conclude(self, into: Option<(&RunFolder, Origin)>) -> Concluded {
        into.into_iter().for_each(|(folder, origin)| drop(self.into.send((folder.clone(), origin))));
        drop(self.into);
        self.thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

impl Seen {
    fn hear(&mut self, report: Report) {
        let Seen { checks, transcript, topics, .. } = self;
        let node = |broker: &i32| NodeId(*broker as u32);
        if let Report::Heard { at, event, .. } = &report
            && let Event::Msg { msg: Message::Request { body: RequestBody::Produce(request), .. }, .. } = &**event
        {
            checks.produce(*at, request);
        }
        match &report {
            Report::Ended { broker, at, power_lost } => transcript.ended(*at, node(broker), *power_lost),
            Report::Named { topic, name, min_insync } => {
                transcript.min_insync.insert(*topic, *min_insync);
                topics.insert(name.to_string(), *topic);
            }
            Report::Heard { broker, at, event, caller } => transcript.heard((*at, node(broker)), event, caller, topics),
            Report::Struck { at, strike } => transcript.strike(*at, (**strike).clone(), topics),
            Report::Sent { broker, messages } => {
                for sent in messages {
                    transcript.sent(node(broker), sent, topics, |at, reader, committed, polled| {
                        checks.polled(at, reader, committed, polled)
                    });
                }
            }
            Report::Started { .. } | Report::Observed { .. } | Report::Acknowledged(_) => {}
        }
        tell(report, |broker, news| {
            if let News::Observed(obs) = &news {
                transcript.observe(node(&broker), obs);
                if let Obs::TopicRemoved { topic, .. } = obs {
                    topics.retain(|_, id| id != topic);
                }
            }
            checks.hear(transcript.now(), node(&broker), news);
        });
        transcript.clients.newcomers().for_each(|(client, name)| checks.name(client, name));
    }

    fn conclude(mut self, scenario: &LiveScenario, into: Option<(RunFolder, Origin)>) -> Concluded {
        let (truth, judged) = (self.checks.truth(), scenario.serving.is_checked);
        let of_history = if judged { self.transcript.validate(truth.names(), Some(truth)) } else { Default::default() };
        self.checks.describe_history(self.transcript.clients(), of_history.excused);
        let (found, seen_at) = self.checks.finish(of_history.violations);
        let notes = Vec::from_iter(ExcuseRecord::line(&self.checks.excused()));
        let violations = match &into {
            Some((folder, _)) => self.write_observations(folder, &found, &seen_at)?,
            None => found.iter().map(|one| tribunal_world::tell(one, self.checks.truth().names(), self.zero)).collect(),
        };
        let limit = (!judged).then(|| "the recording has only a part of what happened in the cluster".to_owned());
        let run = RunOutcome::of(&scenario.plan, Trial { violations, limit, notes, ..Trial::default() }, &[]);
        let verdict = Verdict { judged, unjudged: scenario.unchecked(), ..Verdict::of(&run, &Expect::default(), true) };
        Ok((verdict, into.map(|(folder, origin)| self.write(&scenario.plan, &run, origin, &folder)).transpose()?))
    }
}
