//! Puts the further input of a sequence into an ordinary scenario.

use std::path::{Path, absolute};
use std::time::Duration;
use std::{fs, io};

use toml_edit::{Array, DocumentMut, value};
use tribunal_client::ProducerRecord;
use tribunal_contract::StableSort;
use tribunal_hosts::clock::duration;
use tribunal_language::internal::{Plan, Producer, Workload};
use tribunal_records::Header;
use tribunal_service::copies::{renamed, replaceable};
use tribunal_service::run::inputs::INPUTS;
use tribunal_service::run::sequence::Turns;
use tribunal_sim::stable_hash;

/// The longest pause between two bursts of shortened input. The longer ones of a trial are recoveries from its faults.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// The time between two records of a burst, as in a sequence.
const WITHIN_BURST: Duration = Duration::from_millis(4);

/// When each further record was sent, after the start of the scenario's own input.
pub(crate) fn times(turns: &Turns) -> Vec<Duration> {
    let burst = |&(at, count): &(f64, u64)| {
        (1..=count as u32)
            .map(move |record| Duration::from_secs_f64((at - turns.first_input).max(0.0)) + record * WITHIN_BURST)
    };
    let mut times = Vec::from_iter(turns.bursts.iter().flat_map(burst));
    times.stable_sort();
    times
}

/// The same input without long pauses.
pub(crate) fn shortened(times: &[Duration], plan: &Plan) -> Vec<Duration> {
    let ends =
        producers(plan).filter_map(|(_, producer)| Some(duration(producer.start) + *due_times(producer).last()?));
    let mut now = ends.max().unwrap_or_default();
    let mut last = now;
    let moved = times.iter().map(|at| {
        now += at.saturating_sub(std::mem::replace(&mut last, *at)).min(LONGEST_PAUSE);
        now
    });
    moved.collect()
}

/// Has each producer of a trial's scenario send a further record at each of these times. One that reads a file gets a longer
/// file in `folder`.
pub(crate) fn add(document: &mut DocumentMut, plan: &Plan, further: &[Duration], folder: &Path) -> io::Result<()> {
    // It would cut the input short.
    document.remove("duration");
    let mut copies = 0;
    for (index, producer) in producers(plan) {
        let mut times = due_times(producer);
        let last = times.last().copied().unwrap_or_default();
        let more = further.iter().map(|at| at.saturating_sub(duration(producer.start)).max(last));
        times.extend(more.flat_map(|at| std::iter::repeat_n(at, producer.clients as usize)));
        let Some(table) = document["workload"][index].as_table_like_mut() else { continue };
        for key in ["clients", "columns", "for", "rate"] {
            table.remove(key);
        }
        if producer.file.is_some() {
            let text = csv(producer, plan, &times, &mut copies);
            let file = folder.join(format!("input-{:08x}.csv", stable_hash(&text) as u32));
            fs::write(&file, text)?;
            table.insert("file", value(file.display().to_string()));
        } else {
            table.insert("at", value(Array::from_iter(times.iter().map(|at| format!("{}ms", at.as_millis())))));
        }
    }
    for (index, delivery) in plan.live.deliveries.iter().enumerate().filter(|(_, one)| one.from_command.is_some()) {
        document["delivery"][index]["inputs"] =
            value(i64::from(delivery.inputs.unwrap_or(INPUTS)) + further.len() as i64);
    }
    Ok(())
}

/// Copies the files that [`add`] has written for a scenario to the folder in which it is saved. Returns its text for that place.
pub(crate) fn store(scenario: &str, from: &Path, to: &Path) -> io::Result<String> {
    with_files(scenario, |file| {
        let Ok(name) = file.strip_prefix(from) else { return Ok(file.display().to_string()) };
        fs::create_dir_all(to)?;
        fs::copy(file, to.join(name)).map(|_| name.display().to_string())
    })
}

/// The text of a saved finding for a trial, which runs in another folder.
pub(crate) fn load(path: &Path) -> Option<String> {
    let text = fs::read_to_string(path).ok()?;
    with_files(&text, |file| Ok(absolute(path.with_file_name("").join(file))?.display().to_string())).ok()
}

fn with_files(scenario: &str, moved: impl Fn(&Path) -> io::Result<String>) -> io::Result<String> {
    let mut document: DocumentMut = scenario.parse().map_err(io::Error::other)?;
    for index in 0.. {
        let Some(workload) = document.get("workload").and_then(|all| all.get(index)) else { break };
        if let Some(file) = workload.get("file").and_then(|file| file.as_str()) {
            document["workload"][index]["file"] = value(moved(Path::new(file))?);
        }
    }
    Ok(document.to_string())
}

fn producers(plan: &Plan) -> impl Iterator<Item = (usize, &Producer)> {
    plan.workloads.iter().enumerate().filter_map(|(index, workload)| match workload {
        Workload::Producer(producer) => Some((index, producer)),
        _ => None,
    })
}

/// When each of the scenario's own records is due, after the producer's `start`.
pub(crate) fn due_times(producer: &Producer) -> Vec<Duration> {
    let Producer { records, lasts, .. } = producer;
    match (&producer.at, producer.rate) {
        (Some(times), _) => times.iter().copied().map(duration).collect(),
        (None, Some(rate)) => {
            let all = (0..).map(|record| duration(rate.per) * record / rate.count);
            match producer.file {
                Some(_) => all.take(records.len()).collect(),
                None => all.take_while(|at| *at < duration(lasts.unwrap_or_default())).collect(),
            }
        }
        (None, None) => records
            .iter()
            .map(|one| Duration::from_millis(one.timestamp_ms.abs_diff(records[0].timestamp_ms)))
            .collect(),
    }
}

/// The records of a producer's file, followed by copies under new identities. Their timestamps make them due at `times`.
fn csv(producer: &Producer, plan: &Plan, times: &[Duration], copies: &mut u64) -> String {
    let mut text = "key,value,timestamp,headers\n".to_owned();
    let cell = |bytes: &[u8]| format!("\"{}\"", String::from_utf8_lossy(bytes).replace('"', "\"\""));
    for (place, (own, at)) in producer.records.iter().cycle().zip(times).enumerate() {
        let mut record = ProducerRecord {
            topic: producer.topic.as_str().into(),
            partition: None,
            timestamp: None,
            key: own.key.clone().map(Into::into),
            value: own.value.clone().or_else(|| producer.null_value.clone()).map(Into::into),
            headers: own.headers.iter().map(|(name, value)| Header::new(name, Some(value.clone().into()))).collect(),
        };
        if place >= producer.records.len() {
            *copies += 1;
            let identity = replaceable(&plan.live.deliveries, &producer.topic);
            let Some(copy) = identity.and_then(|identity| renamed(record, identity, *copies)) else { continue };
            record = copy;
        }
        let headers =
            record.headers.iter().map(|one| [&one.key[..], one.value.as_deref().unwrap_or_default()].join(&b'='));
        let headers = cell(&Vec::from_iter(headers).join(&b';'));
        let [key, value] = [record.key, record.value].map(|part| cell(&part.unwrap_or_default()));
        let timestamp = producer.records[0].timestamp_ms + at.as_millis() as i64;
        text += &format!("{key},{value},{timestamp},{headers}\n");
    }
    text
}
