//! Acceptance tests. They share one executable, because each links the whole simulator.

mod async_application;
mod commit_steps;
mod determinism;
mod flush;
mod manual;
mod map;
mod own_application;
mod registry;
mod round_trip;
mod serializers;
