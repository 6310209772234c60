//! The run's orders as calls of the server's hooks.

use std::time::{Duration, Instant};

use tribunal_contract::{NodeId, SortedMap, SortedSet};
use tribunal_host::wall_clock;
use tribunal_hosts::caller::request;
use tribunal_hosts::clock::{block_on, duration};
use tribunal_server::faults::{DiskOperation, End, Host, Slowness};
use tribunal_server::{Cluster, Death, PATIENCE, StartError};
use tribunal_service::run::context::Context;
use tribunal_sim::{DiskOp, Fault, Repeat};
use tribunal_world::external::{Attachment, FOREIGN, News, Order, ProcessState};

use super::InProcess;

/// The time for which a crash in mid-step waits for a step that writes. An idle broker then dies between two steps.
const MID_STEP_WITHIN: Duration = Duration::from_millis(250);
const NOT_SLOW: Slowness = Slowness { latency: (Duration::ZERO, Duration::ZERO), bandwidth: None };

/// What faults have done to the brokers' machines and links.
#[derive(Default)]
pub(super) struct Machines {
    /// The brokers that the run believes to be up, each with the time at which it was told to shut down.
    running: SortedMap<i32, Option<Instant>>,
    /// The brokers whose disks were made to fail: their end is no surprise.
    failing: SortedSet<i32>,
    stalled: SortedSet<i32>,
    /// The offset of each clock, in nanoseconds.
    clocks: SortedMap<i32, i64>,
    slow: SortedMap<(End, End), Slowness>,
}

impl InProcess {
    pub(super) fn obey(&self, order: Order) {
        match order {
            Order::Start(node) if let Some((id, _)) = self.broker(node) => {
                self.machines.borrow_mut().running.insert(id, None);
                if !self.is_up(id) {
                    self.change(|cluster| cluster.start_again(id));
                }
                // A fault of time zero may ask before the first poll.
                let serves = self.cluster.borrow().as_ref().is_some_and(|cluster| cluster.serves(id));
                self.facts.borrow_mut().serving.extend(serves.then_some(node));
            }
            Order::ShutDown(node) if let Some((id, _)) = self.broker(node) => {
                self.machines
                    .borrow_mut()
                    .running
                    .entry(id)
                    .and_modify(|since| _ = since.get_or_insert_with(Instant::now));
                self.facts.borrow_mut().serving.remove(&node);
                self.cluster.borrow_mut().iter_mut().for_each(|cluster| cluster.leave(id));
            }
            Order::HoldWrites(node, holds) if let Some((id, _)) = self.broker(node) => {
                self.cluster.borrow_mut().iter_mut().for_each(|cluster| cluster.hold_writes(id, holds));
            }
            Order::Send(node, version, body) if let Some((_, address)) = self.broker(node) => {
                tokio::task::spawn_local(request(address, version, *body));
            }
            Order::Start(_)
            | Order::ShutDown(_)
            | Order::HoldWrites(..)
            | Order::Send(..)
            | Order::ChangeVoter(..)
            | Order::UpgradeFeatures(_)
            | Order::SetQuotas(..)
            | Order::FailLogDir(..)
            | Order::RepairLogDir(..)
            | Order::Upgrade => {}
            Order::Recheck => self.update_requests(),
            Order::Examine => self.end(),
            Order::Fault(Fault::HealAll) => {
                self.network.heal();
                self.machines.borrow_mut().slow.clear();
            }
            Order::Fault(fault) => match fault.nodes() {
                [Some(from), Some(to)] => self.change_link((self.end_of(from), self.end_of(to)), fault),
                [Some(node), None] if let Some((id, _)) = self.broker(node) => self.change_machine(node, id, fault),
                // The kernel performs the faults of workloads.
                _ => {}
            },
        }
    }

    /// Does something that waits for brokers. They may be waiting for room for their reports.
    fn while_draining<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        let done = std::thread::scope(|scope| {
            let worker = scope.spawn(work);
            while !worker.is_finished() {
                self.reports.recv_timeout(Duration::from_micros(200)).into_iter().for_each(|report| self.hear(report));
            }
            worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        });
        self.drain();
        done
    }

    fn change(&self, change: impl FnOnce(&mut Cluster) -> Result<(), StartError> + Send) {
        if let Some(Err(error)) =
            self.cluster.borrow_mut().as_mut().map(|cluster| self.while_draining(|| change(cluster)))
        {
            self.facts.borrow_mut().notes.push(format!("a broker cannot start again: {error}"));
        }
    }

    /// With `amid`, the broker dies at that write of this machine.
    fn kill(&self, node: NodeId, id: i32, power: bool, amid: Option<(&Host, u32)>) {
        self.change(|cluster| {
            let mut kill = || cluster.kill(id, if power { Death::PowerLoss } else { Death::Killed });
            match amid {
                Some((host, nth)) => host.kill_amid_step(nth, MID_STEP_WITHIN, kill),
                None => kill(),
            }
            Ok(())
        });
        self.machines.borrow_mut().running.remove(&id);
        self.see_process(node, ProcessState::Unready);
        let facts = &mut *self.facts.borrow_mut();
        facts.serving.remove(&node);
        facts.news.push((node, News::Exited));
    }

    fn see_process(&self, node: NodeId, state: ProcessState) {
        self.bounds.iter().for_each(|bounds| bounds.borrow_mut().see_process(node, state));
    }

    fn change_machine(&self, node: NodeId, id: i32, fault: Fault) {
        let Some(host) = self.cluster.borrow().as_ref().and_then(|cluster| cluster.host(id).cloned()) else { return };
        let machines = || self.machines.borrow_mut();
        match fault {
            Fault::Crash { .. } => self.kill(node, id, false, None),
            Fault::PowerLoss { .. } => self.kill(node, id, true, None),
            Fault::CrashAfter { effects, power, .. } => self.kill(node, id, power, Some((&host, 1 + effects % 4))),
            Fault::DiskWipe { kept, .. } => self.change(|cluster| cluster.wipe(id, kept.is_empty())),
            Fault::Pause { .. } if self.is_up(id) => self.cluster.borrow().iter().for_each(|cluster| cluster.pause(id)),
            Fault::Resume { .. } => host.release(),
            Fault::ClockOffset { nanos, .. } => {
                host.jump(nanos.saturating_sub(machines().clocks.insert(id, nanos).unwrap_or(0)))
            }
            Fault::ClockDrift { ppm, .. } => {
                let now = wall_clock();
                host.drift(ppm, now);
                if ppm == 0 {
                    // The end of a drift takes back what the clock has gained.
                    host.jump(
                        (now.0.wrapping_sub(host.clock(now).0) as i64)
                            .saturating_add(*machines().clocks.entry(id).or_default()),
                    );
                }
            }
            Fault::DiskFail { op, error, repeat, .. } => {
                machines().failing.insert(id);
                host.fail(operation(op), error, repeat == Repeat::Once);
            }
            Fault::DiskCapacity { bytes, .. } => {
                machines().failing.extend(bytes.map(|_| id));
                // The disk of the broker's node is empty, so its capacity is the free space.
                host.leave_free(bytes);
            }
            Fault::DiskHeal { .. } => host.heal(),
            Fault::DiskStall { stalled: true, .. } if machines().stalled.insert(id) => host.stall(),
            Fault::DiskStall { stalled: false, .. } if machines().stalled.remove(&id) => host.unstall(),
            Fault::SlowCpu { nanos, .. } => host.slow_cpu(Duration::from_nanos(nanos)),
            Fault::SyncLatency { percent, .. } => host.slow_disk(percent / 100),
            // A start is an order of its own, and admission refuses the rest.
            _ => {}
        }
    }

    fn end_of(&self, node: NodeId) -> End {
        match self.broker(node) {
            Some((id, _)) => End::Broker(id),
            None => match self.facts.borrow().guests.iter().find(|(_, guest)| **guest == node) {
                Some((name, _)) if name == FOREIGN => End::Clients,
                Some((name, _)) => End::client(name.as_bytes()),
                None => End::client(self.client_id(node).unwrap_or_default().as_bytes()),
            },
        }
    }

    fn change_link(&self, (from, to): (End, End), fault: Fault) {
        let each = |both: bool| [(from, to)].into_iter().chain(both.then_some((to, from)));
        let slow = |both: bool, change: &dyn Fn(&mut Slowness)| {
            for (from, to) in each(both) {
                let machines = &mut *self.machines.borrow_mut();
                let slowness = machines.slow.entry((from, to)).or_insert(NOT_SLOW);
                change(slowness);
                self.network.slow(from, to, Some(*slowness).filter(|slowness| *slowness != NOT_SLOW));
            }
        };
        match fault {
            Fault::Partition { both, .. } => each(both).for_each(|(from, to)| self.network.cut(from, to)),
            Fault::Heal { both, .. } => each(both).for_each(|(from, to)| self.network.uncut(from, to)),
            Fault::Reset { .. } => self.network.reset(from, to),
            Fault::LinkLatency { both, latency, .. } => {
                slow(both, &|link| {
                    link.latency =
                        latency.map_or(NOT_SLOW.latency, |latency| (duration(latency.min), duration(latency.max)))
                });
            }
            Fault::LinkBandwidth { both, bytes_per_second, .. } => {
                slow(both, &|link| link.bandwidth = bytes_per_second)
            }
            _ => {}
        }
    }

    /// Notices brokers that serve, that have ended, or that do not finish their shutdown.
    pub(super) fn supervise(&self, program: &Context) {
        for (node, &(id, _)) in (1..).map(NodeId).zip(&self.members) {
            let Some(leaves) = self.machines.borrow().running.get(&id).copied() else { continue };
            let Some((serves, reason)) =
                self.cluster.borrow().as_ref().map(|cluster| (cluster.serves(id), cluster.why_ended(id)))
            else {
                return;
            };
            self.see_process(
                node,
                leaves.map_or(if serves { ProcessState::Serving } else { ProcessState::Unready }, |_| {
                    ProcessState::Stopping
                }),
            );
            let is_bounded = || self.bounds.as_ref().is_some_and(|bounds| bounds.borrow().awaits_shutdown(node));
            match (leaves, self.is_up(id)) {
                (None, true) => {
                    self.facts.borrow_mut().serving.extend(serves.then_some(node));
                    continue;
                }
                // Without a quorum a controlled shutdown cannot end.
                (Some(since), true) if since.elapsed() < PATIENCE || is_bounded() => continue,
                (Some(_), true) => self
                    .facts
                    .borrow_mut()
                    .notes
                    .push(format!("broker {id} did not shut down within {PATIENCE:?} and was killed")),
                (Some(_), false) => {}
                (None, false) => {
                    let line = format!("broker {id} has ended: {}", reason.as_deref().unwrap_or("it cannot start"));
                    match self.machines.borrow().failing.contains(&id) {
                        true => program.handle.say(line),
                        false => _ = program.failure.send_replace(Some(line)),
                    }
                }
            }
            self.kill(node, id, false, None);
        }
    }

    fn end(&self) {
        let Some(cluster) = self.cluster.take() else { return };
        if !self.keeps_data.get() {
            return self.while_draining(|| cluster.drop_all());
        }
        self.network.heal();
        self.members.iter().filter_map(|(id, _)| cluster.host(*id)).for_each(|host| host.heal());
        let killed = self.while_draining(|| block_on(cluster.shut_down()));
        self.killed.replace(killed.unwrap_or_else(|_| self.members.iter().map(|(id, _)| *id).collect()));
    }
}

fn operation(op: DiskOp) -> DiskOperation {
    match op {
        DiskOp::Append => DiskOperation::Append,
        DiskOp::Create => DiskOperation::Create,
        DiskOp::Open => DiskOperation::Open,
        DiskOp::Read => DiskOperation::Read,
        DiskOp::Remove => DiskOperation::Remove,
        DiskOp::Rename => DiskOperation::Rename,
        DiskOp::Sync => DiskOperation::Sync,
        DiskOp::Truncate => DiskOperation::Truncate,
    }
}
