//! The time that the proxy adds to a request.

use std::net::SocketAddr;
use std::time::Instant;

use tribunal_hosts::caller::Caller;
use tribunal_hosts::clock::{RuntimeError, block_on};
use tribunal_language::{Diagnostics, Source};
use tribunal_protocol::RequestBody;
use tribunal_protocol::messages::produce_request::{PartitionProduceData, ProduceRequest, TopicProduceData};
use tribunal_records::BatchBuilder;
use tribunal_service::real_time::{LiveRun, LiveRunError};
use tribunal_service::run::context::Output;
use tribunal_service::scenario::LiveScenario;

use super::cluster::Cluster;
use super::error::ChoiceError;
use super::node::Listener;
use super::{Access, Brokers};

const SCENARIO: &str = "name = \"proxy\"\n[cluster]\ndefaults = 'short'\nfault_atlas = true\nbrokers = 1\n[[topic]]\nname = \"t\"\nreplication = 1\nmin_insync = 1\n";
const REQUESTS: usize = 5_000;

/// Why the proxy's overhead is not measured.
#[derive(Debug, thiserror::Error)]
pub enum OverheadError {
    /// Our own brokers cannot be chosen.
    #[error(transparent)]
    Choice(#[from] ChoiceError),
    /// The measurement's scenario is wrong.
    #[error("{0}")]
    Scenario(Diagnostics),
    /// The client's tasks cannot run.
    #[error(transparent)]
    Runtime(#[from] RuntimeError),
    /// The cluster does not start.
    #[error(transparent)]
    Run(#[from] LiveRunError),
    /// A request has got no good response.
    #[error("a request has failed")]
    RequestFailed,
}

/// For each round, the median time in ms of a Produce with one record of 1 KiB: straight to our broker, and through the proxy.
///
/// # Errors
/// If the broker does not start, or refuses a request.
pub fn proxy_overhead(rounds: usize) -> Result<Vec<[f64; 2]>, OverheadError> {
    let brokers = Brokers::named("processes", &[""; 0])?.expect("it is a real world");
    let scenario = LiveScenario::read(Source::new("proxy", SCENARIO), Some(brokers.capabilities()))
        .map_err(OverheadError::Scenario)?;
    let (tell, told) = std::sync::mpsc::channel();
    let run = LiveRun::start(scenario, Vec::new(), Output::new(|_| ()), move |scenario| {
        let cluster = Cluster::new(&brokers, &scenario.plan, &[], Some(Access::default()))?;
        let _ = tell.send([cluster.nodes[0].own(Listener::Client), cluster.nodes[0].proxy(Listener::Client)]);
        Ok(cluster)
    })?;
    block_on(async {
        tokio::select! {
            _ = run.up() => run.open(),
            why = run.failed() => return Err(LiveRunError::Failed(why).into()),
        }
        let (addresses, mut medians) = (told.recv().expect("the cluster is up"), Vec::new());
        for _ in 0..rounds {
            medians.push(round(addresses).await.ok_or(OverheadError::RequestFailed)?);
        }
        Ok(medians)
    })?
}

async fn round(addresses: [SocketAddr; 2]) -> Option<[f64; 2]> {
    let mut batch = BatchBuilder::new(Default::default());
    batch.append(0, None, Some(&[0; 1024]), &[]);
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.build()) }];
    let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
    let request = RequestBody::from(ProduceRequest { acks: 1, timeout_ms: 10_000, topic_data, ..Default::default() });
    let mut sides =
        [(Caller::connect(addresses[0]).await?, Vec::new()), (Caller::connect(addresses[1]).await?, Vec::new())];
    let mut is_ok = true;
    for _ in 0..REQUESTS {
        for (caller, times) in &mut sides {
            let started = Instant::now();
            caller.call(9, request.clone()).await?.for_each_error(&mut |_| is_ok = false);
            times.push(started.elapsed());
        }
    }
    is_ok.then(|| sides.map(|(_, mut times)| times.select_nth_unstable(REQUESTS / 2).1.as_secs_f64() * 1e3))
}
