//! The system calls of a run with their results, to name the first one at which two runs differ.

use std::fmt::Write;

use tribunal_contract::Time;

/// The number of calls that are kept, at 40 bytes each.
const LIMIT: usize = 1_000_000;

/// The completed system calls of a run, in order.
#[derive(Clone, Debug, Default)]
pub struct CallLog {
    /// The descriptions of threads, and of calls with the file that they concern.
    texts: Vec<String>,
    calls: Vec<Entry>,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    at: Time,
    /// Places in `texts`.
    thread: u32,
    call: u32,
    result: i64,
    /// A hash of the bytes that the call has read or written.
    data: u64,
}

impl CallLog {
    /// Stores a description, and returns its number.
    pub(crate) fn describe(&mut self, text: &str) -> u32 {
        self.texts.push(text.replace(char::is_control, " "));
        self.texts.len() as u32 - 1
    }

    #[cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), expect(dead_code))]
    pub(crate) fn push(&mut self, at: Time, (thread, call): (u32, u32), result: i64, data: u64) {
        if self.calls.len() < LIMIT {
            self.calls.push(Entry { at, thread, call, result, data });
        }
    }

    #[cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), expect(dead_code))]
    pub(crate) fn bytes(&self) -> u64 {
        size_of_val(&self.calls[..]) as u64
    }

    /// The log as text: the descriptions, an empty line, and a line for each call.
    pub fn to_text(&self) -> String {
        let mut text = String::from_iter(self.texts.iter().map(|description| format!("{description}\n")));
        for Entry { at, thread, call, result, data } in &self.calls {
            _ = write!(text, "\n{} {thread} {call} {result} {data}", at.0);
        }
        text
    }

    /// Reads the text of [`CallLog::to_text`]. `None` if it is damaged.
    pub fn from_text(text: &str) -> Option<CallLog> {
        let (mut log, mut lines) = (CallLog::default(), text.lines());
        for line in lines.by_ref().take_while(|line| !line.is_empty()) {
            log.describe(line);
        }
        for line in lines {
            let [at, thread, call, result, data] = Vec::from_iter(line.split(' '))[..] else { return None };
            let place = |word: &str| word.parse().ok().filter(|place| (*place as usize) < log.texts.len());
            let (at, thread, call) = (Time(at.parse().ok()?), place(thread)?, place(call)?);
            log.calls.push(Entry { at, thread, call, result: result.parse().ok()?, data: data.parse().ok()? });
        }
        Some(log)
    }

    /// A sentence that names the first call at which another run differs, with its process and thread.
    pub fn first_difference(&self, other: &CallLog) -> Option<String> {
        let (first, second) = (self.entries(), other.entries());
        let place = first.clone().zip(second.clone()).take_while(|(a, b)| a == b).count();
        let what = match (first.clone().nth(place), second.clone().nth(place)) {
            (None, None) => return None,
            (Some(a), Some(b)) if (a.1, a.2) != (b.1, b.2) => {
                format!("{} calls {} in one run, and {} calls {} in the other", a.1, a.2, b.1, b.2)
            }
            (Some(a), Some(b)) if a.3 != b.3 => {
                format!("{} of {} returns {} in one run and {} in the other", a.2, a.1, a.3, b.3)
            }
            (Some(a), Some(b)) if a.4 != b.4 => format!("{} of {} has other data", a.2, a.1),
            (Some(a), Some(_)) => format!("{} of {} comes after another number of clock readings", a.2, a.1),
            (Some(only), None) | (None, Some(only)) => format!("only one run has {} of {}", only.2, only.1),
        };
        Some(format!("the first system call that differs is number {}: {what}", place + 1))
    }

    fn entries(&self) -> impl Iterator<Item = (Time, &str, &str, i64, u64)> + Clone {
        let text = |place: u32| self.texts[place as usize].as_str();
        self.calls.iter().map(move |one| (one.at, text(one.thread), text(one.call), one.result, one.data))
    }
}
