//! Two registries behind HTTP elect a leader.

use std::time::Duration;

use serde_json::json;
use tribunal::testing::app::Context;
use tribunal_registry_server::{RegistryConfig, Running};

use super::real::{ask, on_a_cluster, register, start};

async fn until(is_so: impl Fn() -> bool) {
    while !is_so() {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[test]
fn a_follower_answers_as_its_leader_decides_and_succeeds_it() {
    on_a_cluster(async |_: Context, brokers: Vec<String>| {
        let (one, other) = (start(brokers.clone()).await, start(brokers).await);
        until(|| one.leader().or(other.leader()).is_some()).await;
        let (leader, follower) = if one.leader().is_none() { (one, other) } else { (other, one) };
        assert_eq!(follower.leader(), Some(leader.address().to_string()));

        // The subject has a slash, which must stay escaped on its way.
        assert_eq!(register(&follower, "a%2Fb", r#""int""#).await["id"], json!(1));
        assert_eq!(ask(&follower, "GET", "/subjects", String::new()).await, json!(["a/b"]));
        assert_eq!(register(&follower, "a%2Fb", r#""string""#).await["error_code"], json!(40901));
        ask(&leader, "PUT", "/config", json!({ "compatibility": "NONE" }).to_string()).await;
        assert_eq!(register(&follower, "a%2Fb", r#""string""#).await["id"], json!(2));
        let stray = ask(&leader, "DELETE", "/passed-on/stranger/subjects/a%2Fb", String::new()).await;
        assert_eq!(stray["error_code"], json!(404));

        // A process that takes the change and ends the connection may have made it.
        let address = leader.address();
        drop(leader);
        until(|| std::net::TcpListener::bind(address).is_ok()).await;
        let mute = tokio::net::TcpListener::bind(address).await.expect("the port is free");
        let hang_up = async move { drop(mute.accept().await) };
        let (answer, ()) = tokio::join!(register(&follower, "c", r#""long""#), hang_up);
        assert_eq!(answer["error_code"], json!(50003));

        assert_eq!(register(&follower, "c", r#""long""#).await["id"], json!(3), "it reaches no leader");
        until(|| follower.leader().is_none()).await;
        assert_eq!(register(&follower, "d", r#""float""#).await["id"], json!(4));
    });
}

#[test]
fn changes_go_to_the_advertised_address() {
    on_a_cluster(async |_: Context, brokers: Vec<String>| {
        let mute = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let advertised = mute.local_addr().expect("it listens").to_string();
        let (one, other) = (advertising(&advertised, &brokers).await, advertising(&advertised, &brokers).await);
        until(|| one.leader().or(other.leader()).is_some()).await;
        let follower = if one.leader().is_some() { &one } else { &other };
        assert_eq!(follower.leader(), Some(advertised));

        let hang_up = async move { drop(mute.accept().await) };
        let (answer, ()) = tokio::join!(register(follower, "a", r#""int""#), hang_up);
        assert_eq!(answer["error_code"], json!(50003));
        assert_eq!(register(follower, "a", r#""int""#).await["id"], json!(1), "a wrong address blocks no change");
    });
}

#[test]
fn an_advertised_host_gets_the_listening_port() {
    on_a_cluster(async |_: Context, brokers: Vec<String>| {
        let (one, other) = (advertising("localhost:0", &brokers).await, advertising("localhost:0", &brokers).await);
        until(|| one.leader().or(other.leader()).is_some()).await;
        let (leader, follower) = if one.leader().is_none() { (one, other) } else { (other, one) };
        assert_eq!(follower.leader(), Some(format!("localhost:{}", leader.address().port())));
    });
}

async fn advertising(address: &str, brokers: &[String]) -> Running {
    let config = RegistryConfig::new("127.0.0.1:0".parse().unwrap(), brokers.to_vec());
    let registry = Running::start(RegistryConfig { advertised: Some(address.to_owned()), ..config }).await;
    let registry = registry.expect("it listens");
    registry.ready().await.expect("it reads its topic");
    registry
}
