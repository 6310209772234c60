//! The simulation kernel of a run, with its observer and its handles to what is outside it.
//!
//! The observer owns the handles, and the handles take the kernel, which owns the observer. So these types are defined
//! together. Whatever only uses a kernel is above this module, and whatever needs none is below.

pub(crate) mod attachment;
pub(crate) mod gate;
pub(crate) mod images;
pub(crate) mod observer;
pub(crate) mod processes;
pub(crate) mod recorded;
pub(crate) mod scene;

use std::cell::RefCell;
use std::ops::{Deref, DerefMut};
use std::task::Poll;

use tribunal_sim::Kernel;

pub(crate) use self::attachment::take_news;
pub use self::attachment::{Attachment, RealCluster};
pub use self::processes::{Nodes, ProcessControl, Processes, SharedLinks};
use crate::kernel::observer::Observer;
use crate::node::Node;

/// The kernel with the machines and the checks of a run.
pub(crate) type SimKernel = Kernel<Node, Observer>;

/// The kernel of a run. While the phases of a hosted run wait, the hosts have it.
pub(crate) struct Lent(pub(crate) Option<Box<SimKernel>>);

impl Lent {
    pub(crate) fn new(kernel: SimKernel) -> Lent {
        Lent(Some(Box::new(kernel)))
    }

    /// Waits once, with the kernel in the slot.
    pub(crate) async fn lend_for_a_turn(&mut self, slot: &KernelSlot) {
        slot.replace(self.0.take());
        let mut polled = Poll::Pending;
        std::future::poll_fn(|_| std::mem::replace(&mut polled, Poll::Ready(()))).await;
        self.0 = slot.take();
    }
}

impl Deref for Lent {
    type Target = SimKernel;

    fn deref(&self) -> &SimKernel {
        self.0.as_ref().expect("the hosts have returned the kernel")
    }
}

impl DerefMut for Lent {
    fn deref_mut(&mut self) -> &mut SimKernel {
        self.0.as_mut().expect("the hosts have returned the kernel")
    }
}

/// Where the kernel is while the phases wait.
pub(crate) type KernelSlot = RefCell<Option<Box<SimKernel>>>;
