//! The command line as a process: its output, its exit codes and its files. All tests are in one binary, so that a
//! waiting test lets another one run.

mod answers;
mod checks;
mod ci;
mod client;
mod compatibility;
mod cycles;
mod drill;
mod every_action;
mod explanations;
mod hunts;
mod idle_faults;
mod inputs;
mod limits;
mod live_faults;
mod manual;
mod markdown_links;
mod newcomer;
mod own_cluster;
mod pipelines;
mod processes;
mod program_hunts;
mod real_brokers;
mod recordings;
mod security;
mod serve;
mod serve_scenario;
mod serve_worlds;
mod settings;
mod side_effects;
mod support;
mod topologies;
mod usage;
mod verdicts;
mod workloads;
mod worlds;
