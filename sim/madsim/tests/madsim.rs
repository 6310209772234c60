//! A cluster in a test's own madsim simulation.
#![cfg(madsim)]

#[path = "../example/src/lib.rs"]
mod example;
#[path = "../../../tests/simulators/mod.rs"]
mod workloads;

use std::time::Duration;

use madsim::net::{NetSim, TcpStream};
use madsim::runtime::Handle;
use madsim::time::sleep;
use tribunal_madsim::*;

async fn start(name: &str) -> Cluster {
    NetSim::current().set_ip(madsim::plugin::node(), [10, 0, 0, 1].into());
    Cluster::start(Builder::new(name).topic("orders", 1, 3).out(env!("CARGO_TARGET_TMPDIR"))).await.unwrap()
}

#[madsim::test]
async fn spawned_tasks_use_groups_and_transactions() {
    let kafka = start("pipeline").await;
    tokio::spawn(workloads::pipeline(kafka.client("copier"))).await.unwrap();
    assert!(kafka.check().await.unwrap().operations > 21);
}

#[madsim::test]
async fn a_foreign_client_runs() {
    let kafka = start("foreign").await;
    workloads::barnabas(kafka.bootstrap_servers()).await;
    kafka.check().await.unwrap();
}

#[madsim::test]
async fn each_fault_moves_the_leader_and_loses_nothing() {
    let (kafka, handle, net) = (start("faults").await, Handle::current(), NetSim::current());
    tokio::spawn(workloads::writer(kafka.client("writer")));
    for fault in 0..4 {
        let leader = kafka.leader("orders", 0).unwrap();
        let node = kafka.node(&leader);
        match fault {
            0 => handle.kill(node),
            1 => kafka.lose_power(&leader),
            2 => handle.pause(node),
            _ => net.clog_node(node),
        }
        sleep(Duration::from_secs(12)).await;
        assert_ne!(kafka.leader("orders", 0).unwrap(), leader, "fault {fault}");
        net.unclog_node(node);
        if fault == 2 {
            handle.resume(node)
        } else {
            handle.restart(node)
        }
        sleep(Duration::from_secs(10)).await;
    }
    assert!(kafka.check().await.unwrap().operations > 100);
}
