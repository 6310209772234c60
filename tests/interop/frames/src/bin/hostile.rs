//! Sends bad frames to a live server. The server must not end or grow, and must serve its other connections as before.
//!
//! It sends a million mutated or random frames, then some that announce a great length and never end. A frame of the
//! million counts when the server has reacted: by a response, by closing the connection, or by lasting silence.

use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use bytes::{BufMut, BytesMut};
use clap::Parser;
use tribunal_frames::{Connection, Member, Outcome, cases};
use tribunal_protocol::messages::MetadataRequest;
use tribunal_protocol::{ApiKey, RequestBody, Sampler, decode_request, encode_request};

/// The number of connections that send bad frames at the same time. Most of them wait: for a fetch that asks for
/// waiting, or for the rest of a frame.
const SENDERS: u64 = 12;
/// How long a sender waits for a response. A request may ask for more time, and an incomplete frame gets no response.
const ANSWERED_WITHIN: Duration = Duration::from_millis(4);
/// How long a request of a well-behaved client may take during the attack.
const SERVED_WITHIN: Duration = Duration::from_secs(5);
/// How long a server may keep memory for connections that have ended.
const GIVEN_BACK_WITHIN: Duration = Duration::from_secs(5);
/// The number of connections that announce a long frame; the announced length and the part that they send, in bytes.
const HOARDERS: usize = 8;
const ANNOUNCED: u32 = 96 << 20;
const HOARDED: usize = 90 << 20;
/// The APIs of `--groups`.
const OF_GROUPS: [ApiKey; 13] = [
    ApiKey::FindCoordinator,
    ApiKey::JoinGroup,
    ApiKey::SyncGroup,
    ApiKey::Heartbeat,
    ApiKey::LeaveGroup,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::ConsumerGroupDescribe,
    ApiKey::OffsetCommit,
    ApiKey::OffsetFetch,
    ApiKey::OffsetDelete,
    ApiKey::DescribeGroups,
    ApiKey::ListGroups,
    ApiKey::DeleteGroups,
];

/// Sends mutated and random frames, and watches the server
#[derive(Debug, Parser)]
struct Args {
    /// The server
    #[arg(long, value_name = "HOST:PORT")]
    server: SocketAddr,
    /// Its process, whose memory is watched
    #[arg(long, value_name = "PID")]
    pid: u32,
    /// Number of frames
    #[arg(long, value_name = "N", default_value_t = 1_000_000)]
    frames: u64,
    /// The most resident memory it may ever have had under bad frames, and keep after long ones, in MiB
    #[arg(long, value_name = "MIB", default_value_t = 64)]
    memory: u64,
    /// The same under frames that are long and never end
    #[arg(long, value_name = "MIB", default_value_t = 576)]
    hoard_memory: u64,
    /// Sends only requests about groups and their offsets
    #[arg(long)]
    groups: bool,
    /// Determines the random frames
    #[arg(long, value_name = "S", default_value_t = 1)]
    seed: u64,
}

fn main() -> ExitCode {
    match judge(&Args::parse()) {
        Ok(said) => {
            println!("{said}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn judge(args: &Args) -> Result<String, String> {
    let started = Instant::now();
    forget_peak(args.pid)?;
    let tally = Tally::default();
    let stop = AtomicBool::new(false);
    let (served, peak) = thread::scope(|scope| {
        for sender in 0..SENDERS {
            let (tally, stop) = (&tally, &stop);
            scope.spawn(move || attack(args, Sampler::new(args.seed << 8 | sender), tally, stop));
        }
        let watched = watch(args, &tally);
        stop.store(true, Ordering::Relaxed);
        watched
    })?;
    let [answered, closed, silent] = [&tally.answered, &tally.closed, &tally.silent].map(read);
    // A server that only closed connections, or only sent responses, would not have been tested.
    for (what, count) in [("answered", answered), ("closed", closed)] {
        if count < args.frames / 100 {
            return Err(format!("only {count} of {} frames were {what}: nothing was tried", args.frames));
        }
    }
    println!(
        "{} bad frames in {:.0} s: {answered} answered, {closed} closed their connection, {silent} were waited with; \
         the server lives, took at most {peak} MiB, and served {served} requests of another connection meanwhile, each \
         within {} s",
        tally.all(),
        started.elapsed().as_secs_f64(),
        SERVED_WITHIN.as_secs()
    );
    let hoarded = hoard(args)?;
    Ok(format!(
        "{HOARDERS} frames of {} MiB that do not end: {} connections were closed, the server took at most {} MiB, and {} \
         MiB {:.1} s after the others were gone",
        ANNOUNCED >> 20,
        hoarded.refused,
        hoarded.peak,
        hoarded.held,
        hoarded.given_back_in.as_secs_f64()
    ))
}

/// The reactions to the frames.
#[derive(Default)]
struct Tally {
    answered: AtomicU64,
    closed: AtomicU64,
    silent: AtomicU64,
}

impl Tally {
    fn all(&self) -> u64 {
        [&self.answered, &self.closed, &self.silent].map(read).iter().sum()
    }
}

fn read(counter: &AtomicU64) -> u64 {
    counter.load(Ordering::Relaxed)
}

/// The result of long frames that never end.
struct Hoarded {
    refused: usize,
    peak: u64,
    /// Resident memory, in MiB, some time after the connections have ended.
    held: u64,
    given_back_in: Duration,
}

/// Sends a large part of long frames and stops. The server's bound on memory must cover all of them together, not each
/// one.
fn hoard(args: &Args) -> Result<Hoarded, String> {
    forget_peak(args.pid)?;
    let mut bystander = Bystander::new(args.server, "beside long frames")?;
    let part = vec![0; 1 << 20];
    let (mut refused, mut open) = (0, Vec::new());
    for _ in 0..HOARDERS {
        let mut stream = TcpStream::connect(args.server).map_err(|error| format!("cannot connect: {error}"))?;
        let limited = stream.set_write_timeout(Some(SERVED_WITHIN));
        limited.map_err(|error| error.to_string())?;
        let mut sent = stream.write_all(&ANNOUNCED.to_be_bytes());
        for _ in 0..HOARDED / part.len() {
            sent = sent.and_then(|()| stream.write_all(&part));
        }
        refused += usize::from(sent.is_err());
        open.push(stream);
        bystander.ask()?;
    }
    let peak = peak_mib(args.pid)?;
    if peak > args.hoard_memory {
        return Err(format!("the server took {peak} MiB for frames that do not end, above {}", args.hoard_memory));
    }
    if refused == 0 {
        return Err("every frame that does not end is held: nothing bounds them".to_owned());
    }
    drop(open);
    let gone = Instant::now();
    loop {
        bystander.ask()?;
        let held = memory_mib(args.pid, "VmRSS:")?;
        if held <= args.memory {
            return Ok(Hoarded { refused, peak, held, given_back_in: gone.elapsed() });
        }
        if gone.elapsed() > GIVEN_BACK_WITHIN {
            return Err(format!("the server keeps {held} MiB, above {}, for connections that are gone", args.memory));
        }
        thread::sleep(Duration::from_millis(10));
    }
}

/// A well-behaved client, which is also the only member of a group.
struct Bystander {
    connection: Connection,
    request: bytes::Bytes,
    member: Member,
    served: u64,
}

impl Bystander {
    fn new(server: SocketAddr, group: &'static str) -> Result<Bystander, String> {
        let body: RequestBody = MetadataRequest { topics: Some(Vec::new()), ..Default::default() }.into();
        let request = encode_request(1, None, 12, &body).map_err(|error| error.to_string())?;
        let mut connection = Connection::new(server, SERVED_WITHIN);
        let member = Member::join(&mut connection, group).map_err(|error| error.to_string())?;
        Ok(Bystander { connection, request, member, served: 0 })
    }

    /// Sends requests that must be served.
    fn ask(&mut self) -> Result<(), String> {
        let served = self.served;
        match self.connection.exchange(&self.request) {
            Ok(Outcome::Answer(_)) => self.served += 1,
            Ok(other) => return Err(format!("a well-behaved connection got {other:?} after {served} answers")),
            Err(error) => return Err(format!("a well-behaved connection failed after {served} answers: {error}")),
        }
        self.member.beat(&mut self.connection).map_err(|error| error.to_string())
    }
}

/// Runs a well-behaved client until enough frames were sent. Returns the number of its requests, and the server's peak
/// memory in MiB.
fn watch(args: &Args, tally: &Tally) -> Result<(u64, u64), String> {
    let mut bystander = Bystander::new(args.server, "beside bad frames")?;
    loop {
        let enough = tally.all() >= args.frames;
        bystander.ask()?;
        let peak = peak_mib(args.pid)?;
        if peak > args.memory {
            return Err(format!("the server took {peak} MiB, above {}, by {} frames", args.memory, tally.all()));
        }
        if enough {
            return Ok((bystander.served, peak));
        }
        thread::sleep(Duration::from_millis(10));
    }
}

/// The peak resident memory of a process since the last reset, in MiB.
fn peak_mib(pid: u32) -> Result<u64, String> {
    memory_mib(pid, "VmHWM:")
}

/// A line of a process's status, in MiB.
fn memory_mib(pid: u32, name: &str) -> Result<u64, String> {
    let path = format!("/proc/{pid}/status");
    let status = std::fs::read_to_string(&path).map_err(|error| format!("the server has ended: {path}: {error}"))?;
    let line = status.lines().find_map(|line| line.strip_prefix(name));
    let kib = line.and_then(|line| line.trim().trim_end_matches(" kB").parse::<u64>().ok());
    kib.map(|kib| kib.div_ceil(1024)).ok_or_else(|| "the server has ended: it has no memory".to_owned())
}

/// Resets the peak memory of a process.
fn forget_peak(pid: u32) -> Result<(), String> {
    let path = format!("/proc/{pid}/clear_refs");
    std::fs::write(&path, "5").map_err(|error| format!("{path}: {error}"))
}

/// Sends frames, each on the connection of the previous one as long as that is open.
fn attack(args: &Args, mut g: Sampler, tally: &Tally, stop: &AtomicBool) {
    let mut connection = Connection::new(args.server, SERVED_WITHIN);
    let apis: &[ApiKey] = if args.groups { &OF_GROUPS } else { &ApiKey::ALL[..] };
    while !stop.load(Ordering::Relaxed) {
        let frame = frame(apis, &mut g).freeze();
        if unregisters_the_broker(&frame) {
            continue;
        }
        let counter = match connection.exchange_within(&frame, ANSWERED_WITHIN) {
            Ok(Outcome::Answer(_)) => &tally.answered,
            Ok(Outcome::Closed) => &tally.closed,
            Ok(Outcome::Silent) => &tally.silent,
            Err(_) => {
                // No connection can be opened at the moment.
                thread::sleep(Duration::from_millis(1));
                continue;
            }
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }
}

/// Whether a frame happens to be an administrator's valid order to remove broker 1, the only one. That is no bad frame: a
/// correct broker obeys, and every group loses its coordinator.
fn unregisters_the_broker(frame: &bytes::Bytes) -> bool {
    frame.get(4..6) == Some(&(ApiKey::UnregisterBroker as i16).to_be_bytes())
        && matches!(decode_request(frame.slice(4..)), Ok((_, RequestBody::UnregisterBroker(order))) if order.broker_id == 1)
}

/// A bad frame of one of several kinds.
fn frame(apis: &[ApiKey], g: &mut Sampler) -> BytesMut {
    let api = apis[g.below(apis.len())];
    let range = api.versions();
    let version = range.min + g.below((range.max - range.min + 1) as usize) as i16;
    let mut body = RequestBody::sample(api, version, g);
    // Forged ids, generations and epochs do little harm where nobody is.
    if g.bool() {
        cases::aim(&mut body, version, g);
    }
    let valid = encode_request(g.i32(), None, version, &body).map(BytesMut::from).unwrap_or_default();
    let mut frame = valid;
    match g.below(8) {
        // Random bytes behind a correct length.
        0 => {
            let bytes = g.bytes();
            frame.clear();
            frame.put_u32(bytes.len() as u32);
            frame.put_slice(&bytes);
        }
        // A wrong length, which is usually too large.
        1 => frame.splice(0, &g.u32().to_be_bytes()),
        // A frame that ends early, so that the server takes the next one for its rest.
        2 => frame.truncate(g.below(frame.len() + 1)),
        // Unchanged. Random values are mostly invalid by themselves.
        3 => {}
        // One to four bytes changed.
        _ => {
            for _ in 0..=g.below(4) {
                // After the length, because header and body are to be tested.
                if frame.len() > 4 {
                    let at = 4 + g.below(frame.len() - 4);
                    frame[at] = g.bits() as u8;
                }
            }
        }
    }
    frame
}

/// Overwrites bytes in place. Bytes beyond the end are ignored.
trait Splice {
    fn splice(&mut self, at: usize, bytes: &[u8]);
}

impl Splice for BytesMut {
    fn splice(&mut self, at: usize, bytes: &[u8]) {
        if let Some(place) = self.get_mut(at..at + bytes.len()) {
            place.copy_from_slice(bytes);
        }
    }
}
