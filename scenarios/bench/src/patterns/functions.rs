//! The cost of applications that are async functions: a run of `functions.toml` with them, and with our state machines.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Instant;

use tribunal_app::{Application, Context, Error, Span};
use tribunal_common::{ClientObs, Obs};
use tribunal_language::Plan;
use tribunal_reports::ReportError;
use tribunal_world::apps::{MemberAppConfig, ProducerAppConfig};
use tribunal_world::run::{How, Trial, World};
use tribunal_world::{Duty, Extras, KernelWorld, Part, StandIn, broker_nodes};

use crate::scenarios::{parse, run};
use crate::{BenchError, Figure, Goal};

const SCENARIO: (&str, &str) = ("scenarios/bench/functions.toml", include_str!("../../functions.toml"));

pub(super) fn measure(rounds: usize, tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    let scenario = parse(SCENARIO);
    let mut ratios = Vec::new();
    for _ in 0..rounds {
        let mut seconds = [0.0; 2];
        for seed in scenario.seeds.iter() {
            let plan = Plan::generate(&scenario, seed);
            for (world, seconds) in [&KernelWorld as &dyn World, &Functions].into_iter().zip(&mut seconds) {
                let started = Instant::now();
                run(world, &plan, None)?;
                *seconds += started.elapsed().as_secs_f64();
            }
        }
        ratios.push(seconds[1] / seconds[0]);
    }
    tell(&Figure::new("run with async applications", "× that with state machines", ratios, Some(Goal::AtMost(2.0))));
    Ok(())
}

/// The world in which async functions perform the workloads.
#[derive(Debug)]
struct Functions;

impl World for Functions {
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        let extras = Extras { stand_in: Some(Arc::new(Functions)), ..Extras::default() };
        tribunal_world::KernelWithExtras(&extras).run(plan, how)
    }
}

impl StandIn for Functions {
    fn process(&self, plan: &tribunal_language::plan::Plan, duty: Rc<Duty>) -> Option<Application> {
        let brokers = broker_nodes(plan.cluster.brokers);
        Some(match duty.part.clone() {
            Part::Producer(config) => Application::new(move |ctx| produce(ctx, *config, duty), brokers),
            Part::Member(config) => Application::new(move |ctx| consume(ctx, *config, duty), brokers),
        })
    }
}

async fn produce(ctx: Context, config: ProducerAppConfig, duty: Rc<Duty>) {
    let (producer, source, zero) = (ctx.producer_with(config.client), config.source, ctx.now());
    for number in 0..source.count() {
        ctx.sleep((zero + source.due(number)).since(ctx.now())).await;
        drop(producer.send(source.record(number, |_| 0)));
    }
    producer.flush().await;
    duty.drained();
    std::future::pending().await
}

async fn consume(ctx: Context, config: MemberAppConfig, duty: Rc<Duty>) -> Result<(), Error> {
    let (group, topics) =
        (config.client.group.clone(), Vec::from_iter(config.topics.iter().map(|topic| topic.as_str())));
    let consumer = ctx.consumer_with(config.client, &topics);
    consumer.set_max_poll_records(config.max_poll_records as usize);
    loop {
        let records = consumer.poll(Span::from_millis(100)).await?;
        for record in &records {
            let (partition, offset) = (duty.partition(&record.topic, record.partition), record.offset);
            let processed =
                ClientObs::Processed { group: group.clone(), partition, offset, leader_epoch: record.leader_epoch };
            ctx.observe(Obs::Client(processed));
        }
        if records.is_empty() {
            duty.reached(
                consumer.assignment().into_iter().filter_map(|of| Some((of.clone(), consumer.position(&of)?))),
            );
        } else {
            consumer.commit().await?;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn functions_and_machines_do_the_same_work() {
        let plan = Plan::generate(&parse((SCENARIO.0, &SCENARIO.1.replace("20s", "1s"))), 0);
        let [machines, functions] =
            [&KernelWorld as &dyn World, &Functions].map(|world| run(world, &plan, None).unwrap());
        assert_eq!(machines.operations, functions.operations);
        assert_ne!(machines.trace_hash, functions.trace_hash);
    }
}
