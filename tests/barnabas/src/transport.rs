//! The client's transport: connections and sleeps of an application in the kernel.

use std::cell::RefCell;
use std::io;
use std::pin::pin;
use std::time::Duration;

use barnabas_client::Transport;
use tribunal_app::{Application, Context, Span, Stream};
use tribunal_contract::NodeId;

thread_local! {
    /// The application that is being polled. The client asks for a sleep without saying whose it is.
    static POLLED: RefCell<Option<Context>> = const { RefCell::new(None) };
}

/// A process whose function may use [`Kernel`], but not from other tasks.
pub(crate) fn process<T: Future<Output = ()> + 'static>(
    brokers: Vec<NodeId>,
    main: impl FnOnce(Context) -> T + 'static,
) -> Application {
    let main = async move |ctx: Context| {
        let mut main = pin!(main(ctx.clone()));
        let poll = |waker: &mut std::task::Context<'_>| {
            POLLED.set(Some(ctx.clone()));
            let polled = main.as_mut().poll(waker);
            POLLED.set(None);
            polled
        };
        std::future::poll_fn(poll).await;
    };
    Application::new(main, brokers)
}

/// The transport of an application.
#[derive(Debug)]
pub(crate) struct Kernel(pub(crate) Context);

impl Transport for Kernel {
    type Stream = Stream;

    async fn connect(&self, address: &str) -> io::Result<Stream> {
        self.0.connect(address).await
    }

    async fn read(stream: &mut Stream, buffer: &mut [u8]) -> io::Result<usize> {
        stream.read(buffer).await
    }

    async fn write_all(stream: &mut Stream, bytes: &[u8]) -> io::Result<()> {
        stream.write_all(bytes).await
    }

    async fn sleep(duration: Duration) {
        let ctx = POLLED.with_borrow(Clone::clone).expect("only the function of a process calls the client");
        ctx.sleep(Span::from_nanos(duration.as_nanos() as u64)).await;
    }
}

/// The addresses of the brokers, beginning with any. The client waits for the first one, however long that takes.
pub(crate) fn bootstrap(ctx: &Context) -> Vec<String> {
    let mut addresses = ctx.bootstrap_servers();
    let first = ctx.random() as usize % addresses.len();
    addresses.rotate_left(first);
    addresses
}
