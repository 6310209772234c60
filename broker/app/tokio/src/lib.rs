//! Runs an application's async function against a real cluster, on tokio.
//!
//! ```no_run
//! use tribunal_app::{Context, Error, ProducerRecord};
//!
//! async fn payments(ctx: Context) -> Result<(), Error> {
//!     ctx.producer().send(ProducerRecord::new("payments", "payment 1")).await?;
//!     Ok(())
//! }
//!
//! #[tokio::main(flavor = "current_thread")]
//! async fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     tribunal_app_tokio::run(["localhost:9092"], "payments-data", payments).await??;
//!     Ok(())
//! }
//! ```
//!
//! In: the function that `tribunal::testing::Trials` runs in the simulator. Out: what it returns. Its clients, timers and
//! files are real here; the machine that drives them is the same. The function may also wait for futures of tokio, which the
//! simulator does not have.

use std::cell::RefCell;
use std::future::Future;
use std::io;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Wake, Waker};
use std::time::Duration;

use tokio::sync::Notify;
use tribunal_app::{Application, Context, Place};
use tribunal_contract::{Event, Machine};
use tribunal_host::{ClientHost, Files, Syncer, wall_clock};
pub use tribunal_security::{ClientTls, Connector, Credentials, Identity, Mechanism};

/// The time that queued records get after the function has returned.
const FLUSH_LIMIT: Duration = Duration::from_secs(10);

/// Wakes the loop when the function was woken by something that is no event of its machine.
struct Bell(Notify);

impl Wake for Bell {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.0.notify_one();
    }
}

/// Runs a function until it returns. It finds its cluster through the brokers at these addresses, `host:port`, and keeps its
/// files in `folder`, which is made if it does not exist. No two processes may use one folder.
///
/// Records that are still queued then get 10 s to be delivered. To know that they were, await their deliveries.
///
/// The returned future stays on one thread; `#[tokio::main]` and `LocalSet` run it. TLS and SASL are those of
/// [`Connector::from_environment`].
///
/// # Errors
/// If the folder cannot be made, its thread for syncs cannot be started, TLS or SASL fails, or a broker is too old.
pub async fn run<T>(
    brokers: impl IntoIterator<Item = impl Into<String>>,
    folder: impl AsRef<Path>,
    main: impl FnOnce(Context) -> T + 'static,
) -> io::Result<T::Output>
where
    T: Future<Output: 'static> + 'static,
{
    run_with(Connector::from_environment().map_err(io::Error::other)?, brokers, folder, main).await
}

/// Like [`run`], with these TLS and SASL settings.
///
/// # Errors
/// The same.
pub async fn run_with<T>(
    connector: Connector,
    brokers: impl IntoIterator<Item = impl Into<String>>,
    folder: impl AsRef<Path>,
    main: impl FnOnce(Context) -> T + 'static,
) -> io::Result<T::Output>
where
    T: Future<Output: 'static> + 'static,
{
    std::fs::create_dir_all(&folder)?;
    let (syncer, mut synced) = Syncer::start("sync-app", Arc::default())?;
    let mut disk = Files::new(folder.as_ref().to_owned(), syncer, Arc::default());
    let addresses: Vec<String> = brokers.into_iter().map(Into::into).collect();
    let (mut host, brokers) = ClientHost::new("tribunal-app", addresses.clone());
    host.set_connector(connector);
    let returned = Rc::new(RefCell::new(None));
    let slot = returned.clone();
    let bell = Arc::new(Bell(Notify::new()));
    let main = async move |context| {
        let output = main(context).await;
        *slot.borrow_mut() = Some(output);
    };
    let folder = Some(folder.as_ref().to_owned());
    let place = Place { brokers, addresses, folder, waker: Waker::from(bell.clone()) };
    let mut application = Application::at(place, main);
    let mut event = Event::Start;
    loop {
        application.step(wall_clock(), event, &mut disk, &mut host);
        if let Some(output) = returned.take() {
            application.end(&mut disk, &mut host);
            let flush = async {
                while application.undelivered() > 0 {
                    let event = host.next().await;
                    application.step(wall_clock(), event, &mut disk, &mut host);
                }
            };
            if tokio::time::timeout(FLUSH_LIMIT, flush).await.is_err() {
                tracing::warn!("the application has ended with {} undelivered records", application.undelivered());
            }
            host.shut_down().await;
            return Ok(output);
        }
        if let Some(why) = host.halted() {
            return Err(io::Error::other(why.to_owned()));
        }
        event = tokio::select! {
            event = host.next() => event,
            Some((op, result)) = synced.recv() => Event::Synced { op, result },
            () = bell.0.notified() => Event::Input(()),
        };
    }
}
