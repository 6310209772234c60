//! Reads a recording without running its machines.

use tribunal_contract::Event;
use tribunal_core::BrokerInput;
use tribunal_protocol::{Message, Str};

use super::{Next, Player, Recorded, Replay, Step};
use crate::recording::RecordingError;
use crate::recording::fields::Field;
use crate::recording::outputs::Decoder;
use crate::recording::relay::{Relayed, UnderWay};
use crate::witness::{Report, Witness};

/// The only release that wrote format 5. Its files name no commit.
const FORMAT_5_BUILD: &str = "0.1.0+846490e0";

impl Replay {
    /// The build that made the recording. `None` if no broker's start is recorded.
    pub fn build(&self) -> Option<&str> {
        let entries = &self.players.first()?.entries;
        Some(if entries.format == 5 { FORMAT_5_BUILD } else { &entries.build })
    }

    /// Makes each step report what the recorded broker did, without running a machine. Returns false, and changes nothing, if
    /// the recording has format 5, which lacks these outputs, or after the first step.
    pub fn use_stored_outputs(&mut self) -> bool {
        let is_possible = self.next == 0 && self.players.iter().all(|player| player.entries.format > 5);
        if is_possible {
            self.decoder = Some(Decoder::default());
        }
        is_possible
    }

    /// Calls `each` with every remaining entry, described in one line, until it returns false. Unlike a replay, the list goes
    /// on after another file has ended.
    ///
    /// # Errors
    /// If a file is damaged.
    pub fn list(mut self, mut each: impl FnMut(Step) -> bool) -> Result<(), RecordingError> {
        loop {
            self.players.iter_mut().try_for_each(Player::look_ahead)?;
            self.players.retain(|player| !matches!(player.next, Next::Cut));
            let waiting = self.players.iter_mut().filter_map(|player| Some((player.next.moment()?, player)));
            let Some((moment, player)) = waiting.min_by_key(|(moment, _)| moment.event) else { return Ok(()) };
            player.last = moment;
            let line = match std::mem::replace(&mut player.next, Next::Unknown) {
                Next::Event(recorded) => recorded.describe().ok_or_else(|| player.entries.damaged())?,
                Next::Start(_) => "the process starts".to_owned(),
                Next::Strike(_, strike) => format!("request fault {strike:?}"),
                Next::End { power_lost: true, .. } => "the process loses power".to_owned(),
                Next::End { .. } => "the process ends".to_owned(),
                Next::Limit(_) => "the recording reaches its limit".to_owned(),
                Next::Unknown | Next::Cut | Next::Over => continue,
            };
            if !each(Step { broker: player.cfg.node_id, event: moment.event, at: moment.at, told: vec![line] }) {
                return Ok(());
            }
        }
    }
}

impl Recorded {
    fn describe(mut self) -> Option<String> {
        Some(match <(u64, Event<Message, BrokerInput>)>::take(&mut self.event)? {
            (0, event) => format!("{event:?}"),
            (since, event) => {
                format!("{event:?} with the records sent at event {}", self.moment.event.checked_sub(since)?)
            }
        })
    }
}

impl Player {
    /// Reports an event and its stored outputs. Returns them as text if `tell`, and `None` if the entry is malformed.
    pub(super) fn read_outputs(
        &mut self,
        mut recorded: Recorded,
        decoder: &mut Decoder,
        under_way: &mut UnderWay,
        witness: Option<&Witness>,
        tell: bool,
    ) -> Option<Vec<String>> {
        (self.last, self.hash) = (recorded.moment, recorded.hash);
        let (broker, at) = (self.cfg.node_id, recorded.moment.at);
        let (since_source, mut event) = <(u64, Event<Message, BrokerInput>)>::take(&mut recorded.event)?;
        if since_source > 0 {
            // A sender that panicked has no stored outputs. No check reads a follower's copy of the records.
            let _ = under_way.restore(recorded.moment.event.checked_sub(since_source)?, &mut event);
        }
        let mut caller = Str::default();
        match &event {
            Event::Up { inbound: true, .. } => caller = Field::take(&mut recorded.event)?,
            Event::Msg { msg, .. } => decoder.note(msg),
            _ => {}
        }
        let mut told = Vec::from_iter(tell.then(|| format!("{event:?}")));
        let heard = Report::Heard { broker, at, event: Box::new(event), caller };
        for report in [heard].into_iter().chain(decoder.take(broker, at, &mut recorded.outputs)?) {
            match &report {
                Report::Sent { messages, .. } => {
                    let relayed = messages.iter().filter_map(|(conn, msg)| Relayed::of(*conn, msg));
                    relayed.for_each(|response| under_way.add(recorded.moment.event, response));
                    told.extend(messages.iter().filter(|_| tell).map(|sent| format!("send {sent:?}")));
                }
                Report::Observed { observations, .. } if tell => {
                    told.extend(observations.iter().map(|observation| format!("observe {observation:?}")));
                }
                _ => {}
            }
            if let Some(witness) = witness {
                // The receiver may have stopped listening.
                let _ = witness.send(report);
            }
        }
        Some(told)
    }
}
