//! Finds the code that is calling a Kafka client, and whether that is a test or the application.
//!
//! A client counts as the test's only if the test's code calls the library directly. In doubt it is the application's, because
//! a client that is wrongly spared hides the application's bugs.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use regex_lite::Regex;
use tribunal_contract::SortedSet;
use tribunal_process::{ProcessStacks, Runtime};

use crate::stacks::{is_in_library_folder, name_of_jvm_thread, own_code, places, threads};

macro_rules! patterns {
    ($($(#[$doc:meta])* $name:ident = $text:literal;)*) => {
        $($(#[$doc])* static $name: LazyLock<Regex> = LazyLock::new(|| Regex::new($text).expect("the pattern is valid"));)*
    };
}

patterns! {
    /// The path of a test's source or class file, relative to the project.
    OF_TEST = r"(^|/)(tests?|__tests__|e2e|test-classes|testutils?)/|(^|/)(conftest|test_[^/]*|[^/]*[._-](test|spec))\.\w+$";
    /// A frame of a Kafka library.
    OF_KAFKA = r"^org\.(apache|springframework)\.kafka\.|-packages/(aiokafka|confluent_kafka|kafka)/|/kafkajs/|/sarama@|/kafka-go@|/franz-go@|/confluent-kafka-go";
    /// The frames of such a library that belong to a producer, to a consumer, and to a commit.
    IN_PRODUCER = r"(?i)produc|KafkaTemplate|\(\*Writer\)|Flush";
    IN_CONSUMER = r"(?i)consumer|\(\*Reader\)|\.Poll";
    IN_COMMIT = r"(?i)commit";
    /// The outermost of them, if it waits for earlier sends.
    IN_FLUSH = r"(?i)^[^ ]*\b(close|flush|stop)\b";
    /// The source of a call that commits offsets.
    COMMITS = r"\.commit(Offsets)?\(";
    /// The source of a call that sends a record.
    SENDS = r"\.(produce|send_and_wait|Produce|ProduceSync|SendMessages?|WriteMessages)\(|(?i:produc\w*\W{0,3})\.(send|sendBatch|Input)\(|\.send(Batch)?\(\s*\{\s*topic|\.send\([^()\n]*,\s*(value=|key=|b[\x22'])|\.send\(\s*[\x22'][\w.-]+[\x22'],";
    /// The source of a call in which Python waits for librdkafka's producer, and for its consumer. Such calls have no frame.
    AWAITS_SENDS = r"\.(flush|commit_transaction)\(|(?i:produc\w*)\.poll\(";
    AWAITS_RECORDS = r"\.(consume|poll|get_watermark_offsets)\(";
    /// The source of a call in which Node awaits the join of a consumer.
    JOINS = r"(?i:consumer\w*\W{0,3})\.run\(|\.run\(\s*\{\s*(each|autoCommit)";
    /// The first line of a named function in Python or Go.
    BEGINS_FUNCTION = r"^\s*(async )?def |^func ";
    /// The name of the function in a frame of Node.
    NODE_FUNCTION = r"^(?:async )?(?:[\w$]+\.)*([\w$]+) [(\[]";
    /// The file and the line of a frame.
    FILE_AND_LINE = r"(?:file://)?([^\s()]+\.\w+):(\d+)";
}

/// The heading of Node's waiting functions, which are no stack.
const WAITING_IN_NODE: &str = "async functions that wait";

/// What a client does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// It commits offsets.
    Commit,
    /// It reads, or is the member of a group.
    Consumer,
    /// It writes.
    Producer,
}

/// The user's code that calls a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallingCode {
    /// Whether it belongs to a test.
    pub is_of_test: bool,
    /// Such as `orders.py:14, called from shop.py:30`.
    pub place: String,
    /// Whether that place only waits for sends that were made elsewhere, as a `flush` does.
    pub awaits_sends: bool,
}

impl CallingCode {
    fn at(file: &Path, line: usize) -> CallingCode {
        CallingCode { is_of_test: is_test_file(file), place: place_in(file, line), awaits_sends: false }
    }
}

/// The code that is in a call of this side while `thread` sends a request. Most libraries send from threads of their own, so each
/// thread in such a call is a candidate. `files` are those that the run has read.
pub fn calling_code(process: &ProcessStacks, thread: i32, side: Side, files: &[PathBuf]) -> Vec<CallingCode> {
    let Some(runtime) = process.runtime else { return Vec::new() };
    let mut threads = threads(process);
    // Java's consumer sends from the thread that polls it, so other threads are in calls of other consumers.
    if runtime == Runtime::Jvm && side != Side::Producer {
        let sender = name_of_jvm_thread(process, thread);
        threads.retain(|(name, _)| name.strip_prefix("thread ") == sender);
    }
    let stacks = threads.iter().filter(|(name, _)| !name.starts_with(WAITING_IN_NODE));
    let on_stacks = Vec::from_iter(stacks.filter_map(|(_, frames)| call_of_thread(process, frames, side, files)));
    if !on_stacks.is_empty() {
        return on_stacks;
    }
    if runtime == Runtime::Node {
        // A library that sends from a queue has no caller on its stack.
        let waiting = threads.iter().flat_map(|(_, frames)| frames).filter(|frame| !is_in_library_folder(frame));
        return waiting.filter_map(|frame| awaited_in_node(frame, side)).collect();
    }
    if side != Side::Producer {
        return Vec::new();
    }
    threads.iter().filter_map(|(_, frames)| send_before_wait(process, frames)).collect()
}

/// The place of the application's send, if its source files have only one. A send that nobody awaits is on no stack.
pub fn only_send(files: &[PathBuf]) -> Option<String> {
    let mut sends = Vec::new();
    for file in SortedSet::from_iter(files.iter().filter_map(|file| own_source(file))) {
        if is_test_file(&file) {
            continue;
        }
        let text = tribunal_text::read(&file).unwrap_or_default();
        sends.extend(lines_of_sends(&text).into_iter().map(|line| place_in(&file, line)));
    }
    <[String; 1]>::try_from(sends).ok().map(|[only]| only)
}

/// The file in the working folder with the source of what a run has read.
fn own_source(file: &Path) -> Option<PathBuf> {
    let is_in_project = file.starts_with(std::env::current_dir().ok()?);
    if !is_in_project || is_in_library_folder(file.to_str()?) {
        return None;
    }
    match file.extension()?.to_str()? {
        // Python reads only the compiled form of a file that has not changed.
        "pyc" => {
            let module = file.file_name()?.to_str()?.split('.').next()?;
            Some(file.parent()?.with_file_name(format!("{module}.py")))
        }
        "cjs" | "go" | "js" | "mjs" | "py" | "ts" => Some(file.to_owned()),
        _ => None,
    }
}

/// The innermost frame of the user's code, if it is in a call of this side.
fn call_of_thread(process: &ProcessStacks, frames: &[String], side: Side, files: &[PathBuf]) -> Option<CallingCode> {
    let is_own = own_code(false, &process.printed);
    let own_file = |frame: &String| match process.runtime {
        Some(Runtime::Jvm) => class_file(frame, files),
        _ => file_and_line(frame).filter(|_| is_own(&frame)).map(|(file, _)| file),
    };
    let (depth, file) = frames.iter().enumerate().find_map(|(depth, frame)| Some((depth, own_file(frame)?)))?;
    let (called, callers) = frames.split_at(depth);
    let is_of_test = is_test_file(&file);
    let innermost = match called.last() {
        Some(callee) => {
            // What looks like another library may be the application, installed as a package.
            let is_indirect_call_of_test = is_of_test && !OF_KAFKA.is_match(callee);
            if !is_in_client(called, side) || is_indirect_call_of_test {
                return None;
            }
            let awaits_sends = side == Side::Producer && IN_FLUSH.is_match(callee);
            CallingCode { is_of_test, place: callers[0].clone(), awaits_sends }
        }
        // The innermost frame is the user's, so Python is in a function of librdkafka.
        None => call_of_librdkafka(&callers[0], side)?,
    };
    if is_typescript(&file) {
        let place = file.file_name()?.display().to_string();
        return awaited_in_node(&callers[0], side).or(Some(CallingCode { place, ..innermost }));
    }
    let innermost = with_send_instead_of_flush(innermost, &callers[0]);
    let outer = callers[1..].iter().filter(|frame| own_file(frame).is_some());
    Some(CallingCode { place: places([&innermost.place].into_iter().chain(outer))?, ..innermost })
}

fn is_in_client(frames: &[String], side: Side) -> bool {
    let of_side = match side {
        Side::Commit => &IN_COMMIT,
        Side::Consumer => &IN_CONSUMER,
        Side::Producer => &IN_PRODUCER,
    };
    frames.iter().any(|frame| OF_KAFKA.is_match(frame) && of_side.is_match(frame))
}

/// The call of this side on the line of a Python frame.
fn call_of_librdkafka(frame: &str, side: Side) -> Option<CallingCode> {
    let (file, line) = file_and_line(frame)?;
    let text = tribunal_text::read(&file).ok()?;
    let source = text.lines().nth(line.checked_sub(1)?)?;
    let awaits_sends = AWAITS_SENDS.is_match(source);
    let is_in_producer = awaits_sends || SENDS.is_match(source);
    // A test that sends nothing itself flushes the application's producer.
    let is_for_application = is_test_file(&file) && !SENDS.is_match(&text);
    let is_of_side = match side {
        Side::Commit => COMMITS.is_match(source),
        Side::Consumer => !is_in_producer && AWAITS_RECORDS.is_match(source),
        Side::Producer => is_in_producer && !is_for_application,
    };
    is_of_side.then(|| CallingCode { awaits_sends, ..CallingCode::at(&file, line) })
}

/// Moves a `flush` to the send before it in its function, or else to the only send in its file.
fn with_send_instead_of_flush(call: CallingCode, frame: &str) -> CallingCode {
    let find_send = || {
        let (file, line) = file_and_line(frame)?;
        let text = tribunal_text::read(&file).ok()?;
        let only_one = || <[usize; 1]>::try_from(lines_of_sends(&text)).ok().map(|[only]| only);
        Some(CallingCode::at(&file, last_send_in_function(&text, line).or_else(only_one)?))
    };
    if call.awaits_sends { find_send().unwrap_or(call) } else { call }
}

fn lines_of_sends(source: &str) -> Vec<usize> {
    SENDS.find_iter(source).map(|send| line_at(source, send.start())).collect()
}

/// The application's send whose result a thread awaits in the same function, as on a channel. A test that has sent its input
/// waits in the same way while the application sends, so its sends do not count.
fn send_before_wait(process: &ProcessStacks, frames: &[String]) -> Option<CallingCode> {
    let innermost_own = frames.iter().find(own_code(false, &process.printed))?;
    let (file, line) = file_and_line(innermost_own).filter(|(file, _)| !is_test_file(file))?;
    let send = last_send_in_function(&tribunal_text::read(&file).ok()?, line)?;
    Some(CallingCode::at(&file, send))
}

/// The last line of a function in Python or Go, up to this one, that sends a record.
fn last_send_in_function(source: &str, line: usize) -> Option<usize> {
    let lines_so_far = Vec::from_iter((1..=line).zip(source.lines()));
    let backwards = lines_so_far.into_iter().rev();
    let mut in_function = backwards.take_while(|(_, text)| !BEGINS_FUNCTION.is_match(text));
    in_function.find(|(_, text)| SENDS.is_match(text)).map(|(number, _)| number)
}

/// The call of this side in the function of a frame. Of one that waits, Node shows only where it begins.
fn awaited_in_node(frame: &str, side: Side) -> Option<CallingCode> {
    let (file, mut first_line) = file_and_line(frame)?;
    let text = tribunal_text::read(&file).ok()?;
    if is_typescript(&file) {
        first_line = line_of_definition(&text, frame).unwrap_or(first_line);
    }
    let function = block_from(&text, first_line)?;
    let call = match side {
        Side::Commit => COMMITS.find(&function)?,
        Side::Consumer => JOINS.find(&function)?,
        Side::Producer => SENDS.find(&function)?,
    };
    let line = first_line + line_at(&function, call.start()) - 1;
    Some(CallingCode::at(&file, line))
}

/// Its frames have the lines of the compiled code.
fn is_typescript(file: &Path) -> bool {
    file.extension().is_some_and(|extension| ["cts", "mts", "ts", "tsx"].map(OsStr::new).contains(&extension))
}

/// The line at which a source defines the async function of a frame.
fn line_of_definition(source: &str, frame: &str) -> Option<usize> {
    let name = regex_lite::escape(&NODE_FUNCTION.captures(frame)?[1]);
    let definition = Regex::new(&format!(r"\basync (function )?{name}\s*[(<]|\b{name}\s*[=:]\s*async\b")).ok()?;
    Some(line_at(source, definition.find(source)?.start()))
}

/// A line, and the lines after it that are indented further or continue its parameters.
fn block_from(text: &str, line: usize) -> Option<String> {
    let indentation = |line: &str| line.len() - line.trim_start().len();
    let mut lines = text.lines().skip(line.checked_sub(1)?);
    let head = lines.next()?;
    let is_inside = |line: &&str| {
        let ends_parameters = line.trim_start().starts_with([')', '}']) && line.trim_end().ends_with('{');
        line.trim().is_empty() || ends_parameters || indentation(line) > indentation(head)
    };
    Some(Vec::from_iter([head].into_iter().chain(lines.take_while(is_inside))).join("\n"))
}

/// The file of a frame's class, unless that is in an archive, as the classes of libraries are.
fn class_file(frame: &str, files: &[PathBuf]) -> Option<PathBuf> {
    let (method, _) = frame.split_once('(')?;
    let (class, _) = method.rsplit_once('.')?;
    let path = format!("{}.class", class.replace('.', "/"));
    files.iter().find(|file| file.ends_with(&path)).cloned()
}

fn file_and_line(frame: &str) -> Option<(PathBuf, usize)> {
    let found = FILE_AND_LINE.captures(frame)?;
    Some((found[1].into(), found[2].parse().ok()?))
}

/// The folders above the project say nothing, although one may be called `test`.
fn is_test_file(file: &Path) -> bool {
    let project = std::env::current_dir().unwrap_or_default();
    let name = file.file_name().map_or(file, Path::new);
    OF_TEST.is_match(&file.strip_prefix(project).unwrap_or(name).to_string_lossy())
}

/// The number of the line with this byte, from 1.
fn line_at(text: &str, byte: usize) -> usize {
    1 + text[..byte].matches('\n').count()
}

fn place_in(file: &Path, line: usize) -> String {
    format!("{}:{line}", file.file_name().unwrap_or_default().display())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(runtime: Runtime, printed: &str, side: Side, files: &[&str]) -> Option<(bool, String)> {
        let (runtime, printed) = (Some(runtime), printed.to_owned());
        let process = ProcessStacks { program: String::new(), runtime, printed, calls: Vec::new() };
        let project = std::env::current_dir().unwrap();
        let files = Vec::from_iter(files.iter().map(|file| project.join(file)));
        calling_code(&process, 7, side, &files).pop().map(|code| (code.is_of_test, code.place))
    }

    #[test]
    fn the_innermost_class_of_the_project_owns_a_java_client() {
        let files = ["target/classes/shop/Orders.class", "target/test-classes/shop/OrdersTest.class"];
        let send = "\"main\" nid=7 \n\tat org.apache.kafka.clients.producer.KafkaProducer.send(KafkaProducer.java:9)\n";
        let test = "\tat shop.OrdersTest.sends(OrdersTest.java:20)\n";
        let through = |frame: &str, side| found(Runtime::Jvm, &format!("{send}{frame}{test}"), side, &files);
        assert_eq!(through("", Side::Producer), Some((true, "OrdersTest.java:20".into())));
        assert_eq!(through("", Side::Consumer), None);
        let of_application = Some((false, "Orders.java:5, called from OrdersTest.java:20".into()));
        assert_eq!(through("\tat shop.Orders.place(Orders.java:5)\n", Side::Producer), of_application);
        assert_eq!(through("\tat other.Module.place(Module.java:5)\n", Side::Producer), None);
    }

    #[test]
    fn a_flush_in_python_stands_for_the_send_before_it() {
        let folder = tempfile::tempdir().unwrap();
        let flushing = |name: &str, send: &str| {
            let file = folder.path().join(name);
            std::fs::write(&file, format!("def place():\n    {send}\n    p.flush()\n")).unwrap();
            found(Runtime::Python, &format!("\"thread\"\n\tat place ({}:3)\n", file.display()), Side::Producer, &[])
        };
        assert_eq!(flushing("shop.py", "p.produce('t')"), Some((false, "shop.py:2".into())));
        assert_eq!(flushing("test_shop.py", "p.produce('t')"), Some((true, "test_shop.py:2".into())));
        assert_eq!(flushing("test_shop.py", "shop.place(p)"), None);
        assert_eq!(flushing("shop.py", "p.produce('t')\ndef close(): p.flush()"), Some((false, "shop.py:2".into())));
    }

    #[test]
    fn a_waiting_function_of_node_owns_only_the_calls_in_its_body() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("shop.js");
        let text =
            "async function serve() {\n  await place();\n}\nasync function place() {\n  await producer.send(a);\n}\n";
        std::fs::write(&file, text).unwrap();
        let waiting = |line| {
            found(
                Runtime::Node,
                &format!("\"{WAITING_IN_NODE}\"\n\tat f ({}:{line})\n", file.display()),
                Side::Producer,
                &[],
            )
        };
        assert_eq!([waiting(1), waiting(4)], [None, Some((false, "shop.js:5".into()))]);
    }

    #[test]
    fn a_frame_of_typescript_gets_the_line_of_its_source() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("shop.ts");
        let text = "class Shop {\n  async audit() {\n    await this.producer.send(a);\n  }\n  \
                    async place(): Promise<void> {\n    await this.producer.send(b);\n  }\n}\n";
        std::fs::write(&file, text).unwrap();
        let library = "\tat async send (/node_modules/kafkajs/src/producer/index.js:9:1)";
        let stack = format!("\"main thread\"\n{library}\n\tat async Shop.place ({}:3:9)\n", file.display());
        assert_eq!(found(Runtime::Node, &stack, Side::Producer, &[]), Some((false, "shop.ts:6".into())));
    }

    #[test]
    fn a_goroutine_that_awaits_its_callback_stands_for_its_send() {
        let folder = tempfile::tempdir().unwrap();
        let waiting_in = |name: &str| {
            let file = folder.path().join(name);
            std::fs::write(&file, "func place() error {\n\tclient.Produce(ctx, a, done)\n\treturn <-result\n}\n")
                .unwrap();
            let stack = format!("goroutine 1 [chan receive]:\nshop.place()\n\t{}:3 +0x1\n", file.display());
            found(Runtime::Go, &stack, Side::Producer, &[])
        };
        assert_eq!([waiting_in("shop.go"), waiting_in("shop_test.go")], [Some((false, "shop.go:2".into())), None]);
    }
}
