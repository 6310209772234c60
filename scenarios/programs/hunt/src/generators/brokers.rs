//! Faults of the brokers that are aimed at no request.

use tribunal_contract::Span;
use tribunal_language::{Api, Fault as PlanFault, Partition, Producer, RequestFault, RollingRestart, Target};
use tribunal_protocol::ApiKey;

use super::operations::{reset, stopped};
use super::profile::{BUSY, Profile};
use crate::fault::{FAILED_REQUEST, Fault, Generator};
use crate::requests::KAFKA_FAILOVER;

/// The seconds for which a broker is down in a clean restart, and the most brokers that get one.
const RESTART: (u64, u32) = (4, 3);

impl Profile<'_> {
    pub(super) fn of_brokers(&self) -> Vec<Fault> {
        if self.baseline.classes.is_empty() {
            return Vec::new();
        }
        let of_brokers = |named, what: &str, seconds, family, action| {
            Fault {
                suspects: vec![(family, None)],
                ..self.fault_without_app(Generator::Cluster, named, "the brokers", what, seconds)
            }
            .step(self.lead_ms(), action)
        };
        let (cluster, mut all) = (&self.plan.cluster, Vec::new());
        for key in [ApiKey::Fetch, ApiKey::Produce] {
            let throttle = RequestFault {
                api: Api::Ours(key),
                throttle: Some(Span::from_secs(3)),
                times: 3,
                ..RequestFault::default()
            };
            let what = format!("{} throttled three times for 3 s", key.name());
            let fault = Fault {
                delay_ms: 3_000,
                ..of_brokers(("throttle", 44), &what, 9, "throttle", PlanFault::new(throttle))
            };
            all.extend(self.baseline.classes.iter().any(|class| class.selector.api == key.name()).then_some(fault));
        }
        // The input itself would otherwise be lost or repeated.
        if !self.producers().all(Producer::is_idempotent) {
            return all;
        }
        let idle = of_brokers(
            ("idle connections closed", 38),
            "idle connections reset",
            0,
            FAILED_REQUEST,
            reset([Target::Clients, Target::All]),
        );
        all.push(Fault { input: self.input(1_000, 6, 3, 200), ..idle });
        let is_replicated = cluster.brokers.min(cluster.controllers) >= 3;
        if is_replicated {
            let seconds = 6 * u64::from(cluster.nodes());
            let roll = PlanFault::new(RollingRestart { every: Span::from_secs(6), ..RollingRestart::default() });
            let rolling = of_brokers(("rolling restart", 34), "rolling restart", seconds, "failover", roll);
            all.push(Fault { input: self.input(0, BUSY, 1, seconds * 1_000 / u64::from(BUSY)), ..rolling });
            for topic in &self.plan.topics {
                let leader = Target::Leader(Partition { topic: topic.name.clone(), index: 0 });
                let what = format!("crash of the leader of {}/0", topic.name);
                all.push(of_brokers(("leader crash", 46), &what, 15, "failover", stopped(leader, false, 15)));
            }
        }
        // A command may end before a rolling restart has reached its leader, and may create its topics itself.
        let times = match self.options.has_command() {
            true => self.times_of_command(),
            false => Vec::from_iter((!is_replicated).then(|| self.lead_ms())),
        };
        for (round, at_ms) in (0..).zip(times) {
            for id in 1..=cluster.brokers.min(RESTART.1) {
                let when = if self.options.has_command() {
                    format!(" after {:.1} s", at_ms as f64 / 1e3)
                } else {
                    String::new()
                };
                let what = format!("restart of broker {id} for {} s{when}", RESTART.0);
                let action = stopped(Target::Broker(id), true, RESTART.0);
                let mut restart = of_brokers(("broker restart", 16 + 20 * round), &what, RESTART.0, "failover", action);
                (restart.steps[0].after_ms, restart.cost_ms) = (at_ms, restart.cost_ms + (KAFKA_FAILOVER * 1e3) as u64);
                all.push(restart);
            }
        }
        all
    }
}
