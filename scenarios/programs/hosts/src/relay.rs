//! Passes on the output of a program in real time, without its secrets.

use std::io;
use std::io::{Read, Write};
use std::process::Child;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, mpsc};
use std::time::Duration;

use tribunal_host::lock;
use tribunal_reports::secrets::MaskedStream;

/// The wait for the last output of a process that has ended. A daemon that it has left behind keeps the pipes open.
const DRAINS_WITHIN: Duration = Duration::from_millis(500);

static IS_WANTED: AtomicBool = AtomicBool::new(false);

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

    pub(crate) fn start(child: &mut Child) -> Relay {
        let (running, ended) = mpsc::channel();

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
        let mut write = |bytes: Vec<u8>| _ = to.write_all(&bytes).and_then(|()| to.flush());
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
