//! What a run and the brokers or programs outside its kernel tell each other. Nothing here knows the kernel.

mod drivers;
mod facts;
mod orders;
mod program;
pub(crate) mod simulator;

pub use self::drivers::{DrivenClient, LibraryIncident, Work, driven_clients};
pub use self::facts::{Facts, News, Offsets};
pub use self::orders::{HostChange, Order};
pub use self::program::{OF_ANY_PROGRAM, ServedProgram, Serving, aimed_at_app};
