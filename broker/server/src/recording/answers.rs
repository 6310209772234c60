//! What a machine asks of its world, and what it is told.

use std::fmt::Debug;
use std::hash::{Hash, Hasher};

use bytes::{Bytes, BytesMut};
use tribunal_contract::ConnId;
use tribunal_protocol::Message;
use twox_hash::XxHash3_64;

use super::fields::Field;
use super::relay::Relayed;

/// The effects of a machine, as a hash, and the answers that it gets to them. The world gives the answers while they
/// are recorded. In a replay the recording gives them.
#[derive(Debug)]
pub(crate) struct Answers {
    source: Source,
    effects: Digest,
    /// The effects of the present step as text. `None` if nobody reads them.
    told: Option<Vec<String>>,
    /// The records that the present step has sent to other brokers.
    pub(super) relayed: Vec<Relayed>,
}

#[derive(Debug)]
enum Source {
    World(BytesMut),
    /// The answers that are left of the present step, and whether the machine has asked for more.
    Recording(Bytes, bool),
}

impl Answers {
    /// Answers of the world, which are kept.
    pub(crate) fn recorded() -> Answers {
        Answers { source: Source::World(BytesMut::new()), effects: Digest::default(), told: None, relayed: Vec::new() }
    }

    /// Answers of a recording.
    pub(super) fn replayed(tell: bool) -> Answers {
        let source = Source::Recording(Bytes::new(), false);
        Answers { source, effects: Digest::default(), told: tell.then(Vec::new), relayed: Vec::new() }
    }

    /// Whether there is no world.
    pub(crate) fn is_replay(&self) -> bool {
        matches!(self.source, Source::Recording(..))
    }

    /// Notes an effect.
    #[inline]
    pub(crate) fn note(&mut self, name: &'static str, effect: &(impl Hash + Debug)) {
        name.hash(&mut self.effects);
        effect.hash(&mut self.effects);
        if let Some(told) = &mut self.told {
            told.push(format!("{name} {effect:?}"));
        }
    }

    /// Notes a message that the machine sends.
    pub(crate) fn sends(&mut self, conn: ConnId, msg: &Message) {
        self.note("send", &(conn, msg));
        self.relayed.extend(Relayed::of(conn, msg));
    }

    /// The answer to the effect noted last: `ask` gets it from the world. A machine that does other things than when it
    /// was recorded may ask for more than there is, and gets `otherwise`.
    pub(crate) fn pass<T: Field>(&mut self, otherwise: T, ask: impl FnOnce() -> T) -> T {
        match &mut self.source {
            Source::World(kept) => {
                let answer = ask();
                answer.put(kept);
                answer
            }
            Source::Recording(left, missing) => T::take(left).unwrap_or_else(|| {
                *missing = true;
                otherwise
            }),
        }
    }

    /// The answers of the step that has ended.
    pub(super) fn kept(&mut self) -> &mut BytesMut {
        match &mut self.source {
            Source::World(kept) => kept,
            Source::Recording(..) => unreachable!("only what is recorded has them"),
        }
    }

    /// Gives the answers of the next step of a replay.
    pub(super) fn feed(&mut self, answers: Bytes) {
        self.source = Source::Recording(answers, false);
    }

    /// Whether the machine has asked for exactly the answers of the step that has ended.
    pub(super) fn is_used_up(&self) -> bool {
        matches!(&self.source, Source::Recording(left, false) if left.is_empty())
    }

    /// Whether the effects are kept as text.
    pub(super) fn tells(&self) -> bool {
        self.told.is_some()
    }

    /// The effects of the step that has ended, as text.
    pub(super) fn take_told(&mut self) -> Vec<String> {
        self.told.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// The hash of all effects so far.
    pub(super) fn hash(&self) -> u64 {
        self.effects.0
    }
}

/// A hash that is the same in every process. Long slices go through XXH3, everything else is mixed in word by word. Not
/// for hostile input.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Digest(pub(super) u64);

impl Digest {
    #[inline]
    fn word(&mut self, word: u64) {
        let wide = u128::from(self.0 ^ word ^ 0x8ebc_6af0_9c88_c6e3) * 0xa076_1d64_78bd_642f;
        self.0 = wide as u64 ^ (wide >> 64) as u64;
    }
}

impl Hasher for Digest {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        self.word(bytes.len() as u64);
        if bytes.len() > 32 {
            return self.word(XxHash3_64::oneshot(bytes));
        }
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            self.word(u64::from_le_bytes(word));
        }
    }

    fn write_u8(&mut self, i: u8) {
        self.word(i.into());
    }

    fn write_u16(&mut self, i: u16) {
        self.word(i.into());
    }

    fn write_u32(&mut self, i: u32) {
        self.word(i.into());
    }

    fn write_u64(&mut self, i: u64) {
        self.word(i);
    }

    fn write_usize(&mut self, i: usize) {
        self.word(i as u64);
    }
}
