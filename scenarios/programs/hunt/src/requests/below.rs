//! The faults below requests that a hunt injects into simulated processes.

use tribunal_contract::Span;
use tribunal_language::{Clock, Fault as PlanFault, Offset, ProcessFault, Reset, Target};

/// What happens to the processes of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Below {
    /// The wall clock jumps by so many seconds.
    ClockJump(i32),
    ConnectHangs,
    DelayedThread,
    FullSendBuffer,
    PacketLoss,
    UnresolvedNames,
}

use Below::*;

impl Below {
    /// The jump back is short, because the Java producer measures `linger.ms` on the wall clock and sends nothing for that long.
    pub(crate) const ALL: [Below; 7] =
        [ConnectHangs, DelayedThread, FullSendBuffer, PacketLoss, UnresolvedNames, ClockJump(60), ClockJump(-3)];

    /// The seconds for which it lasts. Two outlast the request timeout of most clients, which is 30 s.
    pub(crate) fn seconds(self) -> u32 {
        match self {
            ClockJump(_) => 0,
            DelayedThread | UnresolvedNames => 5,
            PacketLoss => 10,
            ConnectHangs | FullSendBuffer => 35,
        }
    }

    pub(crate) fn description(self) -> String {
        let what = match self {
            ClockJump(seconds) => return format!("clock jump of {seconds} s"),
            ConnectHangs => "reset, and connects that hang",
            DelayedThread => "one thread delayed",
            FullSendBuffer => "full send buffer",
            PacketLoss => "30% packet loss",
            UnresolvedNames => "reset, and names that do not resolve",
        };
        format!("{what} for {} s", self.seconds())
    }

    /// Its actions, for every program.
    pub(crate) fn actions(self) -> Vec<PlanFault> {
        let plain = ProcessFault::default();
        let what = match self {
            ClockJump(seconds) => {
                let offset = Offset(i64::from(seconds) * 1_000_000_000);
                return vec![PlanFault::new(Clock { broker: Target::Clients, offset, ..Clock::default() })];
            }
            ConnectHangs => ProcessFault { connect_hangs: true, ..plain },
            DelayedThread => ProcessFault { delayed_thread: Some(String::new()), ..plain },
            FullSendBuffer => ProcessFault { full_send_buffer: true, ..plain },
            PacketLoss => ProcessFault { packet_loss: 30, ..plain },
            UnresolvedNames => ProcessFault { unresolved_names: true, ..plain },
        };
        // Only a client without connections connects, and looks names up.
        let reset = matches!(self, ConnectHangs | UnresolvedNames)
            .then(|| PlanFault::new(Reset { between: [Target::Clients, Target::All], half_open: false }));
        [PlanFault::new(what).lasting(Span::from_secs(self.seconds().into()))].into_iter().chain(reset).collect()
    }
}
