//! Faults, recoveries and writes. Brokers are numbered from 0 here, and from 1 in words, as in scenarios.

/// A fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Fault {
    /// This broker's process is killed. Its page cache survives.
    Crash(u8),
    /// This broker loses power, and with it all that it has not synced.
    PowerLoss(u8),
    /// This broker reaches neither the other brokers nor the controller. The producer still reaches it.
    Isolation(u8),
    /// No follower reaches this broker, which leads. All reach the controller.
    FollowersLag(u8),
    /// The connection breaks after a broker has handled a Produce request, and before its response arrives.
    LostResponse,
    /// The connection breaks before a Produce request arrives. Only with `acks=0` does the producer not notice that.
    LostRequest,
    /// A broker refuses one Produce request with a retriable error, as one does that has not yet heard of its election.
    Refusal,
}

/// A step of the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Move {
    /// A fault of a broker or of its links begins.
    Fault(Fault),
    /// The producer sends two records, and the first request may meet a fault.
    Write(Option<Fault>),
    /// This broker starts again.
    Restart(u8),
    /// This broker's isolation ends.
    Reconnect(u8),
    /// The followers reach their leader again.
    CatchUp,
}

impl Move {
    /// Its fault, if it has one.
    pub fn fault(self) -> Option<Fault> {
        match self {
            Move::Fault(fault) | Move::Write(Some(fault)) => Some(fault),
            _ => None,
        }
    }

    /// The broker that it applies to, if it names one.
    pub(super) fn broker(self) -> Option<u8> {
        match self {
            Move::Fault(Fault::Crash(id) | Fault::PowerLoss(id) | Fault::Isolation(id) | Fault::FollowersLag(id))
            | Move::Restart(id)
            | Move::Reconnect(id) => Some(id),
            Move::Fault(Fault::LostResponse | Fault::LostRequest | Fault::Refusal) | Move::Write(_) | Move::CatchUp => {
                None
            }
        }
    }

    /// It as a clause. `leader` is the broker that leads before it, and `ids` has the id by which the clause names each broker.
    pub(super) fn text(self, leader: Option<u8>, ids: &[u32]) -> String {
        let name = |id: u8| format!("broker {}", ids[usize::from(id)]);
        let broker = |id: u8| if leader == Some(id) { name(id) + " (the leader)" } else { name(id) };
        match self {
            Move::Fault(fault) | Move::Write(Some(fault)) => match fault {
                Fault::Crash(id) => format!("{} crashes", broker(id)),
                Fault::PowerLoss(id) => format!("{} loses power", broker(id)),
                Fault::Isolation(id) => format!("{} is isolated", broker(id)),
                Fault::FollowersLag(_) => "the followers cannot reach the leader".to_owned(),
                Fault::LostResponse => "two records are sent, and the response to the first is lost".to_owned(),
                Fault::LostRequest => "two records are sent, and the connection breaks".to_owned(),
                Fault::Refusal => "two records are sent, and the first gets a retriable error".to_owned(),
            },
            Move::Write(None) => "two records are sent".to_owned(),
            Move::Restart(id) => format!("{} restarts", name(id)),
            Move::Reconnect(id) => format!("{} is connected again", name(id)),
            Move::CatchUp => "the followers reach the leader again".to_owned(),
        }
    }
}
