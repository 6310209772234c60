//! The effect of each fault on the kernel.

use tribunal_contract::{NodeId, Time};
use tribunal_language::{Action, After, Crash, DiskLoss, KafkaAction, Plan, Power, Stop, Target};
use tribunal_model::RunEvent;
use tribunal_protocol::Str;
use tribunal_sim::{Fault as KernelFault, stable_hash};

use crate::apps::AdminInput;
use crate::build::{ADMIN, latency};
use crate::external::HostChange;
use crate::faults::atlas::Damage;
use crate::faults::clients::turns;
use crate::faults::served::change_host;
use crate::faults::topic_actions::alter_topic;
use crate::faults::{Faults, SimKernel, Task};
use crate::node::NodeInput;

/// A process that dies in the middle of a step dies within this many effects.
const MID_STEP_EFFECTS: u32 = 200;

impl Faults {
    /// Performs the planned fault `index`. `subject` is the node at which its trigger came true, if it has one.
    pub(crate) fn act(&mut self, plan: &Plan, kernel: &mut SimKernel, index: usize, subject: Option<NodeId>) {
        self.renew_topics(kernel);
        let now = kernel.now();
        let chance = stable_hash(&(kernel.seed().0, index as u64, "target"));
        if let Action::Request(request) = &plan.faults[index].action {
            self.cover(kernel, &plan.faults[index].action, &[]);
            return self.arm(kernel, index, request, (subject, chance));
        }
        if let (Action::Service { .. }, Some(program)) = (&plan.faults[index].action, &self.program) {
            return program.begin_fault(index);
        }
        self.count += 1;
        let chance = self.chance_of_running_target(kernel, &plan.faults[index].action, chance);
        let targets = plan.faults[index].action.targets().into_iter();
        let mut struck = targets.map(|target| self.resolve(kernel, target, subject, chance)).collect::<Vec<_>>();
        // A dedicated controller has no registration and no partitions.
        let needs_broker = matches!(
            plan.faults[index].action,
            Action::Decommission(_)
                | Action::Kafka { what: KafkaAction::AlterBroker(_) | KafkaAction::FailLogDir(_), .. }
                | Action::Unregister(_)
        );
        let fits = |node: &NodeId| !(needs_broker && plan.cluster.dedicated_ids().contains(&node.0));
        struck.iter_mut().for_each(|nodes| nodes.retain(fits));
        self.cover(kernel, &plan.faults[index].action, &struck);
        if let Action::Crash { what: Crash { new_address: Some(true), .. }, .. } = plan.faults[index].action {
            struck.iter().flatten().for_each(|node| _ = change_host(kernel, *node, HostChange::NewAddress));
        }
        self.log.begin(now, index, struck);
        self.tell_settings(plan, kernel);
        if self.signal_app(plan, kernel, &plan.faults[index].action) {
            return;
        }
        let meant = |faults: &Faults, target: &Target| {
            let mut nodes = faults.resolve(kernel, target, subject, chance);
            nodes.retain(|node| fits(node) && !faults.absent.contains(node));
            nodes
        };
        // For actions that the atlas never leaves out.
        let scene = |faults: &mut Faults, target: &Target| {
            let nodes = meant(faults, target);
            faults.log.done_to(&nodes);
            nodes
        };
        match &plan.faults[index].action {
            Action::AlterTopic(alter) => {
                for command in alter_topic(alter) {
                    kernel.input(ADMIN, NodeInput::Admin(command));
                }
            }
            Action::DeleteRecords(delete) => self.delete_records(kernel, delete),
            Action::RecreateTopic(again) => {
                if self.has_brokers_for(plan, &again.topic) {
                    let topic = Str::from(again.topic.as_str());
                    // A program's history is read from its requests, which need not say which topic of a name they mean.
                    let (now, observer) = (kernel.now(), kernel.observer_mut());
                    if observer.outside.reported.is_none()
                        && let Some(id) = self.ids.get(&topic)
                    {
                        observer.checks.invariants.note(now, RunEvent::DeletingTopic(*id));
                    }
                    kernel.input(ADMIN, NodeInput::Admin(AdminInput::Recreate { topic }));
                } else {
                    self.log.leave_move_out();
                }
            }
            Action::Clock(clock) => {
                let nodes = scene(self, &clock.broker);
                for node in nodes {
                    self.clock_uses.insert(node, super::clocks::use_of(plan, node));
                    if clock.offset.0 != 0 {
                        self.move_clock(kernel, node, clock.offset.0);
                    }
                    let end = Task::SetClock { node, nanos: clock.offset.0, drifts: clock.drift_ppm != 0 };
                    match clock.lasts {
                        Some(lasts) => self.schedule(kernel, now + lasts, end),
                        None => self.hold(end),
                    }
                    if clock.drift_ppm != 0 {
                        self.drift_clock(kernel, node, clock.drift_ppm);
                    }
                }
            }
            Action::Corrupt(corrupt) => {
                for node in meant(self, &corrupt.broker) {
                    self.corrupt(kernel, node, corrupt.how, chance);
                }
            }
            Action::Crash { what, restart } => {
                for node in meant(self, &what.broker) {
                    if self.is_producer_or_member(node) {
                        if what.power == Power::Lost {
                            change_host(kernel, node, HostChange::PowerLoss);
                        }
                        self.stop_client(kernel, node, Stop::Kill);
                        self.restart_after(kernel, node, *restart, now);
                    } else {
                        self.crash(plan, kernel, node, what, *restart, chance);
                    }
                }
            }
            Action::Disk(disk) => {
                for node in meant(self, &disk.broker) {
                    self.fail_disk(kernel, node, disk);
                }
            }
            Action::Decommission(leaving) => {
                for node in scene(self, &leaving.broker) {
                    self.drain(plan, kernel, node, leaving.look);
                }
            }
            Action::Join(join) => {
                // Every other action skips brokers that have not joined yet.
                if let Target::Broker(id) = join.broker {
                    self.log.done_to(&[NodeId(id)]);
                    self.join(kernel, NodeId(id));
                }
            }
            Action::Reassign(reassign) => self.reassign(kernel, index, reassign),
            Action::Unregister(gone) => {
                for node in meant(self, &gone.broker) {
                    // An unregistered broker returns as an unknown broker, as after an unclean stop.
                    if self.may_damage(kernel, node, Damage::Unclean) {
                        self.atlas.forget(kernel, node);
                        self.unregister(kernel, node);
                    }
                }
            }
            Action::Elect(elect) => {
                let named = elect.broker.as_ref().map(|target| meant(self, target));
                self.elect(kernel, index, elect, named);
            }
            action @ Action::Kafka { what, lasts } => {
                let nodes = action.targets().first().map(|target| meant(self, target));
                self.operate(kernel, index, (what, *lasts), nodes);
            }
            Action::FullDisk { what, lasts } => {
                for node in meant(self, &what.broker) {
                    if !self.may_damage(kernel, node, Damage::Unclean) {
                        self.pause_instead(kernel, node, *lasts);
                        continue;
                    }
                    self.expect_halt(kernel, node);
                    let bytes = Some(kernel.disk(node).used().saturating_add(what.free));
                    self.impose(kernel, [KernelFault::DiskCapacity { node, bytes }], now + *lasts);
                }
            }
            Action::Partition { what, heal } => {
                let links = self.links(kernel, what, subject, chance);
                let cut_off = match &what.isolate {
                    Some(target) => self.resolve(kernel, target, subject, chance),
                    None => links.iter().map(|(from, _)| *from).collect(),
                };
                self.log.done_to(&cut_off);
                self.log.cut(&links);
                let until = match heal {
                    After::Span(span) => Some(now + *span),
                    After::Never => None,
                };
                match (what.flap, until) {
                    (Some(every), _) => self.flap(kernel, links, true, every, until),
                    (None, until) => {
                        self.cut(kernel, &links);
                        match until {
                            Some(until) => self.schedule(kernel, until, Task::Uncut(links)),
                            None => self.hold(Task::Uncut(links)),
                        }
                    }
                }
            }
            Action::Pause { what, lasts } => {
                for node in scene(self, &what.broker) {
                    self.impose(kernel, [KernelFault::Pause { node }], now + *lasts);
                    kernel.observer_mut().checks.outboxes.on_pause(node, now + *lasts);
                }
            }
            Action::Process { what, lasts } => {
                let nodes = scene(self, &what.of);
                nodes.iter().for_each(|node| kernel.disturb(*node));
                for node in nodes.iter().filter(|_| what.packet_loss > 0) {
                    kernel.lose_packets(*node, what.packet_loss, now + *lasts);
                }
                if let Some(processes) = kernel.observer().process_control() {
                    processes.begin_fault(index, nodes, what, now + *lasts);
                }
                self.schedule(kernel, now + *lasts, Task::EndProcessFault(index));
            }
            // These begin at their first request, or when the program says so.
            Action::Request(_) | Action::Service { .. } => {}
            Action::Reset(reset) => {
                let [from, to] = [scene(self, &reset.between[0]), scene(self, &reset.between[1])];
                for &a in &from {
                    for &b in &to {
                        kernel.apply(match reset.half_open {
                            true => KernelFault::HalfOpen { node: a, peer: b },
                            false => KernelFault::Reset { a, b, lane: None },
                        });
                    }
                }
            }
            Action::RestartLoop(restart) => {
                for node in meant(self, &restart.broker) {
                    for turn in 0..u64::from(restart.times) {
                        let at = now + (restart.up + restart.down).times(turn);
                        let (stop, down) = (restart.stop, restart.down);
                        self.schedule(
                            kernel,
                            at,
                            Task::Turn(Box::new(Task::Stop { node, stop, down, truncation: None })),
                        );
                    }
                }
            }
            Action::RollingRestart(rolling) => {
                let of = rolling.of.as_ref().unwrap_or(&Target::All);
                if of.is_broker() {
                    kernel
                        .observer()
                        .outside
                        .real
                        .iter()
                        .for_each(|real| real.perform(crate::external::Order::Upgrade));
                }
                for (node, at) in meant(self, of).into_iter().zip(turns(rolling, now)) {
                    let (stop, down, truncation) = (rolling.stop, rolling.down, rolling.truncation);
                    self.schedule(kernel, at, Task::Turn(Box::new(Task::Stop { node, stop, down, truncation })));
                }
            }
            Action::Shutdown { what, restart } => {
                for node in meant(self, &what.broker) {
                    if self.is_producer_or_member(node) {
                        self.stop_client(kernel, node, Stop::Clean);
                    } else if self.may_shut_down(kernel, node) {
                        self.shut_down(kernel, node);
                    } else {
                        self.pause_until_restart(plan, kernel, node, *restart);
                        continue;
                    }
                    self.restart_after(kernel, node, *restart, now);
                }
            }
            Action::SlowCpu { what, lasts } => {
                for node in scene(self, &what.broker) {
                    self.impose(kernel, [KernelFault::SlowCpu { node, nanos: what.event.as_nanos() }], now + *lasts);
                }
            }
            Action::StallDisk { what, lasts } => {
                for node in scene(self, &what.broker) {
                    self.stall_disk(plan, kernel, node, what, now + *lasts);
                }
            }
            Action::SlowDisk { what, lasts } => {
                for node in scene(self, &what.broker) {
                    self.slow_disk(plan, kernel, node, what, now + *lasts);
                }
            }
            Action::SlowLink { what, lasts } => {
                let [from, to] = [scene(self, &what.between[0]), scene(self, &what.between[1])];
                let (latency, bytes_per_second) = (Some(latency(what.latency)), what.bandwidth);
                let links = from.iter().flat_map(|&from| to.iter().map(move |&to| (from, to)));
                let faults = links.filter(|(from, to)| from != to).flat_map(|(from, to)| {
                    let narrow = KernelFault::LinkBandwidth { from, to, both: true, bytes_per_second };
                    [KernelFault::LinkLatency { from, to, both: true, latency }]
                        .into_iter()
                        .chain(bytes_per_second.and(Some(narrow)))
                });
                self.impose(kernel, faults, now + *lasts);
            }
        }
    }

    /// Tells the checks which disks faults have harmed, and which of them work again.
    pub(crate) fn note_disks(&self, kernel: &mut SimKernel) {
        let now = kernel.now();
        for &node in &self.brokers {
            if kernel.is_harmed(node) {
                // A fault that has ended at this instant no longer counts.
                let state = if kernel.has_failed_since(node, now + tribunal_contract::Span(1)) {
                    RunEvent::FailingDisk
                } else {
                    RunEvent::RepairedDisk
                };
                for event in [RunEvent::HarmedDisk(node), state(node)] {
                    kernel.observer_mut().checks.invariants.note(now, event);
                }
            }
        }
    }

    /// Tells the coverage which nodes the fault strikes.
    fn cover(&self, kernel: &mut SimKernel, action: &Action, struck: &[Vec<NodeId>]) {
        let (now, observer) = (kernel.now(), kernel.observer_mut());
        if let Some(coverage) = &mut observer.records.coverage {
            coverage.fault(now, action.name(), &struck.concat(), &observer.known.partitions);
        }
    }

    fn restart_after(&mut self, kernel: &mut SimKernel, node: NodeId, restart: After, now: Time) {
        match restart {
            After::Span(span) => self.keep_down(kernel, node, now + span),
            After::Never => self.bury(kernel, node),
        }
    }

    /// Kills the process of a broker, with as much damage as the atlas allows, and schedules its restart.
    fn crash(&mut self, plan: &Plan, kernel: &mut SimKernel, node: NodeId, crash: &Crash, restart: After, chance: u64) {
        let power = crash.power == Power::Lost;
        let dies = restart == After::Never && !crash.mid_step;
        let loses_later = power && crash.mid_step && self.brokers.contains(&node);
        let may = (!loses_later || self.atlas.may_lose_power_later(plan, node)) && self.may_lose(kernel, node, crash);
        if !self.noted(node, may) {
            return self.stop_unharmed(plan, kernel, node, power, restart);
        }
        let is_needed = dies && !self.atlas.allows(kernel, node, Damage::Death);
        if power || crash.disk != DiskLoss::Kept {
            crate::recording::explain::LostFiles::before_stop(kernel, node);
        }
        if crash.mid_step {
            let effects = (chance >> 32) as u32 % MID_STEP_EFFECTS;
            self.atlas.strike(node, power || crash.disk != DiskLoss::Kept);
            if !kernel.apply(KernelFault::CrashAfter { node, effects, power }) {
                return;
            }
        } else {
            if crash.zombie {
                self.freeze(plan, kernel, node);
            }
            kernel.apply(if power { KernelFault::PowerLoss { node } } else { KernelFault::Crash { node } });
            self.lose_disk(kernel, node, crash.disk, crash.metadata);
        }
        if is_needed {
            self.keep_down_until_healed(node);
        } else {
            self.restart_after(kernel, node, restart, kernel.now());
        }
    }
}
