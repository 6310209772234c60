//! Our clients on real sockets. tests/interop runs the same suite against Apache Kafka.

#[path = "../../../../broker/app/tokio/examples/client_suite.rs"]
mod client_suite;

use crate::security::Server;
use crate::support::scratch;

#[test]
fn the_client_suite_passes() {
    let server = Server::start(&scratch("client-suite"), "serve", "--config group.initial.rebalance.delay.ms=0", &[]);
    client_suite::suite(server.first("bootstrap.servers"));
}
