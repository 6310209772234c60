//! The values of a recording as bytes: integers take as many bytes as they need, 7 bits in each.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use tribunal_contract::{ConnId, DiskError, Event, FileId, Lane, NodeId, Span, SyncOp, TimerId};
use tribunal_core::BrokerInput;
use tribunal_protocol::{ApiKey, EncodeError, Message, Reader, RequestBody, ResponseBody, Str, Uuid};

/// A value that a recording can hold.
pub(crate) trait Field: Sized {
    fn put(&self, out: &mut BytesMut);
    /// `None` if the bytes are no such value.
    fn take(from: &mut Bytes) -> Option<Self>;
}

impl Field for u64 {
    fn put(&self, out: &mut BytesMut) {
        let mut rest = *self;
        while rest >= 0x80 {
            out.put_u8(rest as u8 | 0x80);
            rest >>= 7;
        }
        out.put_u8(rest as u8);
    }

    fn take(from: &mut Bytes) -> Option<u64> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let byte = from.try_get_u8().ok()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(value);
            }
        }
        None
    }
}

/// Small negative numbers take few bytes too.
impl Field for i64 {
    fn put(&self, out: &mut BytesMut) {
        ((*self << 1 ^ *self >> 63) as u64).put(out);
    }

    fn take(from: &mut Bytes) -> Option<i64> {
        let value = u64::take(from)?;
        Some((value >> 1) as i64 ^ -((value & 1) as i64))
    }
}

macro_rules! integers {
    ($($Type:ty as $Wide:ty),*) => {$(
        impl Field for $Type {
            fn put(&self, out: &mut BytesMut) {
                <$Wide>::from(*self).put(out);
            }

            fn take(from: &mut Bytes) -> Option<$Type> {
                <$Wide>::take(from)?.try_into().ok()
            }
        }
    )*};
}

integers!(u8 as u64, u16 as u64, u32 as u64, i16 as i64, i32 as i64);

impl Field for bool {
    fn put(&self, out: &mut BytesMut) {
        out.put_u8((*self).into());
    }

    fn take(from: &mut Bytes) -> Option<bool> {
        from.try_get_u8().ok().map(|byte| byte != 0)
    }
}

impl Field for () {
    fn put(&self, _: &mut BytesMut) {}

    fn take(_: &mut Bytes) -> Option<()> {
        Some(())
    }
}

impl Field for Bytes {
    fn put(&self, out: &mut BytesMut) {
        (self.len() as u64).put(out);
        out.put_slice(self);
    }

    fn take(from: &mut Bytes) -> Option<Bytes> {
        let len = usize::try_from(u64::take(from)?).ok().filter(|len| *len <= from.len())?;
        Some(from.split_to(len))
    }
}

impl Field for Str {
    fn put(&self, out: &mut BytesMut) {
        (self.len() as u64).put(out);
        out.put_slice(self.as_bytes());
    }

    fn take(from: &mut Bytes) -> Option<Str> {
        Str::from_utf8(&<Bytes as Field>::take(from)?).ok()
    }
}

impl Field for String {
    fn put(&self, out: &mut BytesMut) {
        (self.len() as u64).put(out);
        out.put_slice(self.as_bytes());
    }

    fn take(from: &mut Bytes) -> Option<String> {
        Str::take(from).map(String::from)
    }
}

impl<T: Field> Field for Option<T> {
    fn put(&self, out: &mut BytesMut) {
        self.is_some().put(out);
        self.iter().for_each(|value| value.put(out));
    }

    fn take(from: &mut Bytes) -> Option<Option<T>> {
        match bool::take(from)? {
            true => T::take(from).map(Some),
            false => Some(None),
        }
    }
}

impl<T: Field> Field for Vec<T> {
    fn put(&self, out: &mut BytesMut) {
        (self.len() as u64).put(out);
        self.iter().for_each(|value| value.put(out));
    }

    fn take(from: &mut Bytes) -> Option<Vec<T>> {
        (0..u64::take(from)?).map(|_| T::take(from)).collect()
    }
}

impl<A: Field, B: Field> Field for (A, B) {
    fn put(&self, out: &mut BytesMut) {
        self.0.put(out);
        self.1.put(out);
    }

    fn take(from: &mut Bytes) -> Option<(A, B)> {
        Some((A::take(from)?, B::take(from)?))
    }
}

impl Field for Uuid {
    fn put(&self, out: &mut BytesMut) {
        out.put_u128(self.0);
    }

    fn take(from: &mut Bytes) -> Option<Uuid> {
        from.try_get_u128().ok().map(Uuid)
    }
}

/// Structures, field by field. A field that is added to one of them has to be added here, or nothing compiles.
macro_rules! structures {
    ($($Type:ident { $($field:ident),* })*) => {$(
        impl $crate::recording::fields::Field for $Type {
            fn put(&self, out: &mut bytes::BytesMut) {
                let $Type { $($field),* } = self;
                $($field.put(out);)*
            }

            fn take(from: &mut bytes::Bytes) -> Option<$Type> {
                Some($Type { $($field: $crate::recording::fields::Field::take(from)?),* })
            }
        }
    )*};
}

/// Lists of names without further fields, by their place in the list. A new name goes last.
macro_rules! choices {
    ($($Type:ident { $($variant:ident),* })*) => {$(
        impl $crate::recording::fields::Field for $Type {
            fn put(&self, out: &mut bytes::BytesMut) {
                // The match is here to fail if a variant is missing below.
                match self { $($Type::$variant => {})* }
                let place = [$($Type::$variant),*].iter().position(|variant| variant == self);
                (place.unwrap_or_default() as u64).put(out);
            }

            fn take(from: &mut bytes::Bytes) -> Option<$Type> {
                let place = usize::try_from(u64::take(from)?).ok()?;
                [$($Type::$variant),*].get(place).copied()
            }
        }
    )*};
}

macro_rules! wrapped {
    ($($Type:ident)*) => {$(
        impl Field for $Type {
            fn put(&self, out: &mut BytesMut) {
                self.0.put(out);
            }

            fn take(from: &mut Bytes) -> Option<$Type> {
                Field::take(from).map($Type)
            }
        }
    )*};
}

pub(super) use {choices, structures};

wrapped!(FileId Lane NodeId Span);

structures! {
    ConnId { initiator, acceptor, lane, attempt }
    SyncOp { class, index }
    TimerId { class, index }
}

choices! {
    BrokerInput { Close, Shutdown, HoldWrites, ReleaseWrites }
    DiskError { NotFound, NotAFile, Io, NoSpace }
}

impl<T: Field> Field for Result<T, DiskError> {
    fn put(&self, out: &mut BytesMut) {
        self.is_ok().put(out);
        match self {
            Ok(value) => value.put(out),
            Err(error) => error.put(out),
        }
    }

    fn take(from: &mut Bytes) -> Option<Result<T, DiskError>> {
        match bool::take(from)? {
            true => T::take(from).map(Ok),
            false => DiskError::take(from).map(Err),
        }
    }
}

/// A message as on the wire, without its header. What cannot be encoded did not come from the wire, and is left empty,
/// so that its replay fails.
impl Field for Message {
    fn put(&self, out: &mut BytesMut) {
        if let Err(error) = put_message(self, out) {
            tracing::error!("a message cannot be recorded: {error}");
        }
    }

    /// Takes all bytes that are left.
    fn take(from: &mut Bytes) -> Option<Message> {
        let is_request = bool::take(from)?;
        let (api, version) = (ApiKey::try_from(i16::take(from)?).ok()?, i16::take(from)?);
        let mut reader = Reader::new(std::mem::take(from));
        Some(match is_request {
            true => Message::Request { version, body: RequestBody::decode(api, version, &mut reader).ok()? },
            false => Message::Response { version, body: ResponseBody::decode(api, version, &mut reader).ok()? },
        })
    }
}

pub(super) fn put_message(msg: &Message, out: &mut BytesMut) -> Result<(), EncodeError> {
    (matches!(msg, Message::Request { .. }), (msg.api_key() as i16, msg.version())).put(out);
    match msg {
        Message::Request { version, body } => body.encode(*version, out),
        Message::Response { version, body } => body.encode(*version, out),
    }
}

impl Field for crate::faults::Strike {
    fn put(&self, out: &mut BytesMut) {
        let mut answer = BytesMut::new();
        self.answer.put(&mut answer);
        ((self.conn, answer.freeze()), (self.arrives, self.unanswered)).put(out);
        self.request.put(out);
    }

    fn take(from: &mut Bytes) -> Option<Self> {
        let ((conn, mut answer), (arrives, unanswered)) = Field::take(from)?;
        Some(Self { conn, arrives, unanswered, answer: Field::take(&mut answer)?, request: Field::take(from)? })
    }
}

/// The message comes last, because it takes all bytes that are left.
impl Field for Event<Message, BrokerInput> {
    fn put(&self, out: &mut BytesMut) {
        match self {
            Event::Start => out.put_u8(0),
            Event::Timer(id) => {
                out.put_u8(1);
                id.put(out);
            }
            Event::Up { conn, peer, inbound } => {
                out.put_u8(2);
                ((*conn, *peer), *inbound).put(out);
            }
            Event::Refused { peer, lane } => {
                out.put_u8(3);
                (*peer, *lane).put(out);
            }
            Event::Down { conn, peer } => {
                out.put_u8(4);
                (*conn, *peer).put(out);
            }
            Event::Msg { conn, peer, msg } => {
                out.put_u8(5);
                (*conn, *peer).put(out);
                msg.put(out);
            }
            Event::Synced { op, result } => {
                out.put_u8(6);
                (*op, *result).put(out);
            }
            Event::Input(input) => {
                out.put_u8(7);
                input.put(out);
            }
        }
    }

    fn take(from: &mut Bytes) -> Option<Event<Message, BrokerInput>> {
        Some(match from.try_get_u8().ok()? {
            0 => Event::Start,
            1 => Event::Timer(TimerId::take(from)?),
            2 => Event::Up { conn: Field::take(from)?, peer: Field::take(from)?, inbound: Field::take(from)? },
            3 => Event::Refused { peer: Field::take(from)?, lane: Field::take(from)? },
            4 => Event::Down { conn: Field::take(from)?, peer: Field::take(from)? },
            5 => Event::Msg { conn: Field::take(from)?, peer: Field::take(from)?, msg: Field::take(from)? },
            6 => Event::Synced { op: Field::take(from)?, result: Field::take(from)? },
            7 => Event::Input(Field::take(from)?),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn back<T: Field + PartialEq + std::fmt::Debug>(value: T) {
        let mut out = BytesMut::new();
        value.put(&mut out);
        let mut bytes = out.freeze();
        assert_eq!(T::take(&mut bytes), Some(value));
        assert!(bytes.is_empty());
    }

    #[test]
    fn integers_come_back_at_their_bounds() {
        [0, 127, 128, u64::MAX].into_iter().for_each(back);
        [0, -1, 1, i64::MIN, i64::MAX].into_iter().for_each(back);
        back((i16::MIN, u32::MAX));
    }

    #[test]
    fn lists_texts_and_results_come_back() {
        back(vec![Some("a".to_owned()), None, Some(String::new())]);
        back::<Result<u64, DiskError>>(Err(DiskError::NoSpace));
        back(Event::<Message, BrokerInput>::Input(BrokerInput::Shutdown));
    }

    #[test]
    fn bytes_that_end_too_early_are_no_value() {
        let mut out = BytesMut::new();
        Bytes::from_static(b"records").put(&mut out);
        let mut cut = out.freeze().slice(..5);
        assert_eq!(<Bytes as Field>::take(&mut cut), None);
    }
}
