//! The time and the tasks of the code around a user's program: the machine's, or those of a simulated run on this thread.

use std::cell::{Cell, RefCell};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::{Arc, LazyLock, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::time::{Duration, Instant};

use tokio::task::LocalSet;
use tribunal_contract::{SortedMap, SortedSet, Span, Time};
use tribunal_host::lock;
use tribunal_world::hosted::Local;

const LONGEST_INTERVAL: Duration = Duration::from_millis(500);

/// The number of the future that [`Tasks::run_with_main`] gets. Tasks count from 1.
const MAIN: u64 = 0;

thread_local! {
    static SIMULATED: RefCell<Option<Rc<Tasks>>> = const { RefCell::new(None) };
}

fn simulated() -> Option<Rc<Tasks>> {
    SIMULATED.with_borrow(Clone::clone)
}

/// Whether this thread has the simulated clock.
pub fn is_simulated() -> bool {
    simulated().is_some()
}

/// The current instant, by the simulated clock if this thread has one.
pub fn now() -> Instant {
    simulated().map_or_else(Instant::now, |tasks| tasks.origin + Duration::from_nanos(tasks.now.get().0))
}

/// The time from `earlier` until [`now`]; zero if `earlier` is in the future.
pub fn since(earlier: Instant) -> Duration {
    now().saturating_duration_since(earlier)
}

/// The time of the simulated run at an instant. `None` without such a run.
pub fn time_of(at: Instant) -> Option<Time> {
    Some(Time((at - simulated()?.origin).as_nanos() as u64))
}

/// Sets the simulated clock.
pub fn set_time(now: Time) {
    simulated().iter().for_each(|tasks| tasks.now.set(now));
}

/// Waits for this long, in simulated time if this thread has the simulated clock.
pub async fn sleep(duration: Duration) {
    let Some(now) = simulated().map(|tasks| tasks.now.get()) else { return tokio::time::sleep(duration).await };
    let until = now + Span::from_nanos(duration.as_nanos().min(u128::from(u64::MAX / 4)) as u64);
    let is_over = |_: &mut Context<'_>| {
        let tasks = simulated().expect("a task ends with its run");
        if tasks.now.get() >= until {
            return Poll::Ready(());
        }
        tasks.timers.borrow_mut().insert((until, tasks.current.get()));
        Poll::Pending
    };
    std::future::poll_fn(is_over).await;
}

/// `None` if the future has not ended within the time.
pub async fn timeout<T>(within: Duration, future: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        result = future => Some(result),
        () = sleep(within) => None,
    }
}

/// The time until the next look at something that has not changed since `changed`. In a simulated run looks are all that a
/// wait costs, so they become rarer there.
pub fn interval(usual: Duration, changed: Instant) -> Duration {
    if is_simulated() { (since(changed) / 4).clamp(usual, LONGEST_INTERVAL) } else { usual }
}

/// Starts a task on this thread, in the simulated run or else on tokio. Its result is dropped.
pub fn spawn(task: impl Future + 'static) {
    let task = async { _ = task.await };
    let Some(tasks) = simulated() else { return drop(tokio::task::spawn_local(task)) };
    tasks.spawned.update(|count| count + 1);
    tasks.waiting.borrow_mut().insert(tasks.spawned.get(), Box::pin(task));
    lock(&tasks.ready).insert(tasks.spawned.get());
}

/// The tasks of a simulated run. They run in the order of their start, so `select!` must be `biased` in them.
pub struct Tasks {
    /// Stands for time zero. Only differences of instants are used.
    origin: Instant,
    now: Cell<Time>,
    spawned: Cell<u64>,
    current: Cell<u64>,
    waiting: RefCell<SortedMap<u64, Local<()>>>,
    ready: Arc<Mutex<SortedSet<u64>>>,
    timers: RefCell<SortedSet<(Time, u64)>>,
}

struct TaskWaker(Arc<Mutex<SortedSet<u64>>>, u64);

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        lock(&self.0).insert(self.1);
    }
}

/// While it lasts, this thread has the simulated clock.
pub struct SimulatedClock(Rc<Tasks>);

impl SimulatedClock {
    /// Gives this thread a simulated clock that stands at time zero.
    pub fn install() -> SimulatedClock {
        let (now, spawned, current, waiting, ready, timers) = Default::default();
        let tasks = Rc::new(Tasks { origin: Instant::now(), now, spawned, current, waiting, ready, timers });
        SIMULATED.set(Some(tasks.clone()));
        SimulatedClock(tasks)
    }

    /// The tasks that run by this clock.
    pub fn tasks(&self) -> Rc<Tasks> {
        self.0.clone()
    }
}

impl Drop for SimulatedClock {
    fn drop(&mut self) {
        drop(self.0.waiting.take());
        SIMULATED.set(None);
    }
}

impl Tasks {
    /// Whether a task has been started or woken, and waits to be polled.
    pub fn are_ready(&self) -> bool {
        !lock(&self.ready).is_empty()
    }

    /// The time at which the next sleep ends.
    pub fn due(&self) -> Option<Time> {
        self.timers.borrow().first().map(|(at, _)| *at)
    }

    /// The current simulated time.
    pub fn now(&self) -> Time {
        self.now.get()
    }

    pub(crate) fn wake_main(&self) {
        lock(&self.ready).insert(MAIN);
    }

    /// Runs tasks until all of them wait.
    pub fn run(&self) {
        _ = self.run_with_main(Pin::new(&mut std::future::pending::<()>()));
    }

    /// The same with a further future, which may borrow, or until that ends.
    pub(crate) fn run_with_main<T>(&self, mut main: Pin<&mut impl Future<Output = T>>) -> Poll<T> {
        while self.due().is_some_and(|due| due <= self.now.get()) {
            lock(&self.ready).extend(self.timers.borrow_mut().pop_first().map(|(_, task)| task));
        }
        loop {
            let Some(number) = lock(&self.ready).pop_first() else { return Poll::Pending };
            self.current.set(number);
            let waker = Waker::from(Arc::new(TaskWaker(self.ready.clone(), number)));
            if number == MAIN
                && let ended @ Poll::Ready(_) = main.as_mut().poll(&mut Context::from_waker(&waker))
            {
                return ended;
            }
            let Some(mut task) = self.waiting.borrow_mut().remove(&number) else { continue };
            if task.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() {
                self.waiting.borrow_mut().insert(number, task);
            }
        }
    }
}

/// The runtime for a cluster's tasks cannot be built.
#[derive(Debug, thiserror::Error)]
#[error("cannot start: {0}")]
pub struct RuntimeError(std::io::Error);

/// Runs a cluster's tasks on this thread until `main` ends.
pub fn block_on<T>(main: impl Future<Output = T>) -> Result<T, RuntimeError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(RuntimeError)?;
    Ok(LocalSet::new().block_on(&runtime, main))
}

/// The real time since the Unix epoch. It never goes back.
pub fn wall_time() -> Duration {
    static ORIGIN: LazyLock<(Instant, Duration)> =
        LazyLock::new(|| (Instant::now(), Duration::from_nanos(tribunal_host::wall_clock().0)));
    ORIGIN.1 + ORIGIN.0.elapsed()
}

/// A time of a file as one of the clock.
pub fn duration(span: tribunal_contract::Span) -> Duration {
    Duration::from_nanos(span.as_nanos())
}
