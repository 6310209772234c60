//! The ends of faults.

use std::sync::Arc;
use std::time::Duration;

use tribunal_host::wall_clock;
use tribunal_server::Cluster;
use tribunal_server::faults::{End, RequestFault, Slowness};

/// What ends a fault, or a part of it. Where faults replace each other, it keeps what its own has set.
#[derive(Clone, Debug)]
pub(crate) enum Undo {
    /// The request fault is removed.
    Accept(Arc<RequestFault>),
    /// The disk of a broker has its space back.
    Free(i32, u64),
    /// The links between these ends have their own speed again.
    Hasten(Vec<(End, End)>, Slowness),
    /// The processor of a broker is healthy.
    HealCpu(i32, Duration),
    /// The disk of a broker is as fast as before.
    HealDisk(i32, u32),
    /// A paused process continues.
    Resume(i32),
    /// The clock of a broker is right again. It had this offset in nanoseconds, and this drift in parts per million.
    SetClock(i32, i64, i32),
    /// A broker starts again.
    Start(i32),
    /// These directions pass data again.
    Uncut(Vec<(End, End)>),
    /// The disk of a broker completes syncs again.
    Unstall(i32),
}

impl Undo {
    /// Sets again what this fault has set, where the end of another one has taken it back.
    pub(crate) fn outlive(&self, ended: &Undo, cluster: &Cluster) {
        let hosts = |id: &i32, other: &i32| cluster.host(*id).filter(|_| id == other).into_iter();
        match (self, ended) {
            (Undo::Free(id, bytes), Undo::Free(other, _)) => {
                hosts(id, other).for_each(|host| host.leave_free(Some(*bytes)))
            }
            (Undo::HealCpu(id, event), Undo::HealCpu(other, _)) => {
                hosts(id, other).for_each(|host| host.slow_cpu(*event))
            }
            (Undo::HealDisk(id, factor), Undo::HealDisk(other, _)) => {
                hosts(id, other).for_each(|host| host.slow_disk(*factor))
            }
            (Undo::Hasten(links, slowness), Undo::Hasten(..)) => {
                links.iter().for_each(|&(from, to)| cluster.network().slow(from, to, Some(*slowness)));
            }
            (Undo::SetClock(id, offset, ppm), Undo::SetClock(other, ..)) => hosts(id, other).for_each(|host| {
                host.jump(*offset);
                host.drift(*ppm, wall_clock());
            }),
            _ => {}
        }
    }

    /// Ends the fault. An error is a broker that does not start.
    pub(crate) fn perform(self, cluster: &mut Cluster) -> Result<(), String> {
        let network = cluster.network().clone();
        let host = |id: i32| cluster.host(id).cloned();
        match self {
            Undo::Accept(fault) => network.accept(&fault),
            Undo::Free(id, _) => host(id).into_iter().for_each(|host| host.leave_free(None)),
            Undo::Hasten(links, _) => links.into_iter().for_each(|(from, to)| network.slow(from, to, None)),
            Undo::HealCpu(id, _) => host(id).into_iter().for_each(|host| host.slow_cpu(Duration::ZERO)),
            Undo::HealDisk(id, _) => host(id).into_iter().for_each(|host| host.slow_disk(1)),
            Undo::Resume(id) => host(id).into_iter().for_each(|host| host.resume()),
            Undo::SetClock(id, ..) => host(id).into_iter().for_each(|host| {
                let now = wall_clock();
                host.drift(0, now);
                host.jump(now.0.wrapping_sub(host.clock(now).0) as i64);
            }),
            Undo::Start(id) => return cluster.start_again(id).map_err(|error| error.to_string()),
            Undo::Uncut(links) => links.into_iter().for_each(|(from, to)| network.uncut(from, to)),
            Undo::Unstall(id) => host(id).into_iter().for_each(|host| host.unstall()),
        }
        Ok(())
    }
}
