//! Tests of what runs of plans in the kernel show.

mod atlas;
mod checks;
mod expectations;
mod names;
mod notes;
mod rare_paths;
mod released;
mod requests;
