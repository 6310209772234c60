//! Drops the load and the time that the failure of a large run does not need, in a few big steps. All later runs are then short.

use tribunal_contract::Span;
use tribunal_language::{Plan, Trigger, Workload};
use tribunal_world::run::RunError;

use super::Search;
use super::chunks::reduce;
use super::passes::{MARGIN, cut_at, divide_rates};

/// The times that a plan may keep before its first fault, the shortest first. Clients need a moment to connect and to join.
const LEAD_TIMES: [Span; 3] = [Span::from_secs(1), Span::from_secs(5), Span::from_secs(30)];

/// Applies the steps, those that save most first.
pub(super) fn all(search: &mut Search<'_>) -> Result<(), RunError> {
    type Step = fn(&mut Search<'_>) -> Result<(), RunError>;
    const STEPS: [Step; 7] = [other_topics, rates, time_after, faults, time_before, clients, workloads];
    for step in STEPS {
        step(search)?;
    }
    Ok(())
}

/// Keeps only the producers of the violation's topic, or else all its workloads.
fn other_topics(search: &mut Search<'_>) -> Result<(), RunError> {
    let topic = search.violation.topic.clone();
    let uses_topic = |workload: &Workload| topic.as_ref().is_none_or(|topic| workload.topics().contains(topic));
    let writes_topic = |workload: &Workload| matches!(workload, Workload::Producer(_)) && uses_topic(workload);
    if !search.change(|plan| plan.workloads.retain(writes_topic))? {
        search.change(|plan| plan.workloads.retain(uses_topic))?;
    }
    Ok(())
}

/// Divides the rates of all producers by a hundred and by ten, as often as the failure stays.
fn rates(search: &mut Search<'_>) -> Result<(), RunError> {
    for divisor in [100, 10] {
        while search.change(|plan| divide_rates(plan, divisor))? {}
    }
    Ok(())
}

/// Ends the workload with the last step that led to the failure.
fn time_after(search: &mut Search<'_>) -> Result<(), RunError> {
    let violation = &search.violation;
    // A violation without an event is found at the end of the run, long after it has happened.
    let last_s = match violation.chain.last() {
        Some(last_step) if violation.event.is_none() => last_step.time_s,
        _ => violation.at as f64 / 1e9,
    };
    let end = Span::from_millis((last_s * 1e3).ceil() as u64) + MARGIN;
    if end < search.best.duration {
        search.change(|plan| cut_at(plan, end))?;
    }
    Ok(())
}

/// Keeps the last fault alone, or else removes faults by halves, quarters and so on.
fn faults(search: &mut Search<'_>) -> Result<(), RunError> {
    let all = search.best.faults.clone();
    let [_, .., last] = &all[..] else { return Ok(()) };
    if !search.change(|plan| plan.faults = vec![last.clone()])? {
        reduce(all, |some| search.change(|plan| plan.faults = some.to_vec()))?;
    }
    Ok(())
}

/// Removes the time before the first fault, but for a lead time.
fn time_before(search: &mut Search<'_>) -> Result<(), RunError> {
    let times = search.best.faults.iter().filter_map(|fault| match fault.trigger {
        Trigger::At(at) => Some(at),
        Trigger::Episode(_) | Trigger::Start(_) | Trigger::When(_) => None,
    });
    let Some(first_fault) = times.min() else { return Ok(()) };
    for lead_time in LEAD_TIMES {
        if lead_time < first_fault && search.change(|plan| skip(plan, first_fault - lead_time))? {
            break;
        }
    }
    Ok(())
}

/// Removes the beginning of a plan: everything happens that much earlier, and what began before begins at zero.
fn skip(plan: &mut Plan, skipped: Span) {
    let earlier = |at: Span| Span(at.0.saturating_sub(skipped.0));
    plan.duration = earlier(plan.duration);
    plan.branches.clear();
    for fault in &mut plan.faults {
        if let Trigger::At(at) = &mut fault.trigger {
            *at = earlier(*at);
        }
    }
    for workload in &mut plan.workloads {
        match workload {
            Workload::Consumer(consumer) => consumer.start = earlier(consumer.start),
            Workload::Group(group) => group.start = earlier(group.start),
            Workload::Registry(registry) => registry.start = earlier(registry.start),
            Workload::Producer(producer) => {
                let start = earlier(producer.start);
                producer.lasts = producer.lasts.map(|lasts| earlier(producer.start + lasts) - start);
                producer.start = start;
            }
        }
    }
    plan.workloads.retain(|workload| !matches!(workload, Workload::Producer(own) if own.lasts == Some(Span::ZERO)));
}

/// Leaves each workload one client, or else three. A group may need several members to fail.
fn clients(search: &mut Search<'_>) -> Result<(), RunError> {
    for most in [1, 3] {
        if search.change(|plan| limit_clients(plan, most))? {
            break;
        }
    }
    Ok(())
}

fn limit_clients(plan: &mut Plan, most: u32) {
    for workload in &mut plan.workloads {
        match workload {
            Workload::Consumer(consumer) => consumer.clients = consumer.clients.min(most),
            Workload::Group(group) => group.members = group.members.min(most),
            Workload::Producer(producer) => producer.clients = producer.clients.min(most),
            Workload::Registry(_) => {}
        }
    }
}

/// Removes workloads by halves, quarters and so on.
fn workloads(search: &mut Search<'_>) -> Result<(), RunError> {
    let all = search.best.workloads.clone();
    reduce(all, |some| search.change(|plan| plan.workloads = some.to_vec())).map(drop)
}

#[cfg(test)]
mod tests {
    use tribunal_language::{Scenario, Source};

    use super::*;

    fn plan(duration: u32, producer: &str, fault_at: u32) -> Plan {
        let text = format!(
            "name = 's'\nduration = '{duration}s'\ntopic = [{{ name = 't' }}]\n\
             workload = [{{ kind = 'producer', topic = 't', {producer} }}]\n\
             fault = [{{ at = '{fault_at}s', crash = {{ broker = 'broker 1' }}, restart_after = '1s' }}]"
        );
        Plan::generate(&Scenario::parse(Source::new("s.toml", text)).unwrap(), 0)
    }

    #[test]
    fn skipping_moves_faults_and_keeps_the_end_of_a_producer() {
        let mut long = plan(60, "start = '10s', for = '40s'", 31);
        skip(&mut long, Span::from_secs(30));
        let short = plan(30, "for = '20s'", 1);
        assert_eq!((long.duration, long.faults, long.workloads), (short.duration, short.faults, short.workloads));
    }
}
