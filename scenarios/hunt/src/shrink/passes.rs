//! The passes of shrinking, in order: those that shorten all later runs come first.

use tribunal_contract::{SortedSet, Span};
use tribunal_language::{Fault, Plan, Producer, Rate, RecordKeys, SizeRange, SpanRange, Trigger, Workload};
use tribunal_world::run::RunError;

use super::ddmin::ddmin;
use super::seeds::with_seeds;
use super::{SEEDS, Search, afresh, bulk, fault_subsets, few_partitions, merge, named, plain, record_subsets};

/// Shrinks the best plan. A large run first loses partitions, load and time in big steps.
pub(super) fn all(search: &mut Search<'_>) -> Result<(), RunError> {
    if search.is_large() {
        let is_done = few_partitions::try_first(search, in_small_steps)?;
        if is_done {
            return Ok(());
        }
        bulk::all(search)?;
    }
    in_small_steps(search)
}

/// Repeats all passes until none removes anything, and tries harder if the plan is not small then.
fn in_small_steps(search: &mut Search<'_>) -> Result<(), RunError> {
    for seeds in SEEDS {
        search.seeds = seeds;
        less(search)?;
        if !search.is_small() {
            named::all(search)?;
            less(search)?;
        }
        afresh::all(search)?;
        if search.has_few_faults() {
            break;
        }
    }
    loop {
        let before = search.best.clone();
        plain::all(search)?;
        less(search)?;
        if search.best == before || search.is_over() {
            return Ok(());
        }
    }
}

/// Removes faults and records until nothing more can be removed.
pub(super) fn less(search: &mut Search<'_>) -> Result<(), RunError> {
    loop {
        let before = search.best.clone();
        // The remaining faults must not depend on those that are removed.
        without_files(search)?;
        without_extras(search)?;
        end(search)?;
        sooner(search)?;
        named::chosen(search)?;
        timed(search)?;
        sizes(search)?;
        partitions(search)?;
        steady(search)?;
        record_subsets::records(search)?;
        faults(search)?;
        merge::all(search)?;
        named::narrow(search)?;
        fault_subsets::faults(search)?;
        workloads(search)?;
        records(search)?;
        record_subsets::halves(search)?;
        if search.best == before || search.is_over() {
            return Ok(());
        }
    }
}

/// Removes branches and seeks, which few failures need.
fn without_extras(search: &mut Search<'_>) -> Result<(), RunError> {
    if !search.best.branches.is_empty() {
        with_seeds(search, |plan| plan.branches.clear())?;
    }
    let stay = |workload: &mut Workload| {
        if let Workload::Consumer(consumer) = workload {
            consumer.seek_every = None;
        }
    };
    search.change(|plan| plan.workloads.iter_mut().for_each(stay)).map(drop)
}

/// Replaces the records of CSV files, which a plan can only take whole, by as many generated ones.
fn without_files(search: &mut Search<'_>) -> Result<(), RunError> {
    let mut workloads = search.best.workloads.clone();
    for workload in &mut workloads {
        if let Workload::Producer(producer) = workload
            && producer.file.take().is_some()
        {
            let keys: SortedSet<_> = producer.records.iter().filter_map(|record| record.key.as_deref()).collect();
            if !keys.is_empty() {
                producer.record_keys = RecordKeys::Distinct(keys.len() as u32);
            }
            let records = std::mem::take(&mut producer.records).len() as u64;
            let lasts = producer.lasts.unwrap_or(search.best.duration);
            let count = (records * 1_000 / lasts.as_millis().max(1)).clamp(1, 100_000) as u32;
            producer.rate.get_or_insert(Rate { count, per: Span::from_secs(1) });
            (producer.file_checksum, producer.null_value) = (None, None);
        }
    }
    if workloads != search.best.workloads {
        with_seeds(search, |plan| plan.workloads = workloads.clone())?;
    }
    Ok(())
}

/// Gives all messages and syncs the same duration. Nothing is drawn for single messages then, so the number of earlier
/// ones does not matter.
fn steady(search: &mut Search<'_>) -> Result<(), RunError> {
    if search.is_small() || std::mem::replace(&mut search.is_steady, true) {
        return Ok(());
    }
    let middle = |drawn: &mut SpanRange| {
        drawn.min = Span(drawn.min.0.midpoint(drawn.max.0));
        drawn.max = drawn.min;
    };
    with_seeds(search, |plan| {
        middle(&mut plan.cluster.latency);
        middle(&mut plan.cluster.sync_latency);
    })
    .map(drop)
}

/// The time that a run continues after the failure, so that it is not a failure of the end of the run.
pub(super) const MARGIN: Span = Span::from_millis(50);

/// Shortens the run to the time of its failure.
fn end(search: &mut Search<'_>) -> Result<(), RunError> {
    let whole = search.best.duration;
    let seen = Span::from_millis((search.violation.at.max(0) as u64).div_ceil(1_000_000)) + MARGIN;
    let shorter = if search.violation.event.is_some() { vec![seen] } else { Vec::new() };
    // A violation that is found only at the end may have happened at any time.
    let parts = [4, 2].map(|part| Span::from_millis(whole.as_millis() / part));
    for duration in shorter.into_iter().chain(parts) {
        if duration < search.best.duration && duration > Span::ZERO && search.change(|plan| cut_at(plan, duration))? {
            break;
        }
    }
    Ok(())
}

pub(super) fn cut_at(plan: &mut Plan, end: Span) {
    plan.duration = end;
    plan.faults.retain(|fault| !matches!(fault.trigger, Trigger::At(at) if at + fault.after >= end));
    plan.workloads.retain_mut(|workload| match workload {
        Workload::Consumer(consumer) => consumer.start < end,
        Workload::Group(group) => group.start < end,
        Workload::Registry(registry) => registry.start < end,
        Workload::Producer(producer) => {
            let left = Span(end.0.saturating_sub(producer.start.0));
            if let Some(at) = &mut producer.at {
                at.retain(|at| *at < left);
                producer.lasts = at.last().map(|last| *last + Span(1));
                return !at.is_empty();
            }
            producer.lasts = producer.lasts.map(|lasts| lasts.min(left));
            left > Span::ZERO
        }
    });
}

/// Lowers the count of conditions, so that faults wait for the first occurrence or an earlier one.
fn sooner(search: &mut Search<'_>) -> Result<(), RunError> {
    for place in 0..search.best.faults.len() {
        if search.change(|plan| record_subsets::wait_for(&mut plan.faults[place], 1))? {
            continue;
        }
        while search.change(|plan| record_subsets::wait_for_half(&mut plan.faults[place]))? {}
    }
    Ok(())
}

/// Gives conditional faults the time at which their condition came true, so that no removal moves them.
fn timed(search: &mut Search<'_>) -> Result<(), RunError> {
    let waits = |fault: &Fault| matches!(fault.trigger, Trigger::When(_));
    if !search.best.faults.iter().any(waits) {
        return Ok(());
    }
    let struck = search.again()?.struck;
    let at_last = |fault: &mut Fault, place: usize| {
        let at = struck.iter().find(|struck| struck.fault == place).map(|struck| struck.at);
        if let (Trigger::When(_), Some(at)) = (&fault.trigger, at) {
            (fault.trigger, fault.after) = (Trigger::At(at.max(Span(1))), Span::ZERO);
        }
    };
    let all = |plan: &mut Plan| {
        plan.faults.iter_mut().enumerate().for_each(|(place, fault)| at_last(fault, place));
    };
    if with_seeds(search, all)? {
        return Ok(());
    }
    for place in 0..search.best.faults.len() {
        search.change(|plan| at_last(&mut plan.faults[place], place))?;
    }
    Ok(())
}

/// Reduces topics to one partition. Then the number of earlier records in other partitions does not matter.
fn partitions(search: &mut Search<'_>) -> Result<(), RunError> {
    if search.kept_topics.is_some() {
        return Ok(());
    }
    for topic in 0..search.best.topics.len() {
        if search.best.topics[topic].partitions > 1
            && let Some(alone) = few_partitions::with_partitions(&search.best, topic, 1)
        {
            with_seeds(search, |plan| *plan = alone.clone())?;
        }
    }
    Ok(())
}

/// Gives all values the same size. Then the number of earlier values does not matter.
fn sizes(search: &mut Search<'_>) -> Result<(), RunError> {
    let is_drawn = |workload: &Workload| matches!(workload, Workload::Producer(producer) if producer.value_size.min < producer.value_size.max);
    if !search.best.workloads.iter().any(is_drawn) {
        return Ok(());
    }
    type Size = fn(u32, u32) -> u32;
    let sizes: [Size; 3] = [|_, max| max, |min, max| min.midpoint(max), |min, _| min];
    for size in sizes {
        let equal = |plan: &mut Plan| {
            for workload in &mut plan.workloads {
                if let Workload::Producer(Producer { value_size: SizeRange { min, max }, .. }) = workload {
                    *min = size(*min, *max);
                    *max = *min;
                }
            }
        };
        if with_seeds(search, equal)? {
            break;
        }
    }
    Ok(())
}

fn faults(search: &mut Search<'_>) -> Result<(), RunError> {
    let all = search.best.faults.clone();
    ddmin(all, |some| search.change(|plan| plan.faults = some.to_vec())).map(drop)
}

fn workloads(search: &mut Search<'_>) -> Result<(), RunError> {
    let all = search.best.workloads.clone();
    ddmin(all, |some| search.change(|plan| plan.workloads = some.to_vec())).map(drop)
}

/// Whether the records of a workload come at a rate and not at listed times.
pub(super) fn is_rated(workload: &Workload) -> bool {
    matches!(workload, Workload::Producer(producer) if producer.at.is_none() && producer.file.is_none())
}

/// The records of producers with listed times: the index of the producer, and the due time after its start.
pub(super) fn times(workloads: &[Workload]) -> Vec<(usize, Span)> {
    let listed = |workload: &Workload| match workload {
        Workload::Producer(producer) => producer.at.clone().unwrap_or_default(),
        Workload::Consumer(_) | Workload::Group(_) | Workload::Registry(_) => Vec::new(),
    };
    (workloads.iter().map(listed).enumerate())
        .flat_map(|(place, times)| times.into_iter().map(move |at| (place, at)))
        .collect()
}

/// Gives every record a time of its own, then removes records.
fn records(search: &mut Search<'_>) -> Result<(), RunError> {
    if search.best.workloads.iter().any(is_rated) {
        let listed: Vec<Workload> = search.best.workloads.clone().into_iter().flat_map(by_time).collect();
        if !with_seeds(search, |plan| plan.workloads = listed.clone())? {
            return slower(search);
        }
    }
    let all = times(&search.best.workloads);
    if all.is_empty() {
        return Ok(());
    }
    let original = search.best.workloads.clone();
    ddmin(all, |some| search.change(|plan| plan.workloads = only(&original, some))).map(drop)
}

/// Lowers the rate where records cannot be listed one by one.
fn slower(search: &mut Search<'_>) -> Result<(), RunError> {
    for divisor in [10, 4, 2] {
        while search.change(|plan| divide_rates(plan, divisor))? {}
    }
    Ok(())
}

/// Divides the rate of each producer, down to one record in its period.
pub(super) fn divide_rates(plan: &mut Plan, divisor: u32) {
    for workload in &mut plan.workloads {
        if let Workload::Producer(Producer { rate: Some(rate), .. }) = workload {
            rate.count = (rate.count / divisor).max(1);
        }
    }
}

/// The workloads with only these records. A producer without records is removed.
pub(super) fn only(workloads: &[Workload], records: &[(usize, Span)]) -> Vec<Workload> {
    let kept = workloads.iter().enumerate().filter_map(|(place, workload)| {
        let Workload::Producer(producer) = workload else { return Some(workload.clone()) };
        if producer.at.is_none() {
            return Some(workload.clone());
        }
        let at: Vec<Span> = records.iter().filter(|(of, _)| *of == place).map(|(_, at)| *at).collect();
        let last = *at.last()?;
        Some(Workload::Producer(Producer { at: Some(at), lasts: Some(last + Span(1)), ..producer.clone() }))
    });
    kept.collect()
}

/// For each client of a producer, the due times of its records after its start.
pub(super) fn due(producer: &Producer) -> impl Iterator<Item = Vec<Span>> + '_ {
    let clients = if producer.at.is_some() { 1 } else { producer.clients.max(1) };
    (0..clients).map(move |share| match (&producer.at, producer.rate) {
        (Some(at), _) => at.clone(),
        (None, _) if !producer.records.is_empty() => {
            let own = producer.records.len() as u64 / u64::from(clients);
            (0..own).map(|_| Span::ZERO).collect()
        }
        (None, rate) => {
            let interval = rate.map_or(Span::from_millis(10), |rate| rate.interval());
            let own = interval.times(u64::from(clients));
            let lasts = Span(producer.lasts.unwrap_or_default().0.saturating_sub(interval.times(u64::from(share)).0));
            (0..lasts.as_nanos().div_ceil(own.as_nanos().max(1))).map(|n| own.times(n)).collect()
        }
    })
}

/// The clients of a producer as producers of their own, with a time for each record.
pub(super) fn by_time(workload: Workload) -> Vec<Workload> {
    let Workload::Producer(producer) = &workload else { return vec![workload] };
    if producer.at.is_some() || producer.file.is_some() {
        return vec![workload];
    }
    let ids = producer.transactional_ids();
    let alone = due(producer).enumerate().filter_map(|(client, at)| {
        let last = *at.last()?;
        let (transactional_id, lasts) = (ids.get(client).cloned(), Some(last + Span(1)));
        Some(Workload::Producer(Producer { clients: 1, at: Some(at), lasts, transactional_id, ..producer.clone() }))
    });
    alone.collect()
}
