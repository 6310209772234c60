//! Counts the places of the apps, and performs the `place` faults there.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};
use tribunal_contract::{SortedMap, Span};
use tribunal_hosts::clock::duration;
use tribunal_hosts::{Hosts, Mark, Place, Programs, Role, SimulatedProcess, Visit, clock};
use tribunal_language::{PlaceEvent, PlaceFault};
use tribunal_process::{PauseAt, Resumable, Socket};
use tribunal_world::external::Signal;

use super::handle::Handle;
use crate::app_faults::means;

/// The time in which the rest of a request is sent and served, while its reply is held back.
const TAKES_EFFECT: Span = Span::from_millis(100);
/// The most places of one app. More would come from names that contain data.
const MOST_PLACES: usize = 48;
/// A longer timeout stands for none.
const LONGEST_TIMEOUT_MS: u64 = 120_000;
/// The number of places before a fault, and after it, that explain a finding.
const STEPS: (usize, usize) = (2, 4);

/// What the apps have done since the input began.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Survey {
    /// For each app, in order of first appearance.
    pub places: BTreeMap<String, Vec<SeenPlace>>,
    /// The apps that have sent to a broker.
    pub clients: BTreeSet<String>,
    /// The places around the last fault at one, each in a line.
    pub steps: Vec<String>,
    /// For each app, the milliseconds of the timeouts and sleeps that its threads have waited with, each with its count.
    pub timeouts: BTreeMap<String, BTreeMap<u64, u32>>,
    /// The time and the app of each process that has ended. Times are seconds since the run's zero.
    pub exits: Vec<(f64, String)>,
}

/// A place that a program has reached in a run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SeenPlace {
    /// The request or file change.
    pub place: Place,
    /// The number of times that it was reached.
    pub count: u32,
    /// When it was first reached, in seconds since the run's zero.
    pub first_at: f64,
    /// The longest timeout with which a thread has waited right after this send.
    pub timeout_ms: Option<u64>,
}

#[derive(Default)]
pub(crate) struct Places {
    pub(crate) survey: Survey,
    /// When the input has begun, on the clock and since the run's zero.
    pub(crate) input_began: Option<(Instant, Span)>,
    /// When the command has started, which is the run's zero.
    pub(crate) command_began: Option<Instant>,
    /// The last send on each socket, by its index among the places of its app.
    sent: SortedMap<Socket, usize>,
    /// The calls that a `hold` keeps waiting, each with the sender that ends it.
    held: Vec<(Place, Option<Socket>, oneshot::Sender<()>)>,
    /// By the index of the fault.
    armed: SortedMap<usize, Armed>,
    /// The last places of each instance.
    recent: SortedMap<String, VecDeque<(Instant, Place)>>,
    /// The app and the time of the last fault, and the number of further steps to note.
    followed: Option<(String, Instant, usize)>,
}

struct Armed {
    fault: PlaceFault,
    matched: u32,
    /// Whether it also affects the calls after its `nth`.
    repeats: bool,
    hits: mpsc::UnboundedSender<Hit>,
}

/// An instance that is paused at a place.
pub(crate) struct Hit {
    instance: String,
    socket: Option<Socket>,
    /// Completes when another connection has changed what a held call is about.
    overtaken: oneshot::Receiver<()>,
}

impl Places {
    /// Counts the places of a process from now on. Of a command only the sends to other hosts are places, because only those
    /// can have a fault.
    pub(crate) fn watch(places: &Rc<RefCell<Places>>, process: &SimulatedProcess, instance: &str) {
        let (of_visits, of_waits, instance) = (places.clone(), places.clone(), instance.to_owned());
        let app = instance.split('/').next().unwrap_or_default().to_owned();
        process.watch_places(
            move |visit| {
                let is_place = instance != PlaceFault::COMMAND || matches!(visit, Visit::At(_, Some(_)));
                is_place.then(|| of_visits.borrow_mut().see(&instance, visit))?
            },
            move |timeout, socket| of_waits.borrow_mut().see_wait(&app, timeout, socket),
        );
    }

    fn see(&mut self, instance: &str, visit: Visit) -> Option<PauseAt> {
        let app = instance.split('/').next().unwrap_or_default();
        let Visit::At(place, socket) = visit else {
            self.survey.clients.insert(app.to_owned());
            return None;
        };
        let index = self.count(app, &place);
        self.sent.extend(socket.zip(index));
        let hit = self.armed.values_mut().filter(|armed| armed.matches(instance, &place, socket)).find_map(|armed| {
            armed.matched += 1;
            let is_first = armed.matched == armed.fault.nth;
            (is_first || armed.repeats && armed.matched > armed.fault.nth).then_some(())?;
            let (overtake, overtaken) = oneshot::channel();
            armed.hits.send(Hit { instance: instance.to_owned(), socket, overtaken }).ok()?;
            self.held.extend((armed.fault.event == PlaceEvent::Hold).then(|| (place.clone(), socket, overtake)));
            Some((is_first, if armed.fault.applied && socket.is_none() { PauseAt::After } else { PauseAt::Before }))
        });
        if hit.is_none() && place.is_lasting {
            let passed =
                self.held.extract_if(.., |(held, own, _)| *own != socket && resource(held) == resource(&place));
            passed.for_each(|(.., overtake)| _ = overtake.send(()));
        }
        self.note_step((app, instance), place, hit.is_some_and(|(is_first, _)| is_first));
        hit.map(|(_, pause)| pause)
    }

    /// The seconds since the run's zero. `None` before the input begins.
    fn now(&self) -> Option<f64> {
        self.input_began.map(|(at, elapsed)| elapsed.as_secs_f64() + clock::since(at).as_secs_f64())
    }

    pub(crate) fn see_exit(&mut self, app: &str) {
        self.survey.exits.extend(self.now().map(|now| (now, app.to_owned())));
    }

    fn see_wait(&mut self, app: &str, timeout: Span, sent: Option<Socket>) {
        let Some(ms) = round_ms(timeout) else { return };
        *self.survey.timeouts.entry(app.to_owned()).or_default().entry(ms).or_default() += 1;
        let index = sent.and_then(|socket| self.sent.remove(&socket));
        if let Some(seen) = index.and_then(|index| self.survey.places.get_mut(app)?.get_mut(index)) {
            seen.timeout_ms = seen.timeout_ms.max(Some(ms));
        }
    }

    /// Returns its index among the places of its app.
    fn count(&mut self, app: &str, place: &Place) -> Option<usize> {
        let first_at = self
            .now()
            .or_else(|| (app == PlaceFault::COMMAND).then_some(clock::since(self.command_began?).as_secs_f64()))?;
        let known = self.survey.places.entry(app.to_owned()).or_default();
        let is_same =
            |one: &SeenPlace| (one.place.call, &one.place.to, &one.place.text) == (place.call, &place.to, &place.text);
        let index = known.iter().position(is_same).unwrap_or(known.len());
        if index == known.len() && index < MOST_PLACES {
            known.push(SeenPlace { place: place.clone(), count: 0, first_at, timeout_ms: None });
        }
        known.get_mut(index)?.count += 1;
        Some(index)
    }

    fn note_step(&mut self, (app, instance): (&str, &str), place: Place, is_hit: bool) {
        let (recent, steps) = (self.recent.entry(instance.to_owned()).or_default(), &mut self.survey.steps);
        let line = |sign: char, at: Instant, place: &Place| {
            format!("{sign}{:.4} s {instance}: {place}", clock::since(at).as_secs_f64())
        };
        if is_hit {
            *steps = recent.iter().map(|(at, place)| line('-', *at, place)).collect();
            steps.push(line('+', clock::now(), &place) + ", with the fault");
            self.followed = Some((app.to_owned(), clock::now(), STEPS.1));
        } else if let Some((_, at, left @ 1..)) = self.followed.as_mut().filter(|(followed, ..)| followed == app) {
            steps.push(line('+', *at, &place));
            *left -= 1;
        }
        recent.push_back((clock::now(), place));
        recent.drain(..recent.len().saturating_sub(STEPS.0));
    }

    pub(crate) fn arm(&mut self, index: usize, fault: PlaceFault, lasts: Span) -> mpsc::UnboundedReceiver<Hit> {
        let ((hits, receiver), repeats) =
            (mpsc::unbounded_channel(), fault.event == PlaceEvent::Reset && lasts > Span::ZERO);
        self.armed.insert(index, Armed { fault, matched: 0, repeats, hits });
        receiver
    }

    pub(crate) fn disarm(&mut self, index: usize) {
        self.armed.remove(&index);
    }
}

/// The peer of a send, with the table, key prefix or path that ends its name.
fn resource(place: &Place) -> (&str, Option<&str>) {
    (&place.to, place.text.rsplit_once(' ').map(|(_, last)| last))
}

/// The milliseconds of a timeout that somebody has written, such as 2,500. What is left of an earlier one is rarely so round.
fn round_ms(timeout: Span) -> Option<u64> {
    let ms = timeout.as_millis();
    let unit = match ms {
        ..1_000 => 100,
        1_000..10_000 => 500,
        _ => 1_000,
    };
    let round = (ms + unit / 2) / unit * unit;
    (round.abs_diff(ms) <= 2 && round <= LONGEST_TIMEOUT_MS).then_some(round)
}

impl Armed {
    fn matches(&self, instance: &str, place: &Place, socket: Option<Socket>) -> bool {
        let PlaceFault { call, to, text, event, .. } = &self.fault;
        means(self.fault.caller(), instance)
            && *call == place.call
            && to.as_ref().is_none_or(|to| *to == place.to)
            && text.as_ref().is_none_or(|text| *text == place.text)
            && (socket.is_some()
                || !matches!(event, PlaceEvent::Delay | PlaceEvent::Hold | PlaceEvent::NoReply | PlaceEvent::Reset))
    }
}

/// Waits for the calls that the fault with this index affects.
pub(crate) async fn perform(
    run: Handle,
    index: usize,
    fault: PlaceFault,
    lasts: Span,
    mut hits: mpsc::UnboundedReceiver<Hit>,
) {
    let Some(first) = hits.recv().await else { return };
    let caller = if first.instance == PlaceFault::COMMAND { Role::Command } else { Role::App(first.instance.clone()) };
    let names = caller.to_string();
    Programs::mark(Mark::Fault, &|role| *role == caller);
    run.with(move |_, run| run.note_effect(index, names, lasts + TAKES_EFFECT)).await;
    let (own, lasts) = (run.clone(), duration(lasts));
    clock::spawn(async move {
        clock::sleep(lasts).await;
        own.send(move |context, _| context.apps.borrow().places.borrow_mut().disarm(index));
    });
    let mut next = Some(first);
    while let Some(hit) = next {
        clock::spawn(hit.suffer(run.clone(), fault.event, fault.applied, lasts));
        next = hits.recv().await;
    }
}

impl Hit {
    async fn suffer(self, run: Handle, event: PlaceEvent, applied: bool, lasts: Duration) {
        let (Hit { instance, socket, overtaken }, applied) = (self, applied || event == PlaceEvent::NoReply);
        let resume = || {
            let instance = instance.clone();
            run.with(move |context, _| match Programs::current().filter(|_| instance == PlaceFault::COMMAND) {
                Some(programs) => programs.resume_command(),
                None => context.apps.borrow_mut().resume(&instance),
            })
        };
        let held = socket
            .filter(|_| applied || matches!(event, PlaceEvent::Delay | PlaceEvent::Hold))
            .and_then(|socket| change(|hosts, _| hosts.hold(socket, applied))?);
        if held.is_some() {
            resume().await;
            if event == PlaceEvent::Hold {
                clock::timeout(lasts, overtaken).await;
            }
            clock::sleep(if event == PlaceEvent::Delay { lasts } else { duration(TAKES_EFFECT) }).await;
        }
        let signal = match event {
            PlaceEvent::Kill | PlaceEvent::PowerLoss => Some(Signal::Kill),
            PlaceEvent::Pause => Some(Signal::Pause),
            PlaceEvent::Restart => Some(Signal::Terminate),
            PlaceEvent::Delay | PlaceEvent::Hold | PlaceEvent::NoReply | PlaceEvent::Reset => None,
        };
        if let Some(signal) = signal {
            let instance = instance.clone();
            let stop = run.with(move |context, run| {
                let apps = &mut *context.apps.borrow_mut();
                apps.signal(&apps.meant(&instance), signal, Some(lasts));
                if event == PlaceEvent::PowerLoss {
                    run.cut_power(&instance);
                }
            });
            stop.await;
        }
        if let Some(socket) = socket.filter(|_| event == PlaceEvent::Reset) {
            change(|hosts, processes| hosts.abort(socket, processes));
        }
        match held {
            Some(_) if event == PlaceEvent::NoReply => {}
            Some(end) => _ = change(|hosts, processes| hosts.release(end, processes)),
            None => resume().await,
        }
    }
}

fn change<T>(act: impl FnOnce(&mut Hosts, &mut Resumable) -> T) -> Option<T> {
    let programs = Programs::current()?;
    Some(programs.change(|processes| act(&mut programs.hosts.borrow_mut(), processes)))
}
