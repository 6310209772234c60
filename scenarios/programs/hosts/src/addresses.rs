//! The addresses at which programs reach simulated brokers.

use std::net::{Ipv4Addr, SocketAddrV4};

use tribunal_contract::NodeId;

const PORT: u16 = 9092;

/// The address of a broker's name, in the range that RFC 2544 keeps for tests.
pub fn address_of(broker: NodeId) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::from_bits(Ipv4Addr::new(198, 18, 0, 0).to_bits() + broker.0), PORT)
}

/// The address that a broker has under `tribunal serve`, for programs that do not read the variables.
pub fn local_address_of(broker: NodeId) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::LOCALHOST, PORT - 1 + broker.0 as u16)
}

/// The broker at one of those addresses.
pub fn broker_at(address: SocketAddrV4) -> NodeId {
    NodeId(if address.ip().is_loopback() {
        u32::from(address.port() + 1 - PORT)
    } else {
        address.ip().to_bits() & 0xffff
    })
}
