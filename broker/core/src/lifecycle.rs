//! The broker's lifecycle from the controller's view (KIP-631): registration, heartbeats, controlled shutdown.

use tribunal_common::{DynIo, SaferPath, lanes, timers};
use tribunal_contract::{Effects, NodeId, Span, TimerId};
use tribunal_controller::SUPPORTED_FEATURES;
use tribunal_protocol::messages::broker_registration_request::{BrokerRegistrationRequest, Feature, Listener};
use tribunal_protocol::messages::{BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerRegistrationResponse};
use tribunal_protocol::{ErrorCode, RequestBody, ResponseBody, Str};

/// The BrokerRegistration version that carries the epoch in which the broker last shut down (KIP-966).
const REGISTRATION_VERSION: i16 = 4;
/// The BrokerHeartbeat version.
const HEARTBEAT_VERSION: i16 = 1;
/// The number of session timeouts after which a shutdown continues without the controller's permission.
const PATIENCE: u64 = 5;
/// The maximum time that a shutdown waits for the controller's permission. Without a quorum nobody grants it, and a
/// broker that does not end is eventually killed, with logs that were not closed.
const MOST_PATIENCE: Span = Span::from_millis(4_000);

/// The next heartbeat or attempt to register is due.
const TICK: TimerId = TimerId { class: timers::HEARTBEAT, index: 0 };
/// A shutdown has waited long enough.
const GIVE_UP: TimerId = TimerId { class: timers::HEARTBEAT, index: 1 };
/// The controller has not answered in time.
const CALL: TimerId = TimerId { class: timers::LIFECYCLE_CALL, index: 0 };

/// The next step of the whole broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Next {
    /// Continue.
    Run,
    /// Close the logs and end the process.
    Close,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Phase {
    /// Not registered, or not any more.
    Registering,
    /// Registered. Heartbeats keep the session alive.
    Registered,
    /// Registered, and asking for permission to shut down.
    ShuttingDown,
    /// Allowed to shut down.
    Closing,
}

/// The registration and heartbeats of a broker.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Lifecycle {
    phase: Phase,
    /// The controller to which the call in flight was sent. `None` if there is none.
    calling: Option<i32>,
    epoch: i64,
    new_epoch: bool,
    previous_epoch: i64,
    /// The offset of the last metadata record applied.
    applied: i64,
    /// Whether the log directory is ready to be written to.
    ready: bool,
}

impl Lifecycle {
    /// `previous_epoch` is the broker epoch of the last incarnation if it shut down cleanly, otherwise -1.
    pub(crate) fn new(previous_epoch: i64) -> Lifecycle {
        Lifecycle {
            phase: Phase::Registering,
            calling: None,
            epoch: -1,
            new_epoch: false,
            previous_epoch,
            applied: -1,
            ready: false,
        }
    }

    pub(crate) fn next(&self) -> Next {
        if self.phase == Phase::Closing { Next::Close } else { Next::Run }
    }

    /// Notes that the log directory is ready to be written to. A broker registers only then: while its disk does not
    /// respond, it should not lead any partition.
    pub(crate) fn may_register(&mut self, controller: Option<i32>, io: &mut DynIo<'_>) {
        if !self.ready && !io.cfg.is_dedicated_controller() {
            self.ready = true;
            self.tick(controller, io);
        }
    }

    pub(crate) fn set_applied(&mut self, applied: i64) {
        self.applied = applied;
    }

    /// The broker epoch of a new registration. Returns it only once.
    pub(crate) fn take_new_epoch(&mut self) -> Option<i64> {
        std::mem::take(&mut self.new_epoch).then_some(self.epoch)
    }

    /// Begins a shutdown. A controlled one asks the controller for permission.
    pub(crate) fn shut_down(&mut self, io: &mut DynIo<'_>) {
        match self.phase {
            Phase::Registering => self.phase = Phase::Closing,
            Phase::Registered if !io.cfg.controlled_shutdown => self.phase = Phase::Closing,
            Phase::Registered => {
                self.phase = Phase::ShuttingDown;
                soon(io);
                let patience = io.cfg.session_timeout.times(PATIENCE).min(MOST_PATIENCE);
                io.fx.set_timer(GIVE_UP, patience, patience);
            }
            Phase::ShuttingDown | Phase::Closing => {}
        }
    }

    /// Closes without permission, because no other broker is left to take over or to decide.
    pub(crate) fn close(&mut self, io: &mut DynIo<'_>) {
        self.phase = Phase::Closing;
        io.fx.cancel_timer(GIVE_UP);
    }

    /// Notes another controller, or none.
    pub(crate) fn set_controller(&mut self, controller: Option<i32>, io: &mut DynIo<'_>) {
        if self.calling.is_some() && self.calling != controller {
            self.abandon(io);
        }
        if controller.is_some() {
            self.tick(controller, io);
        }
    }

    pub(crate) fn on_timer(&mut self, id: TimerId, controller: Option<i32>, io: &mut DynIo<'_>) {
        match id {
            TICK => self.tick(controller, io),
            CALL => {
                self.abandon(io);
                self.tick(controller, io);
            }
            _ => self.phase = Phase::Closing,
        }
    }

    pub(crate) fn on_call_failed(&mut self, io: &mut DynIo<'_>) {
        self.answered(io);
        retry(io);
    }

    pub(crate) fn on_response(&mut self, body: ResponseBody, controller: Option<i32>, io: &mut DynIo<'_>) {
        self.answered(io);
        match body {
            ResponseBody::BrokerRegistration(response) => self.registered(&response, controller, io),
            ResponseBody::BrokerHeartbeat(response) => self.heartbeat_answered(&response, io),
            _ => retry(io),
        }
    }

    fn registered(&mut self, response: &BrokerRegistrationResponse, controller: Option<i32>, io: &mut DynIo<'_>) {
        let is_duplicate = response.error_code == ErrorCode::DuplicateBrokerRegistration.code();
        if is_duplicate && !io.cfg.bugs.takes(SaferPath::EarlyRegistration) {
            return io.fx.set_timer(TICK, io.cfg.heartbeat_interval, io.cfg.heartbeat_interval);
        }
        if response.error_code != 0 {
            // The session of another incarnation is still alive, or this node is not the controller any more.
            return retry(io);
        }
        if self.phase == Phase::Registering {
            self.phase = Phase::Registered;
        }
        self.epoch = response.broker_epoch;
        self.new_epoch = true;
        self.tick(controller, io);
    }

    fn heartbeat_answered(&mut self, response: &BrokerHeartbeatResponse, io: &mut DynIo<'_>) {
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None if response.should_shut_down && self.phase == Phase::ShuttingDown => {
                self.phase = Phase::Closing;
                io.fx.cancel_timer(GIVE_UP);
            }
            // The controller is still moving leaders, or this broker has not applied all the metadata it needs to be
            // unfenced. Ask again soon.
            ErrorCode::None if self.phase == Phase::ShuttingDown || response.is_fenced => soon(io),
            ErrorCode::None => io.fx.set_timer(TICK, io.cfg.heartbeat_interval, io.cfg.heartbeat_interval),
            ErrorCode::BrokerIdNotRegistered | ErrorCode::StaleBrokerEpoch if self.phase == Phase::Registered => {
                // The controller knows another registration, or none. Register again.
                self.phase = Phase::Registering;
                retry(io);
            }
            // Without a registration nobody can grant permission.
            ErrorCode::BrokerIdNotRegistered | ErrorCode::StaleBrokerEpoch if self.phase == Phase::ShuttingDown => {
                self.phase = Phase::Closing;
                io.fx.cancel_timer(GIVE_UP);
            }
            _ => retry(io),
        }
    }

    fn tick(&mut self, controller: Option<i32>, io: &mut DynIo<'_>) {
        let Some(controller) = controller else { return };
        if self.calling.is_some() || self.phase == Phase::Closing || !self.ready {
            return;
        }
        let (version, body) = match self.phase {
            Phase::Registering => (REGISTRATION_VERSION, self.registration(io).into()),
            _ => (HEARTBEAT_VERSION, RequestBody::BrokerHeartbeat(self.heartbeat(io))),
        };
        if io.net.call(io.fx, NodeId(controller as u32), lanes::LIFECYCLE, version, body) {
            self.calling = Some(controller);
            let timeout = io.cfg.request_timeout;
            io.fx.set_timer(CALL, timeout, timeout);
        } else {
            retry(io);
        }
    }

    fn heartbeat(&self, io: &DynIo<'_>) -> BrokerHeartbeatRequest {
        BrokerHeartbeatRequest {
            broker_id: io.cfg.node_id,
            broker_epoch: self.epoch,
            current_metadata_offset: self.applied,
            want_fence: false,
            want_shut_down: self.phase == Phase::ShuttingDown,
            ..Default::default()
        }
    }

    fn registration(&self, io: &DynIo<'_>) -> BrokerRegistrationRequest {
        let (host, port) = io.cfg.advertised.clone();
        BrokerRegistrationRequest {
            broker_id: io.cfg.node_id,
            cluster_id: io.cfg.cluster_id.clone(),
            incarnation_id: io.cfg.incarnation,
            listeners: vec![Listener { name: Str::from_static("PLAINTEXT"), host, port, security_protocol: 0 }],
            features: SUPPORTED_FEATURES
                .iter()
                .map(|&(name, min, max)| Feature {
                    name: Str::from_static(name),
                    min_supported_version: min,
                    max_supported_version: max,
                })
                .collect(),
            rack: io.cfg.rack.clone(),
            log_dirs: vec![io.cfg.directory],
            previous_broker_epoch: self.previous_epoch,
            ..Default::default()
        }
    }

    fn answered(&mut self, io: &mut DynIo<'_>) {
        self.calling = None;
        io.fx.cancel_timer(CALL);
    }

    fn abandon(&mut self, io: &mut DynIo<'_>) {
        if let Some(controller) = self.calling {
            io.net.abandon(io.fx, NodeId(controller as u32), lanes::LIFECYCLE);
            self.answered(io);
        }
    }
}

fn retry(io: &mut DynIo<'_>) {
    let backoff = io.cfg.retry_backoff.times(5);
    io.fx.set_timer(TICK, backoff, backoff.times(2));
}

fn soon(io: &mut DynIo<'_>) {
    io.fx.set_timer(TICK, Span::from_millis(10), Span::from_millis(20));
}
