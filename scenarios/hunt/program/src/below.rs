//! The faults below requests that a hunt injects into simulated processes.

use toml_edit::{InlineTable, Table, Value, value};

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

    /// Its `[[fault]]` tables, for the processes of `target` at so many microseconds.
    pub(crate) fn tables(self, target: &str, at: u64) -> Vec<Table> {
        let table = |action: &str, keys: Vec<(&str, Value)>| {
            Table::from_iter([("at", value(format!("{at}us"))), (action, value(InlineTable::from_iter(keys)))])
        };
        let key: (_, Value) = match self {
            ClockJump(seconds) => {
                return vec![table("clock", vec![("broker", target.into()), ("offset", format!("{seconds}s").into())])];
            }
            ConnectHangs => ("connect_hangs", true.into()),
            DelayedThread => ("delayed_thread", "".into()),
            FullSendBuffer => ("full_send_buffer", true.into()),
            PacketLoss => ("packet_loss", 30.into()),
            UnresolvedNames => ("unresolved_names", true.into()),
        };
        let mut process = table("process", vec![("of", target.into()), key]);
        process["for"] = value(format!("{}s", self.seconds()));
        // Only a client without connections connects, and looks names up.
        let reset = matches!(self, ConnectHangs | UnresolvedNames)
            .then(|| table("reset", vec![("between", Value::from_iter([target, "all"]))]));
        [process].into_iter().chain(reset).collect()
    }
}
