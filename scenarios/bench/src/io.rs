//! What sequential I/O and zero copy bring on this machine: the same bytes in order and scattered, and to a socket with and
//! without a copy. No broker takes part, so the figures are the most that a broker could gain.

use std::fs::File;
use std::io::{Result, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::FileExt;
use std::time::Instant;

use rustix::fs::{Advice, fadvise, sendfile};
use tribunal_contract::StableSort;

use super::{BenchError, Figure};
use crate::error::Resource;

/// A producer's `batch.size`.
const BATCH: usize = 16 << 10;
/// A consumer's `max.partition.fetch.bytes`.
const FETCH: usize = 1 << 20;
/// The size of the file.
const BYTES: usize = 256 << 20;

pub(super) fn measure(rounds: usize, tell: &mut dyn FnMut(&Figure)) -> std::result::Result<(), BenchError> {
    let rounds: Result<Vec<_>> = (0..rounds).map(|_| round()).collect();
    let rounds = rounds.map_err(|error| Resource::Io.failed(error))?;
    let names = [
        ("batches written in order, synced", "… and scattered"),
        ("batches read in order, not cached", "… and scattered"),
        ("to a socket by sendfile", "… and by pread and write"),
    ];
    for (place, (first, second)) in names.into_iter().enumerate() {
        let rates = rounds.iter().map(|round| BYTES as f64 / 1e6 / round[place].0).collect();
        tell(&Figure::new(first, "MB/s", rates, None));
        tell(&Figure::new(
            second,
            "× the time",
            rounds.iter().map(|round| round[place].1 / round[place].0).collect(),
            None,
        ));
    }
    Ok(())
}

/// The seconds of writing, reading and sending, each in both ways.
fn round() -> Result<[(f64, f64); 3]> {
    let file = tempfile::tempfile()?;
    let in_order: Vec<u64> = (0..BYTES as u64).step_by(BATCH).collect();
    let mut scattered = in_order.clone();
    scattered.stable_sort_by_key(tribunal_sim::stable_hash);
    let write = |places: &[u64]| {
        timed(|| {
            for some in places.chunks(FETCH / BATCH) {
                some.iter().try_for_each(|place| file.write_all_at(&[7; BATCH], *place))?;
                file.sync_data()?;
            }
            Ok(())
        })
    };
    let read = |places: &[u64]| {
        fadvise(&file, 0, None, Advice::DontNeed)?;
        timed(|| places.iter().try_for_each(|place| file.read_exact_at(&mut [0; BATCH], *place)))
    };
    let written = (write(&in_order)?, write(&scattered)?);
    let (cold_scattered, cold_in_order) = (read(&scattered)?, read(&in_order)?);
    Ok([written, (cold_in_order, cold_scattered), (send(&file, false)?, send(&file, true)?)])
}

/// The seconds in which the file, which is in the page cache, gets to a reader on this machine.
fn send(file: &File, copies: bool) -> Result<f64> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let mut socket = TcpStream::connect(listener.local_addr()?)?;
    let mut reader = std::io::BufReader::with_capacity(FETCH, listener.accept()?.0);
    let reading = std::thread::spawn(move || std::io::copy(&mut reader, &mut std::io::sink()));
    let (mut place, mut buffer) = (0, vec![0; FETCH]);
    timed(|| {
        while place < BYTES as u64 {
            if copies {
                file.read_exact_at(&mut buffer, place)?;
                socket.write_all(&buffer)?;
                place += FETCH as u64;
            } else {
                sendfile(&socket, file, Some(&mut place), FETCH)?;
            }
        }
        drop(socket);
        reading.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)).map(drop)
    })
}

fn timed(work: impl FnOnce() -> Result<()>) -> Result<f64> {
    let started = Instant::now();
    work().map(|()| started.elapsed().as_secs_f64())
}
