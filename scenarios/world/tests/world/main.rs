//! Tests of what runs of plans in the kernel show.

mod atlas;
mod checks;
mod expectations;
mod names;
mod notes;
mod only_voter;
mod rare_paths;
mod released;
mod requests;
