//! The released entry points, which take a world of the released trait.

use std::process::ExitCode;

use tribunal_world::internal::Adapted;
use tribunal_world::run::World;

use super::{Worlds, dispatch};

/// Runs the command of the process's arguments. `world` runs plans; without it, commands that run plans fail.
pub fn main(world: Option<&dyn World>) -> ExitCode {
    dispatch(Worlds { sim: world.map(Adapted).as_ref().map(|world| world as _), madsim: None })
}

/// The command line of `cargo madsim`.
#[doc(hidden)]
pub fn main_with_madsim(madsim: &dyn World) -> ExitCode {
    dispatch(Worlds { sim: Some(&tribunal_world::KernelWorld), madsim: Some(&Adapted(madsim)) })
}
