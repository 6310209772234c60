//! Tasks of an application that run on schedules.

use std::cell::RefCell;
use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::task::Poll;

use tokio::sync::Notify;
use tribunal_app::Context;
use tribunal_contract::Span;
use tribunal_outbox::{Overlap, Schedule, Scheduler, TaskId};

/// The longest sleep between two looks at the schedules. The wall clock may jump meanwhile.
const LONGEST: Span = Span::from_secs(60);

/// One run of a task.
type Run<'t, E> = Pin<Box<dyn Future<Output = Result<(), E>> + 't>>;
type Task<'t, E> = Box<dyn Fn() -> Run<'t, E> + 't>;

/// Runs several tasks, each after a fixed delay, at a fixed rate or by a cron expression. `E` is the error of a task.
pub struct Timetable<'t, E> {
    ctx: Context,
    scheduler: RefCell<Scheduler>,
    tasks: Vec<(TaskId, Task<'t, E>)>,
    /// Rings when a task was started.
    started: Notify,
}

/// A run under way. However it ends, its task is free for the next one.
struct Running<'r, 't, E>(&'r Timetable<'t, E>, TaskId);

impl<E> Drop for Running<'_, '_, E> {
    fn drop(&mut self) {
        self.0.scheduler.borrow_mut().ended(self.1, self.0.ctx.now());
    }
}

impl<E> std::fmt::Debug for Timetable<'_, E> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Timetable").field("scheduler", &self.scheduler).finish_non_exhaustive()
    }
}

impl<'t, E> Timetable<'t, E> {
    /// A timetable without tasks.
    pub fn new(ctx: &Context) -> Timetable<'t, E> {
        Timetable { ctx: ctx.clone(), scheduler: RefCell::default(), tasks: Vec::new(), started: Notify::new() }
    }

    /// Adds a task. It does not run before [`Timetable::start`]. `overlap` says what happens if it is due while it runs.
    pub fn add<F>(&mut self, schedule: Schedule, overlap: Overlap, task: impl Fn() -> F + 't) -> TaskId
    where
        F: Future<Output = Result<(), E>> + 't,
    {
        let id = self.scheduler.get_mut().add(schedule, overlap);
        self.tasks.push((id, Box::new(move || Box::pin(task()))));
        id
    }

    /// Starts a task, also while the timetable runs. Its first run is due at once, or at the first time of its cron expression.
    pub fn start(&self, task: TaskId) {
        self.scheduler.borrow_mut().start(task, self.ctx.now());
        self.started.notify_one();
    }

    /// Stops a task. A run under way goes on to its end.
    pub fn stop(&self, task: TaskId) {
        self.scheduler.borrow_mut().stop(task);
    }

    /// Runs the tasks until one fails, and returns its error. The other runs end then, as they do if this future is dropped.
    pub async fn run(&self) -> E {
        let mut runs: Vec<(Running<'_, 't, E>, Run<'t, E>)> = Vec::new();
        loop {
            let now = self.ctx.now();
            let due: Vec<TaskId> = std::iter::from_fn(|| self.scheduler.borrow_mut().next_run(now)).collect();
            for id in due {
                runs.extend(
                    self.tasks.iter().find(|(known, _)| *known == id).map(|(_, task)| (Running(self, id), task())),
                );
            }
            let left = self.scheduler.borrow().next_due().map_or(LONGEST, |due| due.since(now));
            let mut woken = pin!(self.ctx.timeout(left.clamp(Span::from_millis(1), LONGEST), self.started.notified()));
            let ended = poll_fn(|waker| {
                for (place, (_, run)) in runs.iter_mut().enumerate() {
                    if let Poll::Ready(outcome) = run.as_mut().poll(waker) {
                        return Poll::Ready(Some((place, outcome)));
                    }
                }
                woken.as_mut().poll(waker).map(|_| None)
            });
            match ended.await {
                Some((_, Err(error))) => return error,
                Some((place, Ok(()))) => drop(runs.remove(place)),
                None => {}
            }
        }
    }
}
