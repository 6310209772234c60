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
        let combination = (number - ROLES) / 2;
        let partition = draw_used_partition(&plan)?;
        aim_at_replicas(&mut plan, &partition, combination);
    }
    let is_valid = Plan::parse(Source::new(plan.path.clone(), plan.to_toml())).is_ok();
    is_valid.then_some(plan)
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

/// A partition that clients use, drawn from the plan's seed. `None` if no client has a topic.
fn draw_used_partition(plan: &Plan) -> Option<Partition> {
    let is_used = |name: &String| plan.workloads.iter().any(|workload| workload.topics().contains(name));
    let used = Vec::from_iter(plan.topics.iter().filter(|topic| is_used(&topic.name)));
    if used.is_empty() {
        return None;
    }
    let draw_below = |purpose: u64, end: u64| Seed(plan.seed).fork("targets").below(purpose, end);
    let (of_topic, of_partition) = (0, 1);
    let topic = used[draw_below(of_topic, used.len() as u64) as usize];
    let index = draw_below(of_partition, topic.partitions.into()) as u32;
    Some(Partition { topic: topic.name.clone(), index })
}

/// Lets every fault of a broker hit a replica of this partition. Each different target gets one bit of `leader_bits`, in the
/// order of their first use: with a 1 it becomes the leader, and with a 0 a follower.
fn aim_at_replicas(plan: &mut Plan, partition: &Partition, leader_bits: u32) {
    let mut old_targets: Vec<Target> = Vec::new();
    for target in plan.faults.iter_mut().flat_map(|fault| fault.action.targets_mut()) {
        match target {
            Target::Followers(own) | Target::Isr(own) => own.clone_from(partition),
            Target::Any | Target::Broker(_) | Target::Follower(_) | Target::Leader(_) => {
                let bit = old_targets.iter().position(|known| known == target).unwrap_or(old_targets.len());
                if bit == old_targets.len() {
                    old_targets.push(target.clone());
                }
                let is_leader = leader_bits.unbounded_shr(bit as u32) & 1 == 1;
                *target =
                    if is_leader { Target::Leader(partition.clone()) } else { Target::Follower(partition.clone()) };
            }
            _ => {}
        }
    }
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
