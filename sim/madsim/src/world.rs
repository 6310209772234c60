//! madsim as the simulator of a run.

use std::io;
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::time::Duration;

use madsim::net::{NetSim, TcpListener, TcpStream};
use madsim::runtime::{Handle, Runtime};
use madsim::task::NodeId;
use madsim::time::TimeHandle;
use send_wrapper::SendWrapper;
use tribunal_language::Plan;
use tribunal_reports::ReportError;
use tribunal_world::hosted::{Hosts, Listener, Local, PORT, Simulator, Socket};
use tribunal_world::run::{How, Trial, World};

/// Our nodes have consecutive addresses from here, in a range that tests seldom choose (RFC 2544).
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 1);

/// Runs plans in madsim.
#[derive(Clone, Copy, Debug, Default)]
pub struct Madsim;

impl World for Madsim {
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        let (hosts, result) = Hosts::running(&Madsim, plan, how)?;
        let (mut config, latency) = (madsim::Config::default(), plan.cluster.latency);
        config.net.send_latency =
            Duration::from_nanos(latency.min.as_nanos())..Duration::from_nanos(latency.max.as_nanos() + 1);
        Runtime::with_seed_and_config(plan.seed, config).block_on(async {
            register(&hosts);
            let result = wait_for(|| result.take()).await;
            // A runtime does not free the tasks that are alive when it ends.
            hosts.names().iter().for_each(|name| Handle::current().kill(node(name)));
            result
        })
    }
}

pub(crate) fn register(hosts: &Hosts) {
    for (address, name) in (FIRST_ADDRESS.to_bits()..).map(Ipv4Addr::from_bits).zip(hosts.names()) {
        NetSim::current().add_dns_record(&name, address.into());
        let (hosts, own) = (SendWrapper::new(hosts.clone()), name.clone());
        let init = move || {
            let host = hosts.run(&own);
            async {
                // A restart without a kill leaves the port bound.
                NetSim::current().reset_node(madsim::plugin::node());
                panic!("{}", host.await);
            }
        };
        Handle::current().create_node().name(name).ip(address.into()).init(init).build();
    }
}

pub(crate) fn node(name: &str) -> NodeId {
    Handle::current().get_node(name).expect("the host is registered").id()
}

pub(crate) async fn wait_for<T>(mut ready: impl FnMut() -> Option<T>) -> T {
    loop {
        if let Some(value) = ready() {
            return value;
        }
        madsim::time::sleep(Duration::from_millis(20)).await;
    }
}

impl Simulator for Madsim {
    fn name(&self) -> &'static str {
        "madsim"
    }

    fn now(&self) -> Duration {
        TimeHandle::current().elapsed()
    }

    fn sleep(&self, duration: Duration) -> Local<()> {
        Box::pin(madsim::time::sleep(duration))
    }

    fn listen(&self) -> Local<io::Result<Listener>> {
        Box::pin(async {
            let listener = Rc::new(TcpListener::bind((Ipv4Addr::UNSPECIFIED, PORT)).await?);
            let accept: Listener = Box::new(move || {
                let listener = listener.clone();
                Box::pin(async move { Ok(Box::new(listener.accept().await?.0) as Box<dyn Socket>) })
            });
            Ok(accept)
        })
    }

    fn connect(&self, host: String) -> Local<io::Result<Box<dyn Socket>>> {
        Box::pin(async move { Ok(Box::new(TcpStream::connect((host, PORT)).await?) as Box<dyn Socket>) })
    }

    fn set_cut(&self, from: &str, to: &str, cut: bool) {
        let net = NetSim::current();
        if cut { net.clog_link(node(from), node(to)) } else { net.unclog_link(node(from), node(to)) }
    }

    fn loses_bytes(&self) -> bool {
        false
    }
}
