//! Runs the machines of a recording again.

mod stored;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use bytes::{Buf, Bytes};
use tribunal_contract::{Event, Time};
use tribunal_core::{BrokerConfig, BrokerInput};
use tribunal_protocol::{Message, Str};

use super::answers::Answers;
use super::disk::{Storage, Tape};
use super::fields::Field;
use super::file::Entries;
use super::originals::Originals;
use super::outputs::Decoder;
use super::parts::Beginning;
use super::relay::UnderWay;
use super::{Damage, Difference, Moment, RecordingError, config, files_of, hash, kind};
use crate::core::Process;
use crate::faults::Strike;
use crate::link::Link;
use crate::witness::{Report, Witness};

/// The machines of a recording. They take their events in the order in which they were recorded.
pub struct Replay {
    players: Vec<Player>,
    /// The file of a process that was killed before its start was recorded, if there is one.
    empty: Option<PathBuf>,
    /// The number of the next event.
    next: u64,
    beginning: Beginning,
    under_way: UnderWay,
    /// The time of the first start.
    began: Time,
    witness: Option<Witness>,
    /// The brokers whose effects are told.
    told: Vec<i32>,
    ending: Option<Ending>,
    /// Reads the stored outputs. `None` if the machines run.
    decoder: Option<Decoder>,
}

/// An event that a machine has handled again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The broker's id.
    pub broker: i32,
    /// The number of the event.
    pub event: u64,
    /// The time, by the clock of the machine that the brokers ran on.
    pub at: Time,
    /// The event and what the broker did, if the broker is one of those to be told about.
    pub told: Vec<String>,
}

/// The reason that a replay is over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ending {
    /// Every process has ended.
    Whole,
    /// This file has no end: the process was killed, or the file was cut off. Later events of the others do not count.
    Cut(PathBuf),
    /// The recording has reached its limit.
    Limit,
}

/// The process of one broker.
struct Player {
    path: PathBuf,
    entries: Entries,
    originals: Originals,
    cfg: BrokerConfig,
    part: u32,
    /// Whether its disk had no metadata.
    is_new: bool,
    /// The machine, from its start to its end.
    process: Option<Process>,
    /// The hash of what the machine has done so far.
    hash: u64,
    last: Moment,
    next: Next,
}

enum Next {
    /// Not read yet.
    Unknown,
    Start(Moment),
    Event(Recorded),
    Strike(Moment, Box<Strike>),
    End {
        moment: Moment,
        power_lost: bool,
    },
    Limit(Moment),
    Cut,
    Over,
}

struct Recorded {
    moment: Moment,
    clock: Time,
    panicked: bool,
    /// Format 5 has only the lower half.
    hash: u64,
    /// Empty in format 5.
    outputs: Bytes,
    event: Bytes,
    read: Bytes,
    told: Bytes,
}

impl Replay {
    /// Whether a folder has a recording.
    pub fn is_in(folder: &Path) -> bool {
        files_of(folder).is_ok_and(|files| !files.is_empty())
    }

    /// Opens the recording in a folder. The machines report to the witness as they did when they were served. What the
    /// brokers in `told` do is told with each step.
    ///
    /// # Errors
    /// If the folder has no recording in a known format, or a file of it cannot be read.
    pub fn open(folder: &Path, witness: Option<Witness>, told: &[i32]) -> Result<Replay, RecordingError> {
        let files = files_of(folder).map_err(|error| RecordingError::Unreadable { path: folder.to_owned(), error })?;
        if files.is_empty() {
            return Err(RecordingError::Missing { folder: folder.to_owned() });
        }
        let beginning = Beginning::read(folder)?;
        let (mut players, mut empty, originals) = (Vec::new(), None, Originals::default());
        for path in files {
            match Player::open(&path, originals.clone())? {
                Some(player) if player.part < beginning.part => {}
                Some(player) => players.push(player),
                None => empty = Some(path),
            }
        }
        let began = players.iter().map(|player: &Player| player.last).min_by_key(|start| start.event);
        let began = began.unwrap_or_default().at;
        let under_way = UnderWay::between(players.iter().map(|player| player.cfg.node_id).collect());
        Ok(Replay {
            players,
            empty,
            next: 0,
            beginning,
            under_way,
            began,
            witness,
            told: told.to_vec(),
            ending: None,
            decoder: None,
        })
    }

    /// The brokers, ascending.
    pub fn brokers(&self) -> Vec<i32> {
        let mut ids: Vec<i32> = self.players.iter().map(|player| player.cfg.node_id).collect();
        ids.sort_unstable();
        ids.dedup();
        ids
    }

    /// The number of brokers that vote in the controller quorum.
    pub fn voters(&self) -> usize {
        self.players.first().map_or(0, |player| player.cfg.voters.len())
    }

    /// Whether the recording has everything that has ever happened in the cluster: it began empty, with all brokers.
    pub fn is_of_new_cluster(&self) -> bool {
        let brokers = self.brokers();
        let first = |id: &i32| self.players.iter().find(|player| player.cfg.node_id == *id);
        let is_new = |player: &Player| player.is_new && !player.cfg.may_have_lost_disk;
        !self.is_rotated() && brokers.iter().filter_map(first).all(is_new)
    }

    /// Whether the recording has dropped its beginning. Its brokers then begin one after another, each with a restart.
    pub fn is_rotated(&self) -> bool {
        self.beginning.part > 0
    }

    /// The bugs that were planted in the brokers.
    pub fn bugs(&self) -> tribunal_common::Bugs {
        self.players.first().map(|player| player.cfg.bugs).unwrap_or_default()
    }

    /// The time of the first start.
    pub fn began(&self) -> Time {
        self.began
    }

    /// The settings of the first broker.
    pub fn settings(&self) -> Option<&BrokerConfig> {
        self.players.first().map(|player| &player.cfg)
    }

    /// The hash of everything that the machines have done so far.
    pub fn hash(&self) -> u64 {
        self.players.iter().fold(0, |all, player| all.rotate_left(1) ^ player.hash)
    }

    /// The reason that there are no further steps. `None` while there may be some.
    pub fn ending(&self) -> Option<&Ending> {
        self.ending.as_ref()
    }

    /// Lets the next event happen. `None` at the end.
    ///
    /// # Errors
    /// If the recording is damaged, or a machine does something else than when it was recorded.
    pub fn step(&mut self) -> Result<Option<Step>, RecordingError> {
        while self.ending.is_none() {
            for player in &mut self.players {
                player.look_ahead()?;
            }
            let first = self.players.iter_mut().filter_map(|player| Some((player.next.moment()?, player)));
            let Some((moment, player)) = first.min_by_key(|(moment, _)| moment.event) else {
                self.ending = Some(Ending::Whole);
                break;
            };
            if let Next::Cut = player.next {
                self.ending = Some(Ending::Cut(player.path.clone()));
                break;
            }
            if let Next::Limit(_) = player.next {
                self.ending = Some(Ending::Limit);
                break;
            }
            if !(self.next..=self.next.max(self.beginning.whole_from)).contains(&moment.event) {
                let empty =
                    self.empty.take().ok_or(RecordingError::Gap { event: self.next.max(self.beginning.whole_from) })?;
                self.ending = Some(Ending::Cut(empty));
                break;
            }
            self.next = moment.event + 1;
            let broker = player.cfg.node_id;
            match std::mem::replace(&mut player.next, Next::Unknown) {
                Next::Event(recorded) => {
                    let event = moment.event;
                    if let Some(decoder) = &mut self.decoder {
                        let (witness, tell) = (self.witness.as_ref(), self.told.contains(&broker));
                        let told = player.read_outputs(recorded, decoder, &mut self.under_way, witness, tell);
                        let told = told.ok_or_else(|| player.entries.damaged())?;
                        return Ok(Some(Step { broker, event, at: moment.at, told }));
                    }
                    return match player.play(recorded, &mut self.under_way, self.witness.as_ref()) {
                        (true, told) => Ok(Some(Step { broker, event, at: moment.at, told })),
                        (false, told) => {
                            let after = moment.at.since(self.began);
                            Err(RecordingError::Different(Difference { broker, event, after, told }))
                        }
                    };
                }
                Next::Strike(_, strike) => {
                    player.last = moment;
                    player.process.iter_mut().for_each(|process| process.struck(&strike));
                    if let Some(witness) = &self.witness {
                        // Without a judge nobody needs the reports.
                        let _ = witness.send(Report::Struck { at: moment.at, strike });
                    }
                }
                Next::Start(_) => {
                    if let Some(witness) = &self.witness {
                        // Without a judge nobody needs the reports.
                        let _ = witness.send(Report::Started { broker, is_new: player.is_new });
                    }
                    if self.decoder.is_none() {
                        player.start(self.witness.as_ref(), self.told.contains(&broker));
                    }
                }
                Next::End { power_lost, .. } => {
                    player.next = Next::Over;
                    player.process = None;
                    if let Some(witness) = &self.witness {
                        // Without a judge nobody needs the reports.
                        let _ = witness.send(Report::Ended { broker, at: moment.at, power_lost });
                    }
                }
                Next::Unknown | Next::Limit(_) | Next::Cut | Next::Over => {}
            }
        }
        Ok(None)
    }
}

impl Recorded {
    /// The event, with the records that another broker has sent. `None` if it is none, or that broker has sent no records.
    fn take_event(&mut self, under_way: &mut UnderWay) -> Option<Event<Message, BrokerInput>> {
        let (since_source, mut event) = <(u64, _)>::take(&mut self.event)?;
        if since_source > 0 {
            under_way.restore(self.moment.event.checked_sub(since_source)?, &mut event)?;
        }
        Some(event)
    }
}

impl Next {
    /// The place of what comes next. The end of a file that was cut off comes before everything else, because what the
    /// broker did then is unknown.
    fn moment(&self) -> Option<Moment> {
        match self {
            Next::Event(recorded) => Some(recorded.moment),
            Next::Start(moment) | Next::Strike(moment, _) | Next::End { moment, .. } | Next::Limit(moment) => {
                Some(*moment)
            }
            Next::Cut => Some(Moment::default()),
            Next::Unknown | Next::Over => None,
        }
    }
}

impl Player {
    /// Opens a file. `None` if it ends before its broker has started.
    fn open(path: &Path, originals: Originals) -> Result<Option<Player>, RecordingError> {
        let mut entries = Entries::open(path)?;
        let Some(mut start) = entries.next()? else { return Ok(None) };
        let read = (|| {
            let is_start = start.try_get_u8() == Ok(kind::START);
            let last = Moment::take(Moment::default(), &mut start)?;
            is_start.then_some((last, Field::take(&mut start)?, config::take(entries.format, &mut start)?))
        })();
        let (last, (part, is_new), cfg) = read.ok_or_else(|| entries.damaged())?;
        let (path, next) = (path.to_owned(), Next::Start(last));
        Ok(Some(Player { path, entries, originals, cfg, part, is_new, process: None, hash: 0, last, next }))
    }

    /// Reads the next entry, if that has not been done.
    fn look_ahead(&mut self) -> Result<(), RecordingError> {
        if !matches!(self.next, Next::Unknown) {
            return Ok(());
        }
        // A machine that has handled nothing has no hash.
        let after = (self.hash != 0).then_some(self.last.event);
        let found = self.entries.next().and_then(|entry| match entry {
            None => Ok(Next::Cut),
            Some(entry) => self.read(entry).ok_or_else(|| self.entries.damaged()),
        });
        self.next = found.map_err(|error| match error {
            RecordingError::Damaged(damage) => RecordingError::Damaged(Damage { after, ..damage }),
            other => other,
        })?;
        Ok(())
    }

    fn read(&self, mut entry: Bytes) -> Option<Next> {
        let kind = entry.try_get_u8().ok()?;
        let moment = Moment::take(self.last, &mut entry)?;
        Some(match kind {
            kind::EVENT | kind::PANIC => {
                let clock = Time(moment.at.0.wrapping_add(i64::take(&mut entry)? as u64));
                let (hash, outputs) = match self.entries.format {
                    5 => (entry.try_get_u32_le().ok()?.into(), Bytes::new()),
                    _ => (entry.try_get_u64_le().ok()?, Field::take(&mut entry)?),
                };
                let (event, read) = <(u64, u64)>::take(&mut entry)?;
                let mut cut = |len: u64| Some(entry.split_to(usize::try_from(len).ok().filter(|n| *n <= entry.len())?));
                let (event, read) = (cut(event)?, cut(read)?);
                Next::Event(Recorded {
                    moment,
                    clock,
                    panicked: kind == kind::PANIC,
                    hash,
                    outputs,
                    event,
                    read,
                    told: entry,
                })
            }
            kind::END => Next::End { moment, power_lost: bool::take(&mut entry)? },
            kind::STRIKE => Next::Strike(moment, Box::new(Field::take(&mut entry)?)),
            kind::LIMIT => Next::Limit(moment),
            _ => return None,
        })
    }

    /// Starts the process.
    fn start(&mut self, witness: Option<&Witness>, tell: bool) {
        let storage = Storage::replayed(Tape::new(Answers::replayed(tell), Some(self.originals.clone())));
        self.process = Some(Process::replayed(self.cfg.clone(), storage, Answers::replayed(tell), witness.cloned()));
    }

    /// Lets the machine handle an event again. Returns whether it did the same as before, and what it did if that is to
    /// be told.
    fn play(
        &mut self,
        mut recorded: Recorded,
        under_way: &mut UnderWay,
        witness: Option<&Witness>,
    ) -> (bool, Vec<String>) {
        self.last = recorded.moment;
        let (Some(process), Some(event)) = (&mut self.process, recorded.take_event(under_way)) else {
            return (false, Vec::new());
        };
        let mut caller = Str::default();
        match &event {
            Event::Up { conn, inbound: true, .. } => {
                let (name, host) = <(Str, String)>::take(&mut recorded.event).unwrap_or_default();
                let link = Link::new(Str::default());
                link.introduce(Some(&name), host);
                process.connected(*conn, Rc::new(link));
                caller = name;
            }
            Event::Msg { msg, .. } => self.originals.note(msg),
            Event::Down { conn, .. } => {
                process.disconnected(*conn);
            }
            _ => {}
        }
        if let Some(witness) = witness {
            let (broker, at) = (self.cfg.node_id, recorded.moment.at);
            // Without a judge nobody needs the reports.
            let _ = witness.send(Report::Heard { broker, at, event: Box::new(event.clone()), caller });
        }
        let Some((disk, world)) = process.answers() else { return (false, Vec::new()) };
        disk.feed(recorded.read);
        world.feed(recorded.told);
        let mut told: Vec<String> = disk.tells().then(|| format!("{event:?}")).into_iter().collect();
        let clocks = (recorded.moment.at, recorded.clock);
        let panicked = catch_unwind(AssertUnwindSafe(|| process.step(clocks, event))).is_err();
        let Some((disk, world)) = process.answers() else { return (false, told) };
        world.relayed.drain(..).for_each(|answer| under_way.add(recorded.moment.event, answer));
        told.extend(disk.take_told());
        told.extend(world.take_told());
        self.hash = hash(disk, world);
        let is_same = disk.is_used_up() && world.is_used_up() && panicked == recorded.panicked;
        (is_same && self.hash as u32 == recorded.hash as u32, told)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use bytes::{BufMut, BytesMut};
    use tribunal_contract::Span;

    use super::*;
    use crate::recording::Recording;
    use crate::recording::file::Writer;
    use crate::{Cluster, ClusterConfig};

    /// Copies a file of a recording with another configuration of its broker.
    fn copy(from: &Path, to: &Path, change: impl Fn(&mut BrokerConfig)) {
        let mut entries = Entries::open(from).unwrap();
        let mut writer = Writer::create(to.to_owned()).unwrap();
        let mut start = entries.next().unwrap().unwrap();
        let _ = start.get_u8();
        let moment = Moment::take(Moment::default(), &mut start).unwrap();
        let (place, mut cfg) =
            (<(u32, bool)>::take(&mut start).unwrap(), config::take(entries.format, &mut start).unwrap());
        change(&mut cfg);
        let mut out = BytesMut::new();
        out.put_u8(kind::START);
        moment.put(Moment::default(), &mut out);
        place.put(&mut out);
        config::put(&cfg, &mut out);
        writer.write(&[&out]).unwrap();
        while let Some(entry) = entries.next().unwrap() {
            writer.write(&[&entry]).unwrap();
        }
    }

    #[test]
    fn a_machine_that_does_something_else_is_noticed() {
        let folder = tempfile::tempdir().unwrap();
        let to = folder.path().join("recording");
        let mut config = ClusterConfig::local(1, "127.0.0.1:0".parse().unwrap(), &folder.path().join("data")).unwrap();
        config.recording = Some(Recording::create(&to, u64::MAX, Default::default(), Default::default()).unwrap());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let cluster = Cluster::start(config).unwrap();
        runtime.block_on(cluster.ready(Duration::from_secs(30))).unwrap();
        cluster.drop_all();
        let recorded = &files_of(&to).unwrap()[0];
        let play = |name: &str, change: &dyn Fn(&mut BrokerConfig)| {
            let folder = folder.path().join(name);
            std::fs::create_dir(&folder).unwrap();
            copy(recorded, &folder.join("broker.events"), change);
            let mut replay = Replay::open(&folder, None, &[1])?;
            while replay.step()?.is_some() {}
            Ok(replay.ending().cloned())
        };
        assert_eq!(play("same", &|_| ()).unwrap(), Some(Ending::Whole));
        // Another timer is an effect like any other.
        let other = play("other", &|cfg| cfg.checkpoint_interval = Span::from_secs(77));
        let Err(RecordingError::Different(difference)) = other else { panic!("{other:?}") };
        assert_eq!((difference.broker, difference.event), (1, 1));
        assert!(difference.told.iter().any(|line| line.contains("77s")), "{:?}", difference.told);
        let mut stored = Replay::open(&folder.path().join("other"), None, &[]).unwrap();
        assert!(stored.use_stored_outputs());
        while stored.step().unwrap().is_some() {}
        assert_eq!(stored.ending(), Some(&Ending::Whole));
    }
}
