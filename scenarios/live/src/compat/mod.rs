//! The released forms of the types whose working forms differ.

pub(crate) mod hunt;
pub(crate) mod run;
pub(crate) mod script;
pub(crate) mod world;
