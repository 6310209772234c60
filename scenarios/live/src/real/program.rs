//! A user's program on real brokers: `serve --world`.

use std::rc::Rc;
use std::time::{Duration, Instant};

use tribunal_common::Bug;
use tribunal_language::internal::{Action, Diagnostics, Live, Plan, Scenario, Source, Target};
use tribunal_language::text::message;
use tribunal_security::Acceptor;
use tribunal_server::admin::{NewTopic, create_topics};
use tribunal_world::internal::{How, judge};

use super::Brokers;
use super::cluster::{Cluster, Program, READY_WITHIN, TICK, block_on};
use super::node::Listener;
use crate::Verdict;
use crate::hunt::{Ending, Observed};

/// A cluster to start for a program.
#[derive(Clone, Debug)]
pub struct Session {
    /// Its brokers, topics and faults.
    pub plan: Plan,
    /// The scenario's `[serve]`.
    pub live: Live,
    /// More topics.
    pub create: Vec<NewTopic>,
    /// Broker settings as `NAME=VALUE`.
    pub settings: Vec<String>,
    /// The first broker's port, or 0 for any.
    pub port: u16,
    /// The bugs to plant in our own brokers.
    pub bugs: Vec<Bug>,
}

/// A cluster that serves.
pub struct Ready(pub(super) Rc<Cluster>);

/// The result of a session.
pub struct Served {
    /// How the program has ended.
    pub ending: Ending,
    /// What the brokers have kept.
    pub verdict: Verdict,
    /// The program's requests, for a hunt.
    pub observed: Observed,
}

impl Session {
    /// Reads a scenario. The program takes the place of its workloads.
    ///
    /// # Errors
    /// If it has mistakes, or tables that only brokers in one process have.
    pub fn read(source: Source) -> Result<Session, Diagnostics> {
        let (scenario, places) = Scenario::parse_live(source)?;
        let (mut plan, live) = (Plan::generate(&scenario, scenario.seeds.start), scenario.live.clone());
        let tables = ["app[0]", "delivery[0]", "registry_outage[0]", "serve.registry"]
            .into_iter()
            .filter(|table| places.has(table));
        let label = "remove it and give a command, or leave out --world";
        let mut wrong: Vec<_> =
            tables.map(|table| places.mistake(table, "this needs brokers in one process", label)).collect();
        for (index, fault) in scenario.faults.iter().enumerate() {
            let tribunal_language::internal::ScenarioFault::Once(fault) = fault else { continue };
            let is_of_links =
                matches!(fault.action, Action::Partition { .. } | Action::Reset(_) | Action::SlowLink { .. });
            let is_out_of_reach = |target: &&Target| {
                (target.is_client() || target.app().is_some())
                    && !(is_of_links && matches!(target, Target::App(_) | Target::Clients))
            };
            if fault.action.targets().iter().any(is_out_of_reach) {
                wrong.push(crate::script::stranger(&places, &format!("fault[{index}].{}", fault.action.name())));
            }
        }
        let create = live.serve.create.iter().flatten().map(|topic| topic.parse()).collect::<Result<_, String>>();
        let create = create.unwrap_or_else(|why| {
            wrong.push(places.mistake("serve.create", "this is no topic", why));
            Vec::new()
        });
        plan.workloads.clear();
        for (topic, given) in plan.topics.iter_mut().zip(&scenario.topics) {
            topic.segment_bytes = given.segment_bytes;
        }
        let settings = live.serve.config.clone().unwrap_or_default();
        let session = Session { plan, live, create, settings, port: 0, bugs: Vec::new() };
        if wrong.is_empty() { Ok(session) } else { Err(Diagnostics(wrong)) }
    }

    /// Starts the brokers, and injects the faults while `program` runs.
    ///
    /// # Errors
    /// If the cluster does not start, or `program` returns an error.
    pub fn serve(
        &self,
        brokers: &Brokers,
        program: impl AsyncFnOnce(Ready) -> Result<Ending, String>,
    ) -> Result<Served, String> {
        self.serve_secured(brokers, Acceptor::default(), program)
    }

    /// Like [`Session::serve`], with TLS and SASL between clients and the proxy.
    #[doc(hidden)]
    pub fn serve_secured(
        &self,
        brokers: &Brokers,
        security: Acceptor,
        program: impl AsyncFnOnce(Ready) -> Result<Ending, String>,
    ) -> Result<Served, String> {
        brokers.install()?;
        block_on(async {
            let own = Program { settings: self.settings.clone(), port: self.port, security, ..Program::default() };
            let (log, how) = (own.log.clone(), How { bugs: &self.bugs, ..How::default() });
            let cluster = Cluster::new(brokers, &self.plan, &self.bugs, Some(own))?;
            let program = async {
                while cluster.facts.borrow().names.is_none() {
                    tokio::time::sleep(TICK).await;
                }
                let first = cluster.nodes[0].own(Listener::Client);
                create_topics(first, &self.create, cluster.nodes.len(), READY_WITHIN)
                    .await
                    .map_err(|error| error.to_string())?;
                // The monitor and the run learn of them before the first record.
                tokio::time::sleep(if self.create.is_empty() { TICK } else { TICK * 20 }).await;
                let started = Instant::now();
                let ending = program(Ready(cluster.clone())).await?;
                cluster.facts.borrow_mut().program_ended = Some(true);
                let requests =
                    self.plan.faults.iter().enumerate().filter(|(_, fault)| matches!(fault.action, Action::Request(_)));
                let injected = requests.map(|(index, _)| cluster.armed.borrow().has_begun(index)).collect();
                Ok((Observed::of(&log, started, ending.clone(), injected), ending))
            };
            let (trial, (observed, ending)) = tokio::try_join!(cluster.run(&how), program)?;
            let [violations, expected, allowed] = judge(&self.plan.expect, trial.violations);
            let unshown =
                self.plan.expect.must.iter().filter(|property| expected.iter().all(|one| one.property != **property));
            let verdict = Verdict {
                judged: true,
                violations: violations.into_iter().map(|one| (one.property.name().to_owned(), one.detail)).collect(),
                allowed: expected.len() + allowed.len(),
                missing: unshown
                    .map(|property| format!("`{property}` was not violated, but `must` requires it"))
                    .collect(),
                faults: trial.faults as usize,
                unstruck: trial.notes.into_iter().skip(1).collect(),
                ..Verdict::default()
            };
            let facts = cluster.facts.borrow();
            let checked =
                facts.checked.iter().filter(|(_, (cases, _))| *cases > 0).map(|(property, _)| property.name());
            eprintln!("checked on {}: {}", message(brokers.name()), checked.collect::<Vec<_>>().join(", "));
            Ok(Served { ending, verdict, observed })
        })
    }
}

impl Ready {
    /// `bootstrap.servers`.
    pub fn bootstrap(&self) -> String {
        self.0.nodes.iter().map(|node| node.proxy(Listener::Client).to_string()).collect::<Vec<_>>().join(",")
    }

    /// Completes after `timeout`, or later if a client is then waiting out a timeout of its own.
    pub async fn hang(&self, timeout: Duration) {
        let log = self.0.program.as_ref().map(|program| program.log.clone()).unwrap_or_default();
        crate::waiting::hang(log, timeout, |line| eprintln!("{}", message(line))).await;
    }
}
