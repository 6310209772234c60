//! The interface of a broker's part to the world, for one event.

use tribunal_contract::{Disk, DynDisk, DynEffects, Effects, Time};
use tribunal_protocol::Message;

use crate::{BrokerConfig, Net, Obs};

/// The effects of a broker's world.
pub trait Fx: Effects<Message, Obs> {}
impl<T: Effects<Message, Obs>> Fx for T {}

/// Everything outside a part's own state, for the duration of one event.
pub struct Io<'a, D: Disk, F: Fx> {
    /// The broker's configuration.
    pub cfg: &'a BrokerConfig,
    /// This node's wall clock.
    pub now: Time,
    /// The files.
    pub disk: &'a mut D,
    /// The interface for timers, observations and choices.
    pub fx: &'a mut F,
    /// The calls to peers and the answers to requests.
    pub net: &'a mut Net,
}

/// The effects of any world.
pub type DynFx<'a> = DynEffects<'a, Message, Obs>;

/// The [`Io`] of any world. Private functions take it, so that they are compiled once.
pub type DynIo<'a> = Io<'a, DynDisk<'a>, DynFx<'a>>;

/// Shadows a `&mut Io` with a `&mut DynIo`.
#[macro_export]
macro_rules! erase {
    ($io:ident) => {
        let (disk, fx) = (&mut $io.disk.erased(), &mut $io.fx.erased());
        let $io = &mut $crate::Io { cfg: $io.cfg, now: $io.now, disk, fx, net: $io.net };
    };
}
