//! The places of a program: its requests to other hosts and its changes of files, under names that another run meets again.

use serde::{Deserialize, Serialize};
use tribunal_contract::{SortedMap, Span};
use tribunal_language::PlaceCall;
use tribunal_process::{Effect, PauseAt, Socket};

use crate::programs::{SimulatedProcess, programs};
use crate::request_names::RequestNames;

/// Files in these folders do not outlast a process, or belong to its runtime.
const NO_DATA: [&str; 4] = ["/dev/", "/proc/", "/sys/", "/tmp/hsperfdata_"];

/// A program's request to another host or change of a file, under a name that another run meets again.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Place {
    /// The kind of call.
    #[serde(with = "Call")]
    pub call: PlaceCall,
    /// The app that gets a send, the address of a server outside the run, or the name of a file.
    pub to: String,
    /// The name of a request. It is empty for a file, and for an unknown protocol.
    pub text: String,
    /// False for a read, and for a statement within a transaction.
    pub is_lasting: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "PlaceCall")]
enum Call {
    Remove,
    Rename,
    Send,
    Sync,
    Write,
}

impl std::fmt::Display for Place {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (call, preposition) = self.call.words();
        write!(f, "{call} {preposition} {}", self.to)?;
        if self.text.is_empty() { Ok(()) } else { write!(f, " ({})", self.text) }
    }
}

/// What a program is about to do.
pub enum Visit {
    /// A send to a host of the run has its socket.
    At(Place, Option<Socket>),
    /// A send to a broker.
    Kafka,
}

impl SimulatedProcess {
    /// Shows `see` each place before its call has an effect. A process that it pauses goes on at SIGCONT.
    /// Shows `see_wait` the timeout of each long wait, with the socket on which its thread has just sent.
    pub fn watch_places(
        &self,
        mut see: impl FnMut(Visit) -> Option<PauseAt> + 'static,
        mut see_wait: impl FnMut(Span, Option<Socket>) + 'static,
    ) {
        let mut connections = SortedMap::<Socket, RequestNames>::new();
        let watcher = move |_, effect| {
            let mut request = |socket, to, bytes: &[u8]| {
                let (text, is_lasting) = connections.entry(socket).or_default().name(bytes)?;
                Some(Place { call: PlaceCall::Send, to, text, is_lasting })
            };
            see(match effect {
                Effect::Remove(path) => of_file(PlaceCall::Remove, &path)?,
                Effect::Rename(path) => of_file(PlaceCall::Rename, &path)?,
                Effect::Send(socket, bytes) => match programs().hosts.borrow().called(socket)? {
                    node if node.is_broker => Visit::Kafka,
                    node => Visit::At(request(socket, node.names.first()?.clone(), &bytes)?, Some(socket)),
                },
                Effect::SendOutside(socket, to, bytes) => Visit::At(request(socket, to.to_string(), &bytes)?, None),
                Effect::Sync(path) => of_file(PlaceCall::Sync, &path)?,
                Effect::Write(path) => of_file(PlaceCall::Write, &path)?,
                Effect::Wait(timeout, socket) => {
                    see_wait(timeout, socket);
                    return None;
                }
            })
        };
        programs().processes.borrow_mut().watch_effects(self.tree, Box::new(watcher));
    }
}

fn of_file(call: PlaceCall, path: &[u8]) -> Option<Visit> {
    let path = String::from_utf8_lossy(path);
    // SQLite rebuilds its `-shm` file after a crash.
    let name = path.rsplit('/').find(|name| !name.is_empty()).filter(|name| !name.ends_with("-shm"))?;
    let place = Place { call, to: without_numbers(name), text: String::new(), is_lasting: true };
    NO_DATA.iter().all(|folder| !path.starts_with(folder)).then_some(Visit::At(place, None))
}

/// The name of a file, with `*` for each number and for the random name of a temporary file.
pub fn without_numbers(name: &str) -> String {
    let parts = name.split_inclusive(['.', '-']).map(|part| {
        let word = part.trim_end_matches(['.', '-']);
        let is_generated = word.contains(|one: char| one.is_ascii_digit()) && word != "sqlite3"
            || word.len() > 8 && word.starts_with("tmp");
        if is_generated { part.replacen(word, "*", 1) } else { part.to_owned() }
    });
    parts.collect()
}
