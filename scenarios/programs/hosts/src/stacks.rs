//! Reads the stacks that runtimes print, and picks the frames that show where a program's own code stands.

use std::sync::LazyLock;

use regex_lite::Regex;
use tribunal_contract::{SortedSet, StableSort};
use tribunal_process::{ProcessStacks, Runtime, WORKING};
use tribunal_reports::Stack;
use tribunal_reports::secrets::mask;

use crate::Stacks;

/// The most threads that a finding shows for one moment, and the most frames of their own code.
const MOST_THREADS: usize = 4;
const OWN_FRAMES: usize = 5;
const LIBRARY_FOLDERS: [&str; 8] =
    ["/lib/python", "/lib64/python", "-packages/", "<frozen ", "node:", "/node_modules/", "/pkg/mod/", "/vendor/"];
const LIBRARY_PACKAGES: [&str; 16] = [
    "ch.qos.",
    "com.mysql.",
    "com.sun.",
    "com.zaxxer.",
    "io.micrometer.",
    "io.netty.",
    "java.",
    "jdk.",
    "kotlin",
    "org.apache.",
    "org.hibernate.",
    "org.junit.",
    "org.postgresql.",
    "org.springframework.",
    "scala.",
    "sun.",
];

/// Each thread's name and frames. A JVM also says which locks a frame has or waits for.
pub(crate) fn threads(process: &ProcessStacks) -> Vec<(String, Vec<String>)> {
    let (mut all, mut function) = (Vec::<(String, Vec<String>)>::new(), "");
    let is_go = process.runtime == Some(Runtime::Go);
    for line in process.printed.lines() {
        let frames = all.last_mut().map(|(_, frames)| frames);
        match (line.strip_prefix('\t'), frames) {
            (Some(file), Some(frames)) if is_go && !function.starts_with("created by") => {
                let name = function.rsplit_once('(').map_or(function, |(name, _)| name);
                frames.push(format!(
                    "{name} ({})",
                    file.split(" +0x").next().unwrap_or(file).split(" fp=").next().unwrap_or(file)
                ));
            }
            (Some(frame), Some(frames)) if !is_go => match frame.strip_prefix("- waiting to lock") {
                Some(lock) => {
                    frames.iter_mut().rev().take(1).for_each(|last| *last += &format!(", waiting to lock{lock}"))
                }
                None => frames.extend(frame.strip_prefix("at ").map(|frame| frame.trim_end().to_owned())),
            },
            _ if let Some((start, state)) = line.strip_prefix("goroutine ").and_then(|rest| rest.split_once('[')) => {
                all.push((
                    format!(
                        "goroutine {} [{}",
                        start.split(' ').next().unwrap_or_default(),
                        state.trim_end_matches(':')
                    ),
                    Vec::new(),
                ));
            }
            _ if let Some((name, _)) = line.strip_prefix('"').and_then(|rest| rest.split_once('"')) => {
                all.push((
                    format!("{}{name}", if process.runtime == Some(Runtime::Jvm) { "thread " } else { "" }),
                    Vec::new(),
                ));
            }
            _ => function = line,
        }
    }
    all
}

fn short(frame: &str) -> String {
    let working = std::env::current_dir().ok().filter(|folder| folder.parent().is_some()).unwrap_or(WORKING.into());
    let relative = frame
        .replace("file://", "")
        .replace(&format!("{}/", working.display()), "")
        .replace(&format!("{WORKING}/"), "");
    format!("{:.200}", mask(&LIBRARY_ROOT.replace(&relative, "(")))
}

/// A test for the frames of a program's own code, among the stacks that its runtime has printed.
pub(crate) fn own_code(is_jvm: bool, printed: &str) -> impl Fn(&&String) -> bool + Copy {
    let go_root = printed.lines().find_map(|line| Some(line.strip_prefix('\t')?.split_once("runtime/proc.go")?.0));
    move |frame| match go_root {
        _ if is_jvm => !LIBRARY_PACKAGES.iter().any(|name| frame.starts_with(name)) && !frame.contains("$$"),
        // With -trimpath, only the path of a module has a dot before its first slash, and only that of a dependency has a version.
        Some("") => {
            let folder = frame.rsplit_once('(').and_then(|(_, file)| file.split_once('/'));
            frame.starts_with("main.") || !frame.contains("@v") && folder.is_some_and(|(first, _)| first.contains('.'))
        }
        root => !LIBRARY_FOLDERS.iter().chain(&root).any(|folder| frame.contains(folder)),
    }
}

/// The part of a frame's path before the name of its library.
static LIBRARY_ROOT: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\([^ ()]*(-packages|node_modules|/pkg/mod)/").expect("it is valid"));
static FILE_AND_LINE: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r#"([\w.-]+\.[a-z]+)(?::|", line )(\d+)"#).expect("it is valid"));

/// The files and lines of the innermost frames.
pub(crate) fn places<'f>(frames: impl Iterator<Item = &'f String>) -> Option<String> {
    let mut places = Vec::from_iter(
        frames.filter_map(|frame| FILE_AND_LINE.captures(frame)).map(|found| format!("{}:{}", &found[1], &found[2])),
    );
    places.dedup();
    places.truncate(2);
    (!places.is_empty()).then(|| places.join(", called from "))
}

/// The place of the program's own code in the last stack trace that it has printed.
pub fn place_of_last_trace(output: &str) -> Option<String> {
    let is_frame = |line: &&str| {
        ["File \"", "at ", "/"].iter().any(|start| line.trim_start().starts_with(start))
            && line.starts_with([' ', '\t'])
    };
    let last = output
        .lines()
        .rev()
        .skip_while(|line| !is_frame(line))
        .take_while(|line| line.starts_with([' ', '\t']) || line.ends_with(')'));
    let mut frames = Vec::from_iter(last.filter(is_frame).map(|line| line.trim().trim_start_matches("at ").to_owned()));
    frames.reverse();
    place_of_exception(frames)
}

pub(crate) fn is_in_library_folder(path: &str) -> bool {
    LIBRARY_FOLDERS.iter().any(|folder| path.contains(folder))
}

/// The name that a JVM gives the thread with this id.
pub(crate) fn name_of_jvm_thread(process: &ProcessStacks, thread: i32) -> Option<&str> {
    let ids = [format!(" nid={thread:#x} "), format!(" nid={thread} ")];
    let heading = process.printed.lines().find(|line| ids.iter().any(|id| line.contains(id)))?;
    heading.split('"').nth(1)
}

/// Where the program's own code makes the call that this thread is in. If a library's thread makes it, where that code stands meanwhile.
pub fn place_of_call(process: &ProcessStacks, thread: i32) -> Option<String> {
    let (all, is_own) = (threads(process), own_code(process.runtime == Some(Runtime::Jvm), &process.printed));

    let caller = all.iter().find(|(name, frames)| match process.runtime {
        Some(Runtime::Go) => {
            (name.contains("[syscall") || name.contains("[running"))
                && frames.iter().any(|frame| frame.starts_with("syscall."))
        }
        Some(Runtime::Jvm) => name_of_jvm_thread(process, thread) == name.strip_prefix("thread "),
        _ => true,
    });
    let own = caller.and_then(|(_, frames)| places(frames.iter().filter(is_own)));
    own.map(|place| format!("at {place}")).or_else(|| {
        let (_, frames) = all.iter().rev().max_by_key(|(_, frames)| frames.iter().filter(is_own).count())?;
        Some(format!("while the app is at {}", places(frames.iter().filter(is_own))?))
    })
}

/// The program's own frames in a stack trace that it has logged. Only Python has the innermost last.
pub(crate) fn place_of_exception(mut trace: Vec<String>) -> Option<String> {
    if trace.iter().any(|line| line.starts_with("File \"")) {
        trace.reverse();
    }
    let is_own = own_code(trace.iter().any(|line| line.contains(".java:")), "");
    Some(format!("at {}", places(trace.iter().filter(|line| is_own(line) && !line.contains("/go/src/")))?))
}

/// The threads that are in a program's own code, with the most of it first. Each has its innermost frame, and the call from its own code.
pub fn summary(stacks: &Stacks, when: &str) -> Vec<Stack> {
    let (mut found, mut seen) = (Vec::new(), SortedSet::new());
    for (role, process) in stacks {
        let is_own = own_code(process.runtime == Some(Runtime::Jvm), &process.printed);
        let mut threads = threads(process);
        // A shell that has only started the program says nothing.
        if threads.is_empty() && !process.calls.iter().all(|call| call.contains("`wait")) {
            threads.push((process.program.clone(), process.calls.clone()));
        }
        for (name, frames) in threads.into_iter().filter(|(_, frames)| !frames.is_empty()) {
            let (own, first) = (frames.iter().filter(is_own), frames.iter().position(|frame| is_own(&frame)));
            let inner = first.map_or(SortedSet::from_iter(0..frames.len().min(2 * OWN_FRAMES)), |first| {
                [0, first.saturating_sub(1)].into_iter().filter(|at| *at < first).collect()
            });
            let stack = Stack {
                title: format!("{role} {when}, {name}"),
                frames: inner
                    .into_iter()
                    .map(|at| &frames[at])
                    .chain(own.clone().take(OWN_FRAMES))
                    .map(|frame| short(frame))
                    .collect(),
            };
            found.extend(seen.insert(stack.frames.clone()).then(|| ((own.count(), frames.len()), stack)));
        }
    }
    found.stable_sort_by_key(|(weight, _)| std::cmp::Reverse(*weight));
    let shown = found.iter().filter(|((own, _), _)| *own > 0).count().clamp(1, MOST_THREADS);
    found.into_iter().take(shown).map(|(_, stack)| stack).collect()
}

/// All stacks as their runtimes have printed them, and the system calls of all threads.
pub fn full_text(stacks: &Stacks) -> String {
    let texts = stacks.iter().map(|(role, process)| {
        let printed = match (process.printed.trim(), process.runtime) {
            ("", Some(_)) => {
                "its runtime has printed no stacks, for example because a fault holds up one of its threads"
            }
            (printed, _) => printed,
        };
        format!("threads of {role} ({}):\n{printed}\n\n{}\n\n", process.program, process.calls.join("\n"))
    });
    mask(&String::from_iter(texts)).into_owned()
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_printed_trace_gives_the_innermost_place_of_own_code() {
        for (printed, place) in [
            (
                "Traceback:\n  File \"a.py\", line 9\n    f()\n  File \"a.py\", line 3\n  File \"/lib/python3/j.py\", line 1\nTypeError",
                "a.py:3, called from a.py:9",
            ),
            ("E\n\tat old.O.f(O.java:1)\nE\n\tat java.util.L.get(L.java:7)\n\tat shop.A.f(A.java:3)\nbye", "A.java:3"),
            (
                "goroutine 1 [running]:\nmain.f()\n\t/s/a.go:3 +0x1\nmain.main()\n\t/s/a.go:9 +0x1",
                "a.go:3, called from a.go:9",
            ),
        ] {
            assert_eq!(super::place_of_last_trace(printed), Some(format!("at {place}")));
        }
    }
}
