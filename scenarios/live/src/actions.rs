//! The effect of each action on real brokers.

use tokio::time::Instant;
use tribunal_contract::DiskError;
use tribunal_host::wall_clock;
use tribunal_language::internal::{
    Action, After, Before, Cut, DeleteRecords, DiskErrorKind, DiskFault, DiskLoss, DiskOperation, Power, Stop, Target,
};
use tribunal_server::Death;
use tribunal_server::faults::{self, End, Slowness};
use tribunal_world::internal::creatable_topic;

use crate::dock::{Dock, Task, real};
use crate::errands::Errand;
use crate::links::between;
use crate::undo::Undo;

/// The time for which a crash in mid-step waits for a step that writes. An idle broker then dies between two steps.
const MID_STEP_WITHIN: std::time::Duration = std::time::Duration::from_millis(250);

impl Dock {
    pub(crate) fn alter_topic(&mut self, alter: &tribunal_language::internal::AlterTopic) -> String {
        Errand::alter(alter, alter.min_insync).into_iter().for_each(|errand| self.run_errand("alter_topic", errand));
        format!("alter_topic {}", alter.topic)
    }

    /// Performs an action. Returns what it did, and to whom.
    ///
    /// # Errors
    /// If it concerns nobody at this moment, or would take the last whole copy of a record.
    pub(crate) fn act(&mut self, action: &Action, subject: Option<i32>, chance: u64) -> Result<String, String> {
        if let Some(done) = self.apps.act(action) {
            return done;
        }
        let done = self.apply(action, subject, chance)?;
        action.targets().into_iter().filter_map(Target::app).for_each(|id| self.ledger.awaits_client(id));
        Ok(done)
    }

    fn apply(&mut self, action: &Action, subject: Option<i32>, chance: u64) -> Result<String, String> {
        self.finish_restart();
        let name = action.name();
        let meant = |dock: &Dock, target: &Target| {
            let brokers = dock.judges.look().resolve(target, subject, chance);
            if brokers.is_empty() { Err(format!("`{target}` means no broker at the moment")) } else { Ok(brokers) }
        };
        let running = |dock: &Dock, target: &Target| {
            let mut brokers = meant(dock, target)?;
            brokers.retain(|id| dock.cluster.is_up(*id));
            if brokers.is_empty() { Err(format!("`{target}` is down")) } else { Ok(brokers) }
        };
        let done = |brokers: &[i32]| format!("{name} {}", named(brokers));
        match action {
            Action::AlterTopic(alter) => Ok(self.alter_topic(alter)),
            Action::Clock(clock) => {
                let brokers = meant(self, &clock.broker)?;
                for host in brokers.iter().filter_map(|id| self.cluster.host(*id)) {
                    host.jump(clock.offset.0);
                    host.drift(clock.drift_ppm, wall_clock());
                }
                self.begin(
                    done(&brokers),
                    each(&brokers, |id| Undo::SetClock(id, clock.offset.0, clock.drift_ppm)),
                    None,
                );
                Ok(done(&brokers))
            }
            Action::Crash { what, restart } => {
                let brokers = running(self, &what.broker)?;
                let damages = what.power == Power::Lost || what.disk == DiskLoss::Wiped;
                let mut struck = Vec::new();
                for &broker in &brokers {
                    if damages && !self.may_damage(broker) {
                        continue;
                    }
                    let death = if damages { Death::PowerLoss } else { Death::Killed };
                    match self.cluster.host(broker).filter(|_| what.mid_step).cloned() {
                        Some(host) => host.kill_amid_step(1 + chance as u32 % 4, MID_STEP_WITHIN, || {
                            self.cluster.kill(broker, death)
                        }),
                        None => self.cluster.kill(broker, death),
                    }
                    if what.disk == DiskLoss::Wiped {
                        self.cluster.wipe(broker, what.metadata).map_err(|error| error.to_string())?;
                    }
                    struck.push(broker);
                }
                self.returns(&done(&struck), &struck, *restart);
                if struck.is_empty() {
                    return Err("no other replica has all records (fault_atlas = false allows it)".into());
                }
                Ok(done(&struck))
            }
            Action::DeleteRecords(delete) => {
                let errand = self.deletion(delete).ok_or_else(|| format!("there is no {}", delete.partition))?;
                self.run_errand(name, errand);
                Ok(format!("{name} {}", delete.partition))
            }
            Action::Disk(disk) => {
                let brokers = meant(self, &disk.broker)?;
                for &broker in &brokers {
                    self.fail_disk(broker, disk);
                }
                Ok(done(&brokers))
            }
            Action::Elect(elect) => {
                self.run_errand(name, Errand::elect(elect));
                Ok(format!("{name} {}", elect.partition))
            }
            Action::FullDisk { what, lasts } => {
                let brokers = meant(self, &what.broker)?;
                for &broker in &brokers {
                    self.failing.insert(broker);
                    self.cluster.host(broker).into_iter().for_each(|host| host.leave_free(Some(what.free)));
                }
                self.begin(done(&brokers), each(&brokers, |id| Undo::Free(id, what.free)), Some(*lasts));
                Ok(done(&brokers))
            }
            Action::Partition { what, heal } => self.sever(what, *heal, subject, chance),
            Action::Pause { what, lasts } => {
                let brokers = running(self, &what.broker)?;
                brokers.iter().for_each(|broker| self.cluster.pause(*broker));
                self.begin(done(&brokers), each(&brokers, Undo::Resume), Some(*lasts));
                Ok(done(&brokers))
            }
            Action::Reassign(reassign) => {
                self.run_errand(name, Errand::reassign(reassign));
                Ok(format!("{name} {}", reassign.partition))
            }
            Action::RecreateTopic(again) => {
                let topic = self.plan.topics.iter().find(|topic| topic.name == again.topic);
                let unknown =
                    || format!("{} needs a [[topic]] in the scenario, which says how to make it", again.topic);
                let topic = creatable_topic(topic.ok_or_else(unknown)?);
                self.run_errand(name, Errand::Recreate(topic));
                Ok(format!("{name} {}", again.topic))
            }
            Action::Request(request) => Ok(self.arm(request).1),
            Action::Reset(reset) => {
                let [a, b] = self.pair(&reset.between, subject, chance)?;
                for (from, to) in between(&a, &b).into_iter().filter(|(from, to)| from < to) {
                    self.cluster.network().reset(from, to);
                }
                Ok(format!("{name} between {} and {}", ends(&reset.between[0], &a), ends(&reset.between[1], &b)))
            }
            Action::RestartLoop(restart) => {
                let brokers = running(self, &restart.broker)?;
                let now = Instant::now();
                for &broker in &brokers {
                    for turn in 0..restart.times {
                        let at = now + (real(restart.up) + real(restart.down)) * turn;
                        let (stop, down) = (restart.stop, real(restart.down));
                        self.schedule(at, Task::Stop { broker, stop, down });
                    }
                }
                Ok(done(&brokers))
            }
            Action::RollingRestart(rolling) => {
                let now = Instant::now();
                let brokers = self.judges.look().brokers.clone();
                for (turn, &broker) in (0..).zip(&brokers) {
                    let (stop, down) = (rolling.stop, real(rolling.down));
                    self.schedule(now + real(rolling.every) * turn, Task::Stop { broker, stop, down });
                }
                Ok(done(&brokers))
            }
            Action::Shutdown { what, restart } => {
                let brokers = running(self, &what.broker)?;
                brokers.iter().for_each(|broker| self.stop(*broker, Stop::Clean));
                self.returns(&done(&brokers), &brokers, *restart);
                Ok(done(&brokers))
            }
            Action::SlowCpu { what, lasts } => {
                let brokers = meant(self, &what.broker)?;
                let hosts = brokers.iter().filter_map(|id| self.cluster.host(*id));
                hosts.for_each(|host| host.slow_cpu(real(what.event)));
                self.begin(done(&brokers), each(&brokers, |id| Undo::HealCpu(id, real(what.event))), Some(*lasts));
                Ok(done(&brokers))
            }
            Action::SlowDisk { what, lasts } => {
                let brokers = meant(self, &what.broker)?;
                let hosts = brokers.iter().filter_map(|id| self.cluster.host(*id));
                hosts.for_each(|host| host.slow_disk(what.factor));
                self.begin(done(&brokers), each(&brokers, |id| Undo::HealDisk(id, what.factor)), Some(*lasts));
                Ok(done(&brokers))
            }
            Action::SlowLink { what, lasts } => {
                let [a, b] = self.pair(&what.between, subject, chance)?;
                let latency = (real(what.latency.min), real(what.latency.max));
                let slowness = Slowness { latency, bandwidth: what.bandwidth };
                let links = between(&a, &b);
                links.iter().for_each(|&(from, to)| self.cluster.network().slow(from, to, Some(slowness)));
                let what = format!("{name} between {} and {}", ends(&what.between[0], &a), ends(&what.between[1], &b));
                self.begin(what.clone(), vec![Undo::Hasten(links, slowness)], Some(*lasts));
                Ok(what)
            }
            Action::StallDisk { what, lasts } => {
                let brokers = meant(self, &what.broker)?;
                brokers.iter().filter_map(|id| self.cluster.host(*id)).for_each(|host| host.stall());
                self.begin(done(&brokers), each(&brokers, Undo::Unstall), Some(*lasts));
                Ok(done(&brokers))
            }
            Action::Unregister(gone) => {
                let brokers = meant(self, &gone.broker)?;
                brokers.iter().for_each(|broker| self.run_errand(name, Errand::unregister(*broker)));
                Ok(done(&brokers))
            }
            Action::Corrupt(_) | Action::Decommission(_) | Action::Join(_) => {
                Err("only a simulated run can do it".into())
            }
        }
    }

    /// Lets stopped brokers return.
    fn returns(&mut self, what: &str, brokers: &[i32], restart: After) {
        match restart {
            After::Span(down) if !brokers.is_empty() => {
                self.begin(what.to_owned(), each(brokers, Undo::Start), Some(down));
            }
            After::Span(_) => {}
            After::Never => self.buried.extend(brokers),
        }
    }

    fn pair(&self, [a, b]: &[Target; 2], subject: Option<i32>, chance: u64) -> Result<[Vec<End>; 2], String> {
        let judge = self.judges.look();
        let [from, to] = [a, b].map(|target| judge.ends(target, subject, chance));
        if from.is_empty() || to.is_empty() || (from == to && from.len() == 1) {
            return Err(format!("{a} and {b} are not two different nodes now"));
        }
        Ok([from, to])
    }

    fn sever(&mut self, cut: &Cut, heal: After, subject: Option<i32>, chance: u64) -> Result<String, String> {
        let links = self.judges.look().severed(cut, subject, chance);
        let first = match (links.first(), &cut.isolate) {
            (None, _) => return Err("its targets match no node at the moment".into()),
            (Some(_), Some(target)) => ends(target, &self.judges.look().ends(target, subject, chance)),
            (Some(_), None) => format!("{} links", links.len()),
        };
        let what = format!("partition {first}");
        let lasts = match heal {
            After::Span(span) => Some(span),
            After::Never => None,
        };
        match cut.flap {
            Some(every) => {
                let fault = self.begin(what.clone(), Vec::new(), lasts);
                self.schedule(Instant::now(), Task::Flap { fault, links, cut: true, every: real(every) });
            }
            None => {
                links.iter().for_each(|&(from, to)| self.cluster.network().cut(from, to));
                self.begin(what.clone(), vec![Undo::Uncut(links)], lasts);
            }
        }
        Ok(what)
    }

    fn fail_disk(&mut self, broker: i32, disk: &DiskFault) {
        let operation = match disk.fail {
            DiskOperation::Append => faults::DiskOperation::Append,
            DiskOperation::Create => faults::DiskOperation::Create,
            DiskOperation::Open => faults::DiskOperation::Open,
            DiskOperation::Read => faults::DiskOperation::Read,
            DiskOperation::Remove => faults::DiskOperation::Remove,
            DiskOperation::Rename => faults::DiskOperation::Rename,
            DiskOperation::Sync => faults::DiskOperation::Sync,
            DiskOperation::Truncate => faults::DiskOperation::Truncate,
        };
        let error = match disk.error {
            DiskErrorKind::Io => DiskError::Io,
            DiskErrorKind::NoSpace => DiskError::NoSpace,
        };
        self.failing.insert(broker);
        self.cluster.host(broker).into_iter().for_each(|host| host.fail(operation, error, disk.once));
    }

    fn deletion(&self, delete: &DeleteRecords) -> Option<Errand> {
        /// The offset that means the high watermark.
        const HIGH_WATERMARK: i64 = -1;
        let judge = self.judges.look();
        let (start, end) = judge.committed(judge.partition_id(&delete.partition)?);
        let before = match delete.before {
            Before::HighWatermark => HIGH_WATERMARK,
            Before::Offset(offset) => offset as i64,
            Before::Share(percent) => start + (end - start).max(0) * i64::from(percent) / 100,
        };
        Some(Errand::delete_records(&delete.partition, before))
    }
}

/// The end of a fault at each of these brokers.
fn each(brokers: &[i32], undo: impl Fn(i32) -> Undo) -> Vec<Undo> {
    brokers.iter().copied().map(undo).collect()
}

/// Brokers in a sentence.
fn named(brokers: &[i32]) -> String {
    let ids: Vec<String> = brokers.iter().map(i32::to_string).collect();
    format!("{} {}", if brokers.len() == 1 { "broker" } else { "brokers" }, ids.join(", "))
}

/// The ends that a target means, in a sentence.
fn ends(target: &Target, ends: &[End]) -> String {
    if let Some(id) = target.app() {
        return format!("client {id}");
    }
    let brokers: Vec<i32> =
        ends.iter().filter_map(|end| if let End::Broker(id) = end { Some(*id) } else { None }).collect();
    match (brokers.is_empty(), ends.contains(&End::Clients)) {
        (true, _) => "the clients".to_owned(),
        (false, true) => format!("{} and the clients", named(&brokers)),
        (false, false) => named(&brokers),
    }
}
