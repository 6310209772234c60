//! Writes the faults of a trial as a scenario. That is what its process reads, and what is saved of a finding.

use std::time::Duration;

use toml_edit::{ArrayOfTables, DocumentMut, Item, Table, table, value};
use tribunal_contract::Span;
use tribunal_language::{Fault as PlanFault, Trigger};

use crate::fault::{Class, Episode, Fault, Position, Step, numbered};
use crate::options::Options;
use crate::requests::Effect;

/// The user's scenario with these episodes after its own faults.
pub(crate) fn scenario(options: &Options, episodes: &[Episode], timeout: Duration) -> String {
    let (mut document, given) = (options.template.document(), &options.template.scenario);
    document["serve"]["timeout"] = value(format!("{}s", timeout.as_secs_f64().ceil()));
    for (key, text) in given.plan.cluster.purpose_keys() {
        document["cluster"].or_insert(table())[&key].or_insert(text.parse().expect("the language writes TOML"));
    }
    if options.counts_records() && episodes.iter().flat_map(|one| &one.faults).any(Fault::is_refusal) {
        document["serve"]["allows_reported_loss"] = value(true);
    }
    // A trial in real time, or with further input, would spend most of its time waiting for the sessions of dead processes.
    let waits_for_sessions = options.is_simulated() && episodes.iter().all(Episode::is_fixed);
    // A server has no session, and with the same keys in every trial it starts from one checkpoint.
    for (index, _) in given.live().apps.iter().enumerate().filter(|(_, app)| app.server.is_none()) {
        document["app"][index]["expire_sessions"].or_insert(value(!waits_for_sessions));
    }
    for (number, Episode { faults, input, .. }) in numbered(episodes) {
        for fault in faults {
            let (name, mut tables) = tables_of(fault, number);
            let heading = format!("{} at {}", fault.what, fault.place).replace(char::is_control, " ");
            tables.iter_mut().take(1).for_each(|first| first.decor_mut().set_prefix(format!("\n# {heading}\n")));
            append(&mut document, name, tables);
        }
        append(&mut document, "fault", input.iter().map(|step| table_of(step, Some(number), 0)).collect());
    }
    document.to_string()
}

/// The name of its tables, and the tables.
fn tables_of(fault: &Fault, episode: u32) -> (&'static str, Vec<Table>) {
    if let Some(outage) = fault.request.as_ref().filter(|at| at.effect == Effect::RegistryOutage) {
        let keys = [("nth", value(i64::from(outage.nth))), ("for", value("500ms"))];
        return ("registry_outage", vec![Table::from_iter(keys)]);
    }
    let episode = (fault.class != Class::StartUp && fault.position != Position::Fixed).then_some(episode);
    ("fault", fault.steps.iter().chain(&fault.input).map(|step| table_of(step, episode, fault.at_ms)).collect())
}

/// Without an episode, its time counts from before the program starts.
fn table_of(step: &Step, episode: Option<u32>, later_ms: u64) -> Table {
    let time = Span::from_millis(step.after_ms + later_ms);
    let (trigger, after) = episode.map_or((Trigger::At(time), Span::ZERO), |number| (Trigger::Episode(number), time));
    // The user has not asked for this fault, so it must not take the last copy of a record from the brokers.
    let is_drawn = step.untimed.action.targets().iter().any(|target| target.is_broker());
    PlanFault { trigger, after, is_drawn, ..step.untimed.clone() }.to_table()
}

/// Adds tables to an array, however the user has written that.
fn append(document: &mut DocumentMut, name: &str, added: Vec<Table>) {
    if added.is_empty() {
        return;
    }
    let earlier = document.remove(name).and_then(|item| item.into_array_of_tables().ok());
    let mut entries: ArrayOfTables = earlier.unwrap_or_default();
    entries.extend(added);
    document[name] = Item::ArrayOfTables(entries);
}
