//! The released API, on the released forms of plans. It converts and calls [`crate::internal`].

mod plans;
pub mod real;
mod run;
mod trial;
mod world;

pub use plans::*;
pub use run::*;
pub use trial::Trial;
pub use world::{Adapted, Refined, StandIn, World};
