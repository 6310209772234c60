//! The entries of one broker's process: its start, its events, its end.

use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};

use bytes::{BufMut, BytesMut};
use tribunal_contract::{Caller, Event, Time};
use tribunal_core::{BrokerConfig, BrokerInput};
use tribunal_protocol::Message;

use super::fields::Field;
use super::file::Writer;
use super::outputs::Place;
use super::parts::Share;
use super::{Answers, Moment, Recording, Storage, config, hash, kind};
use crate::faults::Strike;
use crate::witness::Report;

/// Records the process of one broker.
#[derive(Debug)]
pub(crate) struct Recorder {
    recording: Arc<Recording>,
    /// `None` once the part of this process is dropped.
    writer: Option<Writer>,
    share: Arc<Share>,
    last: Moment,
    /// The event that is being handled, with the broker's own clock.
    present: Option<(Moment, Time)>,
    head: BytesMut,
    event: BytesMut,
    outputs: BytesMut,
    pub(crate) power_lost: bool,
}

impl Recorder {
    /// Notes the start of a process. `is_new` says that its disk has no metadata.
    pub(super) fn new(
        recording: Arc<Recording>,
        (writer, share): (Writer, Arc<Share>),
        start: Moment,
        cfg: &BrokerConfig,
        is_new: bool,
    ) -> Recorder {
        let (mut head, event) = (BytesMut::new(), BytesMut::new());
        head.put_u8(kind::START);
        start.put(Moment::default(), &mut head);
        (share.part, is_new).put(&mut head);
        config::put(cfg, &mut head);
        let mut recorder = Recorder {
            recording,
            writer: Some(writer),
            share,
            last: start,
            present: None,
            head,
            event,
            outputs: BytesMut::new(),
            power_lost: false,
        };
        recorder.write([&[]; 3]);
        recorder
    }

    /// Notes an event before it is handled. Returns false if the recording has ended.
    pub(crate) fn begin(
        &mut self,
        (at, clock): (Time, Time),
        event: &Event<Message, BrokerInput>,
        caller: Caller<'_>,
    ) -> bool {
        let Some(moment) = self.next(at) else { return self.writer.is_none() };
        self.present = Some((moment, clock));
        self.event.clear();
        match self.recording.sent.lock().unwrap_or_else(PoisonError::into_inner).strip(event, self.share.part) {
            // An answer of a later event has only the same bytes.
            Some((source, stripped)) if source < moment.event => {
                (moment.event - source).put(&mut self.event);
                stripped.put(&mut self.event);
                return true;
            }
            _ => 0_u64.put(&mut self.event),
        }
        event.put(&mut self.event);
        if let Event::Msg { msg, .. } = event {
            self.recording.outputs.note(msg, Place { event: moment.event, part: self.share.part });
        }
        if let Event::Up { .. } = event {
            (caller.name.to_owned(), caller.host.to_owned()).put(&mut self.event);
        }
        true
    }

    /// Notes a report of the event that is being handled. It takes the messages out of the report.
    pub(crate) fn report(&mut self, report: &mut Report) {
        if let Some((moment, _)) = self.present {
            self.recording.outputs.put(report, Place { event: moment.event, part: self.share.part }, &mut self.outputs);
        }
    }

    /// The next event, unless the part is dropped, or the event is beyond the limit, which is then noted.
    fn next(&mut self, at: Time) -> Option<Moment> {
        let Some(event) = self.share.number(&self.recording.next) else {
            self.writer = None;
            // An entry may have been under way when the file was removed.
            self.recording.written.fetch_sub(self.share.take_bytes(), Ordering::Relaxed);
            return None;
        };
        let moment = Moment { event, at };
        if event < self.recording.end.load(Ordering::Relaxed) {
            return Some(moment);
        }
        self.begin_entry(kind::LIMIT, moment);
        self.write([&[]; 3]);
        None
    }

    fn begin_entry(&mut self, kind: u8, moment: Moment) {
        self.head.clear();
        self.head.put_u8(kind);
        moment.put(self.last, &mut self.head);
        self.last = moment;
    }

    /// Notes what the machine was told while it handled the event, and a hash of what it did. Returns false if the
    /// recording has ended.
    pub(crate) fn finish(&mut self, disk: &mut Storage, answers: &mut Answers, panicked: bool) -> bool {
        let Some(tape) = &mut disk.tape else { return true };
        let Some((moment, clock)) = self.present.take() else {
            // Of a process whose part is dropped, nothing is kept.
            answers.relayed.clear();
            answers.kept().clear();
            tape.answers.kept().clear();
            return true;
        };
        for answer in answers.relayed.drain(..) {
            let mut sent = self.recording.sent.lock().unwrap_or_else(PoisonError::into_inner);
            sent.add(moment.event, self.share.part, answer);
        }
        let hash = hash(&tape.answers, answers);
        let (read, told) = (tape.answers.kept(), answers.kept());
        self.begin_entry(if panicked { kind::PANIC } else { kind::EVENT }, moment);
        (clock.0.wrapping_sub(moment.at.0) as i64).put(&mut self.head);
        self.head.put_u64_le(hash);
        (self.outputs.len() as u64).put(&mut self.head);
        self.head.put_slice(&self.outputs);
        self.outputs.clear();
        (self.event.len() as u64, read.len() as u64).put(&mut self.head);
        let event = std::mem::take(&mut self.event);
        let written = self.write([&event, read, told]);
        self.event = event;
        read.clear();
        told.clear();
        written
    }

    /// Writes the head and what follows it. Returns false if the file cannot be written. The others then end with this
    /// one.
    fn write(&mut self, [event, read, told]: [&[u8]; 3]) -> bool {
        let Some(bytes) = self.writer.as_mut().and_then(|writer| writer.write(&[&self.head, event, read, told])) else {
            self.recording.finish();
            return false;
        };
        self.recording.grow(&self.share, bytes);
        true
    }

    /// Notes what a fault does to a request. Returns false if the recording has ended.
    pub(crate) fn strike(&mut self, at: Time, strike: &Strike) -> bool {
        let Some(moment) = self.next(at) else { return self.writer.is_none() };
        self.begin_entry(kind::STRIKE, moment);
        strike.put(&mut self.head);
        self.write([&[]; 3])
    }

    /// Notes the end of the process.
    pub(crate) fn end(&mut self, at: Time) {
        if let Some(moment) = self.next(at) {
            self.begin_entry(kind::END, moment);
            self.power_lost.put(&mut self.head);
            self.write([&[]; 3]);
        }
    }
}
