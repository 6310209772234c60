//! Has runtimes print the stacks of their threads. That changes or ends their processes, so it is the last thing in a run.
//!
//! A JVM and Go do it at a signal. Python and Node run a script, which one of their threads gets through their embedding API.

use std::fs::File;
use std::path::Path;
use std::time::Duration;

use object::read::elf::ElfFile64;
use object::{Endianness, Object, ObjectKind, ObjectSymbol, ReadCache};
use tribunal_contract::{SortedMap, Time};

use super::calls::{Signal, lookup};
use super::objects::{Descriptor, Endpoint, Family, Peer};
use super::schedule::STOPS_THE_JVM;
use super::tracee::Tracee;
use super::x86_64::Operand::{self, Holding, Number, Result, Space};
use super::x86_64::{TRAP, WAIT_FOR_EVER, calling_code};
use super::{Id, Processes};
use crate::{Event, Output, ProcessStacks, Runtime, Tree};

/// The simulated nanoseconds that a runtime gets.
const PRINTS_WITHIN: u64 = 500_000_000;
/// A snapshot of Node's heap takes seconds.
const SCRIPT_SPIN_LIMIT: Duration = Duration::from_secs(30);
/// What follows the stacks of a script, and those of a JVM.
const ENDS: [&str; 2] = ["end of the stacks", "JNI global ref"];

const PYTHON_RUN: &str = "PyRun_SimpleStringFlags";
const V8_ISOLATE: &str = "_ZN2v87Isolate10GetCurrentEv";

/// The addresses of the functions that an interpreter exports.
type Functions = SortedMap<String, u64>;
type Calls = Vec<(&'static str, Vec<Operand>)>;

/// The calls that run the script at an address, and those that make a busy interpreter call a function as soon as it can.
/// They may write to the memory at `zeros`.
fn calls_for(runtime: Runtime, script: u64, function: u64, zeros: u64) -> [Calls; 2] {
    if runtime == Runtime::Python {
        return [
            vec![("PyGILState_Ensure", vec![]), (PYTHON_RUN, vec![Number(script), Number(0)])],
            vec![("Py_AddPendingCall", vec![Number(function), Number(0)])],
        ];
    }
    [
        vec![
            (V8_ISOLATE, vec![]),
            // V8 no longer exports the constructor of a handle scope. Of its environment, this function needs only the isolate.
            ("napi_open_handle_scope", vec![Holding(zeros, 0), Space]),
            ("_ZN2v87Isolate17GetCurrentContextEv", vec![Result(0)]),
            (
                "_ZN2v86String11NewFromUtf8EPNS_7IsolateEPKcNS_13NewStringTypeEi",
                vec![Result(0), Number(script), Number(0), Number(u64::MAX)],
            ),
            (
                "_ZN2v86Script7CompileENS_5LocalINS_7ContextEEENS1_INS_6StringEEEPNS_12ScriptOriginE",
                vec![Result(2), Result(3), Number(0)],
            ),
            ("_ZN2v86Script3RunENS_5LocalINS_7ContextEEE", vec![Result(4), Result(2)]),
        ],
        vec![
            (V8_ISOLATE, vec![]),
            ("_ZN2v87Isolate16RequestInterruptEPFvPS0_PvES2_", vec![Result(0), Number(function), Number(0)]),
        ],
    ]
}

/// The interpreter in a program or library that is loaded at `start`.
fn interpreter_in(path: &Path, start: u64) -> Option<(Runtime, Functions)> {
    let cache = ReadCache::new(File::open(path).ok()?);
    let file = ElfFile64::<Endianness, _>::parse(&cache).ok()?;
    let base = if file.kind() == ObjectKind::Dynamic { start } else { 0 };
    let defined = file.dynamic_symbols().filter(ObjectSymbol::is_definition);
    let functions =
        Functions::from_iter(defined.filter_map(|one| Some((one.name().ok()?.to_owned(), base + one.address()))));
    if functions.contains_key(PYTHON_RUN) {
        return Some((Runtime::Python, functions));
    }
    functions.contains_key(V8_ISOLATE).then_some((Runtime::Node, functions))
}

/// Reads the program through its process, because its path may be gone. `go test` builds it in a temporary folder.
fn is_go(process: Tracee) -> bool {
    let Ok(program) = File::open(format!("/proc/{}/exe", process.0)) else { return false };
    let cache = ReadCache::new(program);
    ElfFile64::<Endianness, _>::parse(&cache).is_ok_and(|file| file.section_by_name(".go.buildinfo").is_some())
}

impl Processes {
    /// Where the processes of a tree stand. No program may run afterwards.
    pub fn take_stacks(&mut self, tree: Tree) -> Vec<ProcessStacks> {
        self.watchers.of_trees.clear();
        self.hosts.iter_mut().for_each(|host| host.busy_until = 0);
        self.trees[tree.0].is_paused = false;
        self.members(tree).into_iter().filter_map(|process| self.stacks_of(process)).collect()
    }

    /// The same for the process of a thread that has just entered a call.
    pub(super) fn stacks_at_call(&mut self, thread: Id) -> Option<ProcessStacks> {
        self.hosts.iter_mut().for_each(|host| host.busy_until = 0);
        self.watched.paused = [thread].into();
        // Its turn had taken it out of the queue.
        self.scheduler.ready.push(thread);
        self.stacks_of(self.threads[thread].process)
    }

    fn stacks_of(&mut self, process: Id) -> Option<ProcessStacks> {
        let threads = self.threads_of(process);
        let program = self.threads[*threads.first()?].name.clone();
        let calls = threads.iter().map(|thread| self.describe_call(*thread)).collect();
        let runtime = self.runtime_of(&threads);
        let asked =
            runtime.as_ref().and_then(|(runtime, functions)| self.ask_for_stacks(*runtime, functions, &threads));
        let printed = asked.map(|()| self.await_stacks(process)).unwrap_or_default();
        Some(ProcessStacks { program, runtime: runtime.map(|(runtime, _)| runtime), printed, calls })
    }

    fn describe_call(&mut self, id: Id) -> String {
        self.current = id;
        let (name, registers) = (self.thread().name.clone(), self.thread().call.as_ref().map(|call| call.registers));
        match registers.and_then(|call| Some((lookup(call.number())?.0, self.subject_of(call.arguments()[0])))) {
            Some((call, Some(subject))) if !call.contains("select") => {
                format!("thread {id} ({name}) is in `{call}` on {subject}")
            }
            Some((call, _)) => format!("thread {id} ({name}) is in `{call}`"),
            None => format!("thread {id} ({name}) is running"),
        }
    }

    fn runtime_of(&self, threads: &[Id]) -> Option<(Runtime, Functions)> {
        if threads.iter().any(|id| self.threads[*id].name == STOPS_THE_JVM) {
            return Some((Runtime::Jvm, Functions::new()));
        }
        let tracee = self.threads[threads[0]].tracee;
        if is_go(tracee) {
            return Some((Runtime::Go, Functions::new()));
        }
        let mut regions = super::snapshot::regions(tracee).ok()?.into_iter();
        regions.find_map(|(region, _)| {
            interpreter_in(&region.source.filter(|(file, offset)| *offset == 0 && file.is_file())?.0, region.start)
        })
    }

    fn ask_for_stacks(&mut self, runtime: Runtime, functions: &Functions, threads: &[Id]) -> Option<()> {
        let find =
            |is_meant: &dyn Fn(&super::Thread) -> bool| threads.iter().copied().find(|id| is_meant(&self.threads[*id]));
        let paused = threads.iter().copied().find(|id| self.watched.paused.contains(id));
        self.current = match runtime {
            // Go prints no stack of a goroutine that runs on another thread.
            Runtime::Go => find(&|thread| thread.call.is_none()).or_else(|| {
                find(&|thread| thread.call.as_ref().is_some_and(|call| call.registers.number() == libc::SYS_futex))
            }),
            Runtime::Jvm => find(&|thread| thread.name == STOPS_THE_JVM),
            Runtime::Node => None,
            Runtime::Python => paused,
        }
        .unwrap_or(threads[0]);
        for id in threads {
            // A busy thread must reach a safepoint, or give up the interpreter's lock.
            let thread = &mut self.threads[*id];
            thread.held_until = if paused == Some(*id) { u64::MAX } else { thread.delayed_until };
        }
        (self.thread().held_until, self.thread().delayed_until) = (0, 0);
        match runtime {
            // More programs handle SIGQUIT than SIGABRT.
            Runtime::Go => self.signal_thread(self.current, Signal::from_outside(libc::SIGABRT)),
            Runtime::Jvm => self.signal_thread(self.current, Signal::from_outside(libc::SIGQUIT)),
            Runtime::Node => self.start_script(runtime, include_str!("stacks/node.js"), functions)?,
            Runtime::Python => self.start_script(runtime, include_str!("stacks/python.py"), functions)?,
        }
        Some(())
    }

    /// Makes the current thread leave its call, and run a script in its interpreter.
    fn start_script(&mut self, runtime: Runtime, script: &str, functions: &Functions) -> Option<()> {
        const PART: u64 = 8_192;
        let (id, thread) = (self.current, self.thread());
        let (tracee, spin) = (thread.tracee, std::mem::take(&mut thread.spin));
        let is_busy = thread.call.take().is_none() && (spin.computes.is_some() || spin.waits.is_some());
        let (registers, context) = (tracee.registers().ok()?, tracee.context().ok()?);
        let (access, flags) =
            (libc::PROT_READ | libc::PROT_WRITE | libc::PROT_EXEC, libc::MAP_PRIVATE | libc::MAP_ANON);
        let mapping = registers.at_bare_call().with_arguments([0, 4 * PART, access as u64, flags as u64, u64::MAX, 0]);
        let start = tracee.run_to_trap(&mapping.returning(libc::SYS_mmap)).ok()?;
        tracee.write(start + 2 * PART, script.as_bytes());
        for (calls, (address, end)) in calls_for(runtime, start + 2 * PART, start, start + 3 * PART)
            .into_iter()
            .zip([(start, WAIT_FOR_EVER), (start + PART, TRAP)])
        {
            let calls = Option::<Vec<_>>::from_iter(
                calls.into_iter().map(|(name, operands)| Some((*functions.get(name)?, operands))),
            )?;
            tracee.write(address, &[&calling_code(&calls), end].concat());
        }
        self.settings.spin_limit = SCRIPT_SPIN_LIMIT;
        self.futexes.leave(id);
        self.wake(id);
        if is_busy {
            // The function has no result that matters.
            _ = tracee.run_to_trap(&registers.entering(start + PART));
            return tracee.set_context(&context).ok();
        }
        tracee.set_registers(&registers.entering(start)).ok()
    }

    /// Lets only this process run, and returns what it prints.
    fn await_stacks(&mut self, process: Id) -> String {
        self.processes.iter_mut().for_each(|(id, other)| other.is_stopped = *id != process);
        // Its output may go to a file or a pipe.
        for fd in [1, 2] {
            let endpoint =
                Endpoint::new(self.thread().tree, Family::Pipe { is_writer: true }, Peer::Output(Output::Standard));
            let object = self.objects.add_endpoint(endpoint);
            self.process().descriptors.insert(fd, Descriptor { object, closes_on_exec: false });
        }
        let (end, mut next, mut printed) = (self.now + PRINTS_WITHIN, Some(Time(self.now)), String::new());
        self.events.clear();
        while let Some(now) = next.filter(|now| now.0 < end) {
            next = self.run(now).ok().flatten();
            for event in self.take_events() {
                let Event::Printed(.., bytes) = event else { continue };
                let text = String::from_utf8_lossy(&bytes);
                if let Some(at) = ENDS.iter().find_map(|end| text.find(end)) {
                    return printed + &text[..at];
                }
                printed += &text;
            }
        }
        printed
    }
}
