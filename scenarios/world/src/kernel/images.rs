//! The metadata that simulated brokers have in memory.

use tribunal_contract::NodeId;
use tribunal_core::MetadataImage;

use crate::kernel::SimKernel;
use crate::node::Node;

pub(crate) fn all(kernel: &SimKernel) -> impl Iterator<Item = (NodeId, &MetadataImage)> {
    kernel.machines().iter().filter_map(|(node, machine)| match machine {
        Node::Broker(broker) => Some((node, broker.image()?)),
        _ => None,
    })
}

/// The metadata of the broker that knows most.
pub(crate) fn newest(kernel: &SimKernel) -> Option<&MetadataImage> {
    all(kernel).map(|(_, image)| image).max_by_key(|image| image.offset())
}
