//! Aims the faults of a shrunk plan at other brokers.
//!
//! Shrinking leaves a few records for one partition, and faults that happen to hit its replicas. With another number of
//! brokers or partitions they miss each other, although the cluster is as weak as before.

use tribunal_contract::Span;
use tribunal_language::{Partition, Plan, Rate, Source, Target, Workload};
use tribunal_sim::Seed;

/// From this variation on, producers write throughout the run.
const STEADY_LOAD: u32 = 4;
/// From this variation on, each fault hits the leader or a follower of one partition. Three targets get every combination twice.
const ROLES: u32 = 8;
/// From this variation on, faults hit the next brokers, which may be controllers or coordinators.
const NEIGHBOURS: u32 = 24;
/// The number of variations.
pub(super) const TRIES: u32 = 32;

/// The highest rate of a steady load, which keeps a variation about as cheap as the shrunk run.
const MAX_RATE: Rate = Rate { count: 50, per: Span::from_secs(1) };

/// Gives a variation its load and its targets. `None` if its faults cannot have those.
pub(super) fn vary(mut plan: Plan, number: u32) -> Option<Plan> {
    if number < STEADY_LOAD {
        return Some(plan);
    }
    write_throughout(&mut plan);
    if number >= NEIGHBOURS {
        aim_at_neighbours(&mut plan, number - NEIGHBOURS + 1);
    } else if number >= ROLES {
        // Every second variation has its faults at nearby times, and each combination gets both.
        aim_at_replicas(&mut plan, (number - ROLES) / 2)?;
    }
    Plan::parse(Source::new(plan.path.clone(), plan.to_toml())).is_ok().then_some(plan)
}

fn write_throughout(plan: &mut Plan) {
    let per_second = |rate: Rate| f64::from(rate.count) / rate.per.as_secs_f64();
    for workload in &mut plan.workloads {
        let Workload::Producer(producer) = workload else { continue };
        let Some(rate) = producer.rate.filter(|_| producer.file.is_none() && producer.start < plan.duration) else {
            continue;
        };
        producer.rate = Some(if per_second(rate) > per_second(MAX_RATE) { MAX_RATE } else { rate });
        (producer.at, producer.lasts) = (None, Some(plan.duration - producer.start));
    }
}

/// Bit `n` of `leaders` says whether the `n`th of the different targets becomes the leader. `None` if no client has a topic.
fn aim_at_replicas(plan: &mut Plan, leaders: u32) -> Option<()> {
    let is_used = |name: &String| plan.workloads.iter().any(|workload| workload.topics().contains(name));
    let used = Vec::from_iter(plan.topics.iter().filter(|topic| is_used(&topic.name)));
    let draws = Seed(plan.seed).fork("targets");
    let topic = used.get(draws.below(0, used.len().max(1) as u64) as usize)?;
    let index = draws.below(1, topic.partitions.into()) as u32;
    let partition = Partition { topic: topic.name.clone(), index };
    let mut seen: Vec<Target> = Vec::new();
    for target in plan.faults.iter_mut().flat_map(|fault| fault.action.targets_mut()) {
        match target {
            Target::Followers(own) | Target::Isr(own) => own.clone_from(&partition),
            Target::Any | Target::Broker(_) | Target::Follower(_) | Target::Leader(_) => {
                if !seen.contains(target) {
                    seen.push(target.clone());
                }
                let nth = seen.iter().position(|known| known == target)? as u32;
                let is_leader = leaders.unbounded_shr(nth) & 1 == 1;
                *target =
                    if is_leader { Target::Leader(partition.clone()) } else { Target::Follower(partition.clone()) };
            }
            _ => {}
        }
    }
    Some(())
}

fn aim_at_neighbours(plan: &mut Plan, step: u32) {
    let (nodes, racks) = (plan.cluster.nodes(), &plan.cluster.racks);
    for target in plan.faults.iter_mut().flat_map(|fault| fault.action.targets_mut()) {
        match target {
            Target::Broker(id) => *id = (*id - 1 + step) % nodes + 1,
            Target::Rack(rack) if let Some(at) = racks.iter().position(|known| known == rack) => {
                rack.clone_from(&racks[(at + step as usize) % racks.len()]);
            }
            _ => {}
        }
    }
}
