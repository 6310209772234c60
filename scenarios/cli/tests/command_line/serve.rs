//! `tribunal serve` as a process: its output, its exit codes, and the data that survives it.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::tempdir;
use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use tribunal_protocol::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use tribunal_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use tribunal_protocol::messages::{FetchRequest, ProduceRequest};
use tribunal_protocol::{Bytes, ErrorCode, RequestBody, ResponseBody, Str, decode_response, encode_request};
use tribunal_records::{BatchBuilder, BatchOptions, Batches};

use super::support::{TRIBUNAL, err};

/// A `serve` process that ends with the test.
pub(crate) struct Served {
    process: Child,
    out: BufReader<ChildStdout>,
    pub(crate) bootstrap: Vec<SocketAddr>,
}

impl Drop for Served {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(TRIBUNAL);
    command.arg("serve").args(arguments).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

pub(crate) fn serve(data: &Path, arguments: &[&str]) -> Served {
    let mut all = vec!["--data", data.to_str().unwrap(), "--listen", "127.0.0.1:0"];
    all.extend_from_slice(arguments);
    ready(command(&all))
}

fn ready(mut command: Command) -> Served {
    let mut process = command.stderr(Stdio::inherit()).spawn().unwrap();
    let mut out = BufReader::new(process.stdout.take().unwrap());
    let mut line = String::new();
    out.read_line(&mut line).unwrap();
    let (_, bootstrap) = line.trim().split_once("bootstrap.servers=").expect("a line that says it is ready");
    let bootstrap = bootstrap.split(',').map(|address| address.parse().unwrap()).collect();
    Served { process, out, bootstrap }
}

/// The time after which a process that was told to end counts as hung, also on a busy machine.
const HUNG: Duration = Duration::from_secs(30);

impl Served {
    /// Sends a signal and returns the exit code; none if the signal itself ended the process.
    fn signal(self, signal: &str) -> Option<i32> {
        self.send(signal);
        self.code()
    }

    fn send(&self, signal: &str) {
        let id = self.process.id().to_string();
        assert!(Command::new("kill").args([signal, &id]).status().unwrap().success());
    }

    /// Waits for the end of the process.
    fn code(mut self) -> Option<i32> {
        let since = Instant::now();
        let code = loop {
            if let Some(status) = self.process.try_wait().unwrap() {
                break status.code();
            }
            assert!(since.elapsed() < HUNG, "the process does not end");
            std::thread::sleep(Duration::from_millis(5));
        };
        let mut rest = String::new();
        self.out.read_to_string(&mut rest).unwrap();
        assert_eq!(rest, "", "it prints one line");
        code
    }
}

/// The answer of a broker; none if it is down or ends before it answers.
pub(crate) fn try_call(broker: SocketAddr, version: i16, body: impl Into<RequestBody>) -> Option<ResponseBody> {
    let body = body.into();
    let mut stream = TcpStream::connect(broker).ok()?;
    stream.write_all(&encode_request(1, None, version, &body).unwrap()).ok()?;
    answer_to(&body, version, &mut stream)
}

fn answer_to(body: &RequestBody, version: i16, stream: &mut TcpStream) -> Option<ResponseBody> {
    let mut length = [0; 4];
    stream.read_exact(&mut length).ok()?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame).ok()?;
    Some(decode_response(Bytes::from(frame), body.api_key(), version).unwrap().1)
}

/// Produces with acks=all and returns the acknowledged offset.
pub(crate) fn produce(broker: SocketAddr, value: &str) -> Option<i64> {
    produce_with(broker, value, -1)
}

/// Produces and returns the acknowledged offset; none if the broker refuses or is down.
pub(crate) fn produce_with(broker: SocketAddr, value: &str, acks: i16) -> Option<i64> {
    acknowledged(try_call(broker, 9, produce_request(value, acks))?)
}

fn produce_request(value: &str, acks: i16) -> RequestBody {
    let mut batch = BatchBuilder::new(BatchOptions::default());
    batch.append(0, None, Some(value.as_bytes()), &[]);
    let data = PartitionProduceData { index: 0, records: Some(batch.build()) };
    let topic = TopicProduceData { name: Str::from("t"), partition_data: vec![data], ..Default::default() };
    ProduceRequest { acks, timeout_ms: 10_000, topic_data: vec![topic], ..Default::default() }.into()
}

fn acknowledged(answer: ResponseBody) -> Option<i64> {
    let ResponseBody::Produce(answer) = answer else { panic!("another answer") };
    let partition = &answer.responses[0].partition_responses[0];
    (partition.error_code == 0).then_some(partition.base_offset)
}

/// The values of all records; none while the broker is not the leader.
pub(crate) fn values(broker: SocketAddr) -> Option<Vec<String>> {
    let mut all = Vec::new();
    // A fetch response does not go beyond a segment.
    loop {
        match values_from(broker, all.len() as i64)? {
            more if more.is_empty() => return Some(all),
            more => all.extend(more),
        }
    }
}

/// The values of the records from this offset that one fetch returns.
fn values_from(broker: SocketAddr, fetch_offset: i64) -> Option<Vec<String>> {
    let wanted = FetchPartition { fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() };
    let topic = FetchTopic { topic: Str::from("t"), partitions: vec![wanted], ..Default::default() };
    let request = FetchRequest { max_bytes: 1 << 20, topics: vec![topic], ..Default::default() };
    let ResponseBody::Fetch(answer) = try_call(broker, 11, request)? else { panic!("another answer") };
    let partition = &answer.responses[0].partitions[0];
    if partition.error_code != 0 {
        return None;
    }
    let batches = Batches::new(partition.records.clone().unwrap_or_default());
    let records = batches.flat_map(|batch| batch.unwrap().records().unwrap());
    Some(records.map(|record| String::from_utf8(record.unwrap().value.unwrap().to_vec()).unwrap()).collect())
}

/// Asks the brokers repeatedly until one of them has an answer.
pub(crate) fn at_last<T>(brokers: &[SocketAddr], mut ask: impl FnMut(SocketAddr) -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(said) = brokers.iter().find_map(|broker| ask(*broker)) {
            return said;
        }
        assert!(began.elapsed() < Duration::from_secs(120), "no broker has the answer");
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// The values, once there are at least `count`. A new leader knows the high watermark only after its followers have fetched.
fn values_at_last(brokers: &[SocketAddr], count: usize) -> Vec<String> {
    at_last(brokers, |broker| values(broker).filter(|values| values.len() >= count))
}

/// Requires that `serve` with these arguments ends at once, with this exit code and all of these texts.
fn is_refused(arguments: &[&str], code: i32, says: &[&str]) {
    let output = command(arguments).output().unwrap();
    let error = err(&output);
    assert_eq!(output.status.code(), Some(code), "{arguments:?}: {error}");
    for part in says {
        assert!(error.contains(part), "{arguments:?} does not say `{part}`: {error}");
    }
}

#[test]
fn ctrl_c_closes_cleanly_and_the_data_stays() {
    let data = tempdir().unwrap();
    let served = serve(data.path(), &["--brokers", "3", "--create", "t:1:3"]);
    assert_eq!(served.bootstrap.len(), 3);
    assert_eq!(at_last(&served.bootstrap, |broker| produce(broker, "a")), 0);
    assert_eq!(served.signal("-INT"), Some(0));
    for broker in 1..=3 {
        let marker = data.path().join(format!("broker-{broker}")).join(".kafka_cleanshutdown");
        assert!(marker.exists(), "broker {broker} was not closed in order");
    }
    let served = serve(data.path(), &["--brokers", "3"]);
    assert_eq!(values_at_last(&served.bootstrap, 1), ["a"]);
    assert_eq!(served.signal("-TERM"), Some(0));
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn acknowledged_records_survive_kill_9() {
    let data = tempdir().unwrap();
    let mut expected = Vec::new();
    for round in 0..5 {
        let served = serve(data.path(), &["--brokers", "3", "--create", "t:1:3", "--config", "min.insync.replicas=2"]);
        for value in 0..20 {
            let value = format!("{round}.{value}");
            let offset = at_last(&served.bootstrap, |broker| produce(broker, &value));
            assert_eq!(offset, expected.len() as i64);
            expected.push(value);
        }
        assert_eq!(served.signal("-KILL"), None);
    }
    let served = serve(data.path(), &["--brokers", "3"]);
    assert_eq!(values_at_last(&served.bootstrap, expected.len()), expected);
}

#[test]
fn clients_receive_the_advertised_addresses() {
    let data = tempdir().unwrap();
    let options = ["--brokers", "2", "--advertised", "kafka.example.com:19092", "--rack", "a,b"];
    let mut process = command(&["--data", data.path().to_str().unwrap(), "--listen", "127.0.0.1:0"])
        .args(options)
        .stderr(Stdio::inherit())
        .spawn()
        .unwrap();
    let mut out = BufReader::new(process.stdout.take().unwrap());
    let mut line = String::new();
    out.read_line(&mut line).unwrap();
    let served = Served { process, out, bootstrap: Vec::new() };
    assert!(line.ends_with("bootstrap.servers=kafka.example.com:19092,kafka.example.com:19093\n"), "{line}");
    assert_eq!(served.signal("-INT"), Some(0));
}

#[test]
fn impossible_options_are_refused_with_help() {
    let data = tempdir().unwrap();
    let file = data.path().join("file");
    std::fs::write(&file, "").unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = taken.local_addr().unwrap().to_string();
    let file = file.to_str().unwrap();
    let cases: [(&[&str], i32, &[&str]); 18] = [
        (&["--listen", &taken], 1, &["in use", "--listen"]),
        (&["--listen", "127.0.0.1:0", "--data", file], 1, &["cannot use the folder", "--data"]),
        (&["--listen", "0.0.0.0:0"], 2, &["--allow-remote"]),
        (&["--listen", "9092"], 2, &["HOST:PORT"]),
        (&["--broker", "3"], 2, &["'--brokers'"]),
        (&["--config", "no.such.setting=1"], 2, &["message.max.bytes"]),
        (&["--config", "min.insync.replica=2"], 2, &["did you mean min.insync.replicas?"]),
        (&["--config", "message.max.bytes=many"], 2, &["`many` is not a value for message.max.bytes"]),
        (&["--config", "log.retention.ms=0"], 2, &["log.retention.ms", "-1 for no limit, or a number from 1"]),
        (&["--config", "log.retention.hour=1"], 2, &["did you mean log.retention.hours?"]),
        (&["--config", "advertised.listeners=PLAINTEXT://h:1"], 2, &["--advertised HOST:PORT"]),
        (&["--config", "broker.rak=a"], 2, &["did you mean broker.rack?"]),
        (&["--advertised", "0.0.0.0:9092"], 2, &["no client can connect", "HOST:PORT"]),
        (&["--advertised", "h:65535", "--brokers", "2"], 2, &["no 2 ports"]),
        (&["--rack", "a,b,c", "--brokers", "2"], 2, &["3 racks for 2 brokers"]),
        (&["--create", "t:none"], 2, &["orders:3:3"]),
        (&["--node-id", "1", "--peers", "2@127.0.0.1:9092"], 2, &["--peers must name this broker too"]),
        (&["--listen", "127.0.0.1:65535", "--brokers", "2"], 2, &["no 2 ports"]),
    ];
    for (arguments, code, says) in cases {
        is_refused(arguments, code, says);
    }
}

#[test]
fn a_folder_of_another_cluster_or_broker_is_refused() {
    let data = tempdir().unwrap();
    let served = serve(data.path(), &[]);
    let port = served.bootstrap[0].port();
    assert_eq!(served.signal("-INT"), Some(0));
    let (mine, folder) = (format!("2@127.0.0.1:{port}"), data.path().join("broker-1"));
    let (data, folder) = (data.path().to_str().unwrap(), folder.to_str().unwrap());
    let other = "MkU3OEVBNTcwNTJENDM2Qg";
    let cases: [(&[&str], &[&str]); 2] = [
        (&["--listen", "127.0.0.1:0", "--data", data, "--cluster-id", other], &["of cluster", other, "--cluster-id"]),
        (&["--node-id", "2", "--peers", &mine, "--data", folder], &["of broker 1, not of broker 2", "--data"]),
    ];
    for (arguments, says) in cases {
        is_refused(arguments, 1, says);
    }
}

/// Sends a signal twice in immediate succession.
fn twice(process: &Child, signal: &str) {
    let script = format!("kill {signal} {0}; kill {signal} {0}", process.id());
    assert!(Command::new("sh").args(["-c", &script]).stderr(Stdio::null()).spawn().unwrap().wait().is_ok());
}

#[test]
fn a_signal_sent_twice_closes_the_logs() {
    for signal in ["-INT", "-TERM"] {
        let data = tempdir().unwrap();
        let mut served = serve(data.path(), &["--brokers", "3", "--create", "t:9:3"]);
        twice(&served.process, signal);
        assert_eq!(served.process.wait().unwrap().code(), Some(0), "{signal}");
        let marker = data.path().join("broker-1/.kafka_cleanshutdown");
        assert!(marker.exists(), "{signal}: the logs were not closed");
    }
}

/// A cluster of three processes with one broker each. Their ports were free just before.
fn processes(data: &Path) -> Vec<Served> {
    let held: Vec<TcpListener> = (0..3).map(|_| TcpListener::bind("127.0.0.1:0").unwrap()).collect();
    let ports: Vec<u16> = held.iter().map(|listener| listener.local_addr().unwrap().port()).collect();
    drop(held);
    let peers: Vec<String> = ports.iter().zip(1..).map(|(port, id)| format!("{id}@127.0.0.1:{port}")).collect();
    let peers = peers.join(",");
    let mut all = Vec::new();
    for (id, port) in (1..).zip(ports) {
        let (id, folder) = (id.to_string(), data.join(format!("broker-{id}")));
        let arguments = ["--node-id", &id, "--peers", &peers, "--data", folder.to_str().unwrap()];
        let mut process = command(&arguments).stderr(Stdio::inherit()).spawn().unwrap();
        let out = BufReader::new(process.stdout.take().unwrap());
        all.push(Served { process, out, bootstrap: vec![SocketAddr::from(([127, 0, 0, 1], port))] });
    }
    for served in &mut all {
        let mut line = String::new();
        served.out.read_line(&mut line).unwrap();
        assert!(line.starts_with("ready: "), "{line}");
    }
    all
}

#[test]
fn a_broker_without_a_quorum_closes_its_logs() {
    let data = tempdir().unwrap();
    let mut brokers = processes(data.path());
    let last = brokers.pop().unwrap();
    assert_eq!(brokers.pop().unwrap().signal("-KILL"), None);
    assert_eq!(brokers.pop().unwrap().signal("-INT"), Some(0));
    assert_eq!(last.signal("-INT"), Some(0));
    assert!(data.path().join("broker-3/.kafka_cleanshutdown").exists(), "the logs were not closed");
}

#[test]
fn two_brokers_end_at_once_beside_a_dead_one() {
    let data = tempdir().unwrap();
    let mut brokers = processes(data.path());
    assert_eq!(brokers.pop().unwrap().signal("-KILL"), None);
    brokers.iter().for_each(|broker| broker.send("-INT"));
    for (broker, id) in brokers.into_iter().zip(1..) {
        assert_eq!(broker.code(), Some(0));
        assert!(data.path().join(format!("broker-{id}/.kafka_cleanshutdown")).exists(), "the logs were not closed");
    }
}

#[test]
fn old_data_is_not_started_with_another_quorum() {
    let data = tempdir().unwrap();
    let served = serve(data.path(), &["--brokers", "3", "--create", "t:1:3", "--config", "min.insync.replicas=2"]);
    assert_eq!(at_last(&served.bootstrap, |broker| produce(broker, "a")), 0);
    assert_eq!(served.signal("-INT"), Some(0));
    let folder = data.path().to_str().unwrap();
    for brokers in ["1", "2"] {
        let arguments = ["--listen", "127.0.0.1:0", "--data", folder, "--brokers", brokers];
        is_refused(&arguments, 1, &["voters [1, 2, 3]", "start the same brokers as before"]);
    }
    // One new folder of three is fetched again. Two new folders would be a majority without metadata.
    std::fs::remove_dir_all(data.path().join("broker-2")).unwrap();
    let served = serve(data.path(), &["--brokers", "3", "--config", "min.insync.replicas=2"]);
    assert_eq!(values_at_last(&served.bootstrap, 1), ["a"]);
    assert_eq!(served.signal("-INT"), Some(0));
    for lost in ["broker-1", "broker-3"] {
        std::fs::remove_dir_all(data.path().join(lost)).unwrap();
    }
    let arguments = ["--listen", "127.0.0.1:0", "--data", folder, "--brokers", "3"];
    is_refused(&arguments, 1, &["folders of brokers [1, 3] are new", "--allow-empty-voters"]);
    assert!(!data.path().join("broker-1").exists(), "nothing is touched");
    let served = serve(data.path(), &["--brokers", "3", "--allow-empty-voters"]);
    assert_eq!(served.bootstrap.len(), 3);
}

#[test]
fn a_damaged_quorum_state_is_refused_by_name() {
    let data = tempdir().unwrap();
    assert_eq!(serve(data.path(), &["--create", "t"]).signal("-INT"), Some(0));
    std::fs::write(data.path().join("broker-1/__cluster_metadata-0/quorum-state"), "").unwrap();
    let output = command(&["--listen", "127.0.0.1:0", "--data", data.path().to_str().unwrap()]).output().unwrap();
    assert_eq!((output.status.code(), output.stdout.as_slice()), (Some(1), &b""[..]));
    let error = err(&output);
    for part in ["broker-1/__cluster_metadata-0/quorum-state", "the file is empty", "restore the file"] {
        assert!(error.contains(part), "{error}");
    }
}

#[test]
fn a_refused_log_ends_the_start_before_ready() {
    let data = tempdir().unwrap();
    let served = serve(data.path(), &["--create", "t"]);
    assert_eq!(at_last(&served.bootstrap, |broker| produce(broker, "a")), 0);
    assert_eq!(served.signal("-INT"), Some(0));
    let log = data.path().join("broker-1/t-0/00000000000000000000.log");
    std::fs::write(&log, "").unwrap();
    let output = command(&["--listen", "127.0.0.1:0", "--data", data.path().to_str().unwrap()]).output().unwrap();
    assert_eq!((output.status.code(), output.stdout.as_slice()), (Some(1), &b""[..]));
    assert!(err(&output).contains("t-0"), "{}", err(&output));
}

#[cfg(feature = "registry")]
#[test]
fn a_registry_refuses_a_topic_with_retention() {
    let run = |more: &[&str]| {
        let arguments = [&["--listen", "127.0.0.1:0", "--registry", "127.0.0.1:0"], more, &["--", "true"]].concat();
        command(&arguments).output().unwrap()
    };
    let refused = run(&["--create", "_schemas:1:1"]);
    assert!(!refused.status.success() && err(&refused).contains("set cleanup.policy=compact"), "{}", err(&refused));
    let taken = run(&[]);
    assert!(taken.status.success(), "{}", err(&taken));
}

#[test]
fn requests_whose_common_write_fails_are_not_acknowledged() {
    let data = tempdir().unwrap();
    // The system refuses to let a file grow beyond 100 blocks.
    let mut limited = Command::new("sh");
    limited.args([
        "-c",
        r#"trap '' XFSZ; ulimit -f 100; exec "$@" 2>/dev/null"#,
        "-",
        TRIBUNAL,
        "serve",
        "--brokers",
        "1",
    ]);
    limited.args(["--listen", "127.0.0.1:0", "--create", "t:1:1", "--data"]).arg(data.path()).stdout(Stdio::piped());
    let mut served = ready(limited);
    let (mut stream, request) = (TcpStream::connect(served.bootstrap[0]).unwrap(), produce_request("small", 1));
    let (ten, mut answers) = (encode_request(1, None, 9, &request).unwrap().repeat(10), 0);
    while (answers % 10 != 0 || stream.write_all(&ten).is_ok())
        && answer_to(&request, 9, &mut stream).and_then(acknowledged).is_some()
    {
        answers += 1;
    }
    assert!(answers > 100, "{answers}");
    assert_eq!(served.process.wait().unwrap().code(), Some(1));
    let log = std::fs::read(data.path().join("broker-1/t-0/00000000000000000000.log")).unwrap();
    assert!(Batches::new(log.into()).count() >= answers);
}

#[test]
fn metadata_can_wait_for_the_topic_that_it_creates() {
    let last_answer = |wait: &str, names: &[&str]| {
        let data = tempdir().unwrap();
        let served = serve(data.path(), &["--config", &format!("create_topic_timeout_ms={wait}")]);
        let ask = |name: &&str| {
            let topics = Some(vec![MetadataRequestTopic { name: Some(Str::from(*name)), ..Default::default() }]);
            let answer = try_call(served.bootstrap[0], 9, MetadataRequest { topics, ..Default::default() });
            let Some(ResponseBody::Metadata(answer)) = answer else { panic!("another answer") };
            (ErrorCode::from_code(answer.topics[0].error_code), answer.topics[0].partitions.len())
        };
        Vec::from_iter(names.iter().map(ask)).pop().unwrap()
    };
    assert_eq!(last_answer("30000", &["a.b"]), (ErrorCode::None, 1));
    // The second name collides with the first, so its request waits until the time is over.
    assert_eq!(last_answer("100", &["a.b", "a_b"]), (ErrorCode::UnknownTopicOrPartition, 0));
}
