//! Passes on the output of a program in real time, without its secrets, and keeps it for the checks.

use std::io;
use std::io::{Read, Write};
use std::process::Child;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, mpsc};
use std::time::Duration;

use tribunal_host::lock;
use tribunal_reports::secrets::MaskedStream;

use crate::programs::KEPT_OUTPUT;

/// The wait for the last output of a process that has ended. A daemon that it has left behind keeps the pipes open.
const DRAINS_WITHIN: Duration = Duration::from_millis(500);

static IS_WANTED: AtomicBool = AtomicBool::new(false);
/// The end of what programs have printed. `None` unless a check reads it.
static KEPT: Mutex<Option<Vec<u8>>> = Mutex::new(None);

/// Keeps what later programs print, for [`kept_output`]. They get pipes in place of the terminal.
pub fn keep_output() {
    lock(&KEPT).get_or_insert_default();
}

/// What programs have printed since [`keep_output`]; empty if that was not called.
pub fn kept_output() -> String {
    String::from_utf8_lossy(lock(&KEPT).as_deref().unwrap_or_default()).into_owned()
}

/// The threads that copy the pipes of one child to the streams of this process. Dropping it waits for them.
#[derive(Debug)]
pub(crate) struct Relay(Mutex<mpsc::Receiver<()>>);

impl Relay {
    /// Gives later programs pipes in place of the terminal. They may then buffer their output and drop its colours, so only a
    /// scenario that uses `${secret:NAME}` asks for this.
    pub(crate) fn request() {
        IS_WANTED.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_wanted() -> bool {
        IS_WANTED.load(Ordering::Relaxed)
    }

    pub(crate) fn keeps_output() -> bool {
        lock(&KEPT).is_some()
    }

    /// `both` is a pipe for both streams, in place of the child's own.
    pub(crate) fn start(child: &mut Child, both: Option<io::PipeReader>) -> Relay {
        let (running, ended) = mpsc::channel();
        both.into_iter().for_each(|pipe| copy(pipe, io::stdout(), running.clone()));
        child.stdout.take().into_iter().for_each(|pipe| copy(pipe, io::stdout(), running.clone()));
        child.stderr.take().into_iter().for_each(|pipe| copy(pipe, io::stderr(), running.clone()));
        Relay(ended.into())
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        _ = lock(&self.0).recv_timeout(DRAINS_WITHIN);
    }
}

fn copy(mut from: impl Read + Send + 'static, mut to: impl Write + Send + 'static, running: mpsc::Sender<()>) {
    std::thread::spawn(move || {
        let (mut stream, mut chunk) = (MaskedStream::default(), [0; 1 << 13]);
        // A closed pipe of ours must not stop the program.
        let mut write = |bytes: Vec<u8>| {
            _ = to.write_all(&bytes).and_then(|()| to.flush());
            if let Some(kept) = &mut *lock(&KEPT) {
                kept.drain(..if kept.len() > KEPT_OUTPUT { kept.len() / 2 } else { 0 });
                kept.extend(bytes);
            }
        };
        loop {
            match from.read(&mut chunk) {
                Ok(length @ 1..) => write(stream.push(&chunk[..length])),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                _ => break,
            }
        }
        write(stream.finish());
        drop(running);
    });
}
