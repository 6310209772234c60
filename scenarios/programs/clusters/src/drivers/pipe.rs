//! A driver's process, and the lines to and from it.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use tokio::sync::mpsc;
use tribunal_hosts::excerpt::{excerpt_of, excerpt_of_text, quoted};
use tribunal_hosts::process::{Process, Watchdog};
use tribunal_hosts::{Launch, Role};
use tribunal_process::Output;

use super::DriverProblem;
use super::install::Installed;
use super::protocol::{Hello, Message, VERSION};

const MAX_LINE: u64 = 256 << 20;
const STARTS_WITHIN: Duration = Duration::from_secs(30);
/// The bytes of a line that the transcript keeps.
const TRANSCRIBED: usize = 400;

#[derive(Debug)]
pub(super) struct Pipe {
    lines: Lines,
    pub(super) process: Process,
    /// The message that the last poll has received.
    pub(super) received: Option<Result<Message, DriverProblem>>,
    log: PathBuf,
}

#[derive(Debug)]
enum Lines {
    /// Threads read and write them.
    Real {
        _watchdog: Watchdog,
        requests: std::sync::mpsc::Sender<String>,
        messages: mpsc::Receiver<Result<Message, DriverProblem>>,
    },
    Simulated {
        unread: VecDeque<u8>,
        /// The number of lines so far. `None` once the driver's end has been received.
        count: Option<u64>,
    },
}

fn parse(line: &[u8], number: u64) -> Result<Message, DriverProblem> {
    Message::parse(line, number == 1).map_err(|error| {
        let start = String::from_utf8_lossy(line[..line.len().min(80)].trim_ascii_end());
        DriverProblem::NoMessage { start: start.into_owned(), number, error }
    })
}

impl Pipe {
    /// Like [`Pipe::spawn`], but a simulated run gets the process and its standard error.
    pub(super) fn start(role: Role, driver: &Installed, log: &Path) -> Result<Pipe, DriverProblem> {
        if !tribunal_hosts::clock::is_simulated() {
            return Pipe::spawn(&driver.command, log);
        }
        let process =
            Process::start(&mut Launch::new(role, driver.simulated_command())).map_err(DriverProblem::NotRun)?;
        let lines = Lines::Simulated { unread: VecDeque::new(), count: Some(0) };
        Ok(Pipe { lines, process, received: None, log: log.to_owned() })
    }

    /// Starts a driver. Its standard error is appended to `log`, and the lines of both directions to a `.txt` file beside it.
    pub(super) fn spawn(words: &[String], log: &Path) -> Result<Pipe, DriverProblem> {
        Pipe::try_spawn(words, log).map_err(DriverProblem::NotRun)
    }

    fn try_spawn(words: &[String], log: &Path) -> io::Result<Pipe> {
        let append = |path: &Path| File::options().create(true).append(true).open(path);
        let (input, mut to_driver) = io::pipe()?;
        let mut command = Command::new(&words[0]);
        let mut process =
            Process::spawn(command.args(&words[1..]).stdin(input).stdout(Stdio::piped()).stderr(append(log)?))?;
        let mut output = BufReader::new(process.take_output().expect("it is a pipe"));
        let (transcript, started) = (Arc::new(append(&log.with_extension("txt"))?), Instant::now());
        let transcribe = move |arrow: char, line: &[u8]| {
            let text = String::from_utf8_lossy(&line[..line.len().min(TRANSCRIBED)]);
            _ = (&*transcript)
                .write_all(format!("{:.3} {arrow} {}\n", started.elapsed().as_secs_f64(), text.trim_end()).as_bytes());
        };
        // The first thread below writes the requests, and the second one delivers the messages that it reads.
        let (requests, unwritten) = std::sync::mpsc::channel::<String>();
        let (deliver, messages) = mpsc::channel(1 << 10);
        // A paused or blocked driver must not hold up the run.
        let note = transcribe.clone();
        std::thread::spawn(move || {
            unwritten
                .iter()
                .inspect(|line| note('>', line.as_bytes()))
                .try_for_each(|line| to_driver.write_all(line.as_bytes()))
        });
        std::thread::spawn(move || {
            for number in 1_u64.. {
                let mut line = Vec::new();
                let message = match (&mut output).take(MAX_LINE).read_until(b'\n', &mut line) {
                    Ok(1..) => parse(&line, number),
                    _ => Err(DriverProblem::Ended),
                };
                transcribe('<', &line);
                let is_last = message.is_err();
                if deliver.blocking_send(message).is_err() || is_last {
                    break;
                }
            }
        });
        let lines = Lines::Real { _watchdog: Watchdog::of_process(&process)?, requests, messages };
        Ok(Pipe { lines, process, received: None, log: log.to_owned() })
    }

    /// Blocks until the driver has started.
    pub(super) fn hello(&mut self) -> Result<Hello, DriverProblem> {
        let started = Instant::now();
        let why = loop {
            self.poll(&mut Context::from_waker(Waker::noop()));
            match self.received.take() {
                Some(Ok(Message::Hello(hello))) if hello.protocol == VERSION => return Ok(hello),
                Some(Ok(_)) => break DriverProblem::OtherProtocol,
                Some(Err(why)) => break why,
                None if started.elapsed() < STARTS_WITHIN => std::thread::sleep(Duration::from_millis(5)),
                None => break DriverProblem::Silent { limit: STARTS_WITHIN },
            }
        };
        Err(self.with_last_output(why))
    }

    /// A driver that has ended shows in its output.
    pub(super) fn write(&self, request: &serde_json::Value) {
        let line = format!("{request}\n");
        match &self.lines {
            Lines::Real { requests, .. } => _ = requests.send(line),
            Lines::Simulated { .. } => self.process.simulated().iter().for_each(|own| own.write_input(line.as_bytes())),
        }
    }

    /// Whether a message has been received.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> bool {
        match (&mut self.lines, self.process.simulated()) {
            _ if self.received.is_some() => {}
            (Lines::Real { messages, .. }, _) => {
                if let Poll::Ready(message) = messages.poll_recv(cx) {
                    self.received = message;
                }
            }
            (Lines::Simulated { unread, count }, Some(process)) if let Some(number) = count.map(|count| count + 1) => {
                unread.extend(process.take_printed(Output::Standard));
                if let Some(end) = unread.iter().position(|byte| *byte == b'\n') {
                    (self.received, *count) =
                        (Some(parse(&Vec::from_iter(unread.drain(..=end)), number)), Some(number));
                } else if process.status().is_some() || unread.len() as u64 > MAX_LINE {
                    (self.received, *count) = (Some(Err(DriverProblem::Ended)), None);
                }
            }
            _ => {}
        }
        self.received.is_some()
    }

    /// Adds to a problem how the process has ended, if it has, and its last output.
    pub(super) fn with_last_output(&mut self, problem: DriverProblem) -> DriverProblem {
        // Its pipe closes just before it has a status.
        std::thread::sleep(Duration::from_millis(100));
        let status = self.process.status();
        let excerpt = match self.process.simulated() {
            Some(process) => excerpt_of_text(&process.last_output()),
            None => excerpt_of(&self.log).unwrap_or_default(),
        };
        DriverProblem::WithLastOutput { problem: Box::new(problem), status, quote: quoted(&excerpt) }
    }
}
