//! Tests of what runs of plans in the kernel show.

mod atlas;
mod branches;
mod checks;
mod expectations;
mod landmarks;
mod names;
mod notes;
mod only_voter;
mod operations;
mod protocol_rules;
mod rare_paths;
mod requests;
