//! turmoil as the simulator of a run.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::rc::Rc;
use std::time::Duration;

use tribunal_language::Plan;
use tribunal_reports::ReportError;
use tribunal_world::hosted::{CONTROL_HOST, Hosts, Listener, Local, PORT, Simulator, Socket};
use tribunal_world::run::{How, Trial, World};
use turmoil::Sim;
use turmoil::net::{TcpListener, TcpStream};

/// Runs plans in turmoil.
#[derive(Clone, Copy, Debug, Default)]
pub struct Turmoil;

impl World for Turmoil {
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        let (hosts, result) = Hosts::running(&Turmoil, plan, how)?;
        let mut sim = crate::simulation(plan.seed)
            .min_message_latency(Duration::from_nanos(plan.cluster.latency.min.as_nanos()))
            .max_message_latency(Duration::from_nanos(plan.cluster.latency.max.as_nanos()))
            .build();
        register(&mut sim, &hosts);
        loop {
            sim.step().unwrap_or_else(|error| panic!("{error}"));
            if let Some(result) = result.take() {
                return result;
            }
        }
    }
}

pub(crate) fn register(sim: &mut Sim<'_>, hosts: &Hosts) {
    for name in hosts.names() {
        let hosts = hosts.clone();
        sim.host(name.clone(), move || {
            let host = hosts.run(&name);
            async { Err(host.await.into()) }
        });
    }
}

impl Simulator for Turmoil {
    fn name(&self) -> &'static str {
        "turmoil"
    }

    fn now(&self) -> Duration {
        turmoil::sim_elapsed().expect("a host is running")
    }

    fn sleep(&self, duration: Duration) -> Local<()> {
        Box::pin(tokio::time::sleep(duration))
    }

    fn listen(&self) -> Local<io::Result<Listener>> {
        Box::pin(async {
            let any: IpAddr = match turmoil::lookup(CONTROL_HOST) {
                IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
                IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
            };
            let listener = Rc::new(TcpListener::bind((any, PORT)).await?);
            let accept: Listener = Box::new(move || {
                let listener = listener.clone();
                Box::pin(async move { Ok(Box::new(listener.accept().await?.0) as Box<dyn Socket>) })
            });
            Ok(accept)
        })
    }

    fn connect(&self, host: String) -> Local<io::Result<Box<dyn Socket>>> {
        Box::pin(async move {
            let connected = TcpStream::connect((host, PORT)).await;
            if connected.is_err() {
                // turmoil refuses across a partition in no time, and never frees the port of a refused attempt.
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            Ok(Box::new(connected?) as Box<dyn Socket>)
        })
    }

    fn set_cut(&self, from: &str, to: &str, cut: bool) {
        if cut { turmoil::partition_oneway(from, to) } else { turmoil::repair_oneway(from, to) }
    }

    fn loses_bytes(&self) -> bool {
        true
    }
}
