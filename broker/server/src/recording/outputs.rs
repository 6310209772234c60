//! What a broker reported at an event: observations, messages and acknowledgements. With them, a build whose brokers behave
//! differently can still check a recording.
//!
//! Fetch responses repeat batches that the recording already has. Such a batch is stored as its header and a hash of its body.
//!
//! A batch is stored again if a client resends it, if a broker rewrites it or fetches it from another process, or if it is
//! fetched in a later part or more than 200,000 batches later.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use tribunal_contract::Time;
use tribunal_protocol::{Message, RequestBody, ResponseBody};
use tribunal_records::{BatchHeaders, HEADER_LEN};
use twox_hash::XxHash3_64;

use super::fields::{Field, put_message};
use crate::witness::{Acknowledged, Report};

// The tags of reports.
const NAMED: u8 = 0;
const OBSERVED: u8 = 1;
const SENT: u8 = 2;
const ACKNOWLEDGED: u8 = 3;

// The tags of the pieces that replace a Fetch response's records.
const RAW: u8 = 0;
const NEW_BODY: u8 = 1;
const KNOWN_BODY: u8 = 2;

/// The number of bodies in each of the encoder's two tables. An older body is stored again when it is fetched.
const REMEMBERED: usize = 200_000;

/// The place of an entry in the recording.
#[derive(Clone, Copy, Debug)]
pub(super) struct Place {
    pub(super) event: u64,
    pub(super) part: u32,
}

/// Encodes the reports of all brokers. It knows where recent batch bodies are stored, by hash, the newer table first.
#[derive(Debug, Default)]
pub(super) struct Encoder(Mutex<[HashMap<u64, Place>; 2]>);

impl Encoder {
    /// Notes the batches of an incoming message, which is stored whole.
    pub(super) fn note(&self, msg: &Message, place: Place) {
        produced_bodies(msg, |body| {
            self.find_or_add(XxHash3_64::oneshot(&body), place);
        });
    }

    /// Whether a reader has this body when it gets to `place`. If not, the caller must store it there.
    fn find_or_add(&self, hash: u64, place: Place) -> bool {
        let [newer, older] = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let stored = newer.get(&hash).or_else(|| older.get(&hash));
        // An older part may be dropped before this one.
        if stored.is_some_and(|stored| stored.event <= place.event && stored.part >= place.part) {
            return true;
        }
        if newer.len() >= REMEMBERED {
            std::mem::swap(newer, older);
            newer.clear();
        }
        newer.insert(hash, place);
        false
    }

    /// Appends a report without its broker and time, which are those of the entry.
    pub(super) fn put(&self, report: &mut Report, place: Place, out: &mut BytesMut) {
        match report {
            Report::Named { topic, name, min_insync } => (NAMED, (*topic, (name.clone(), *min_insync))).put(out),
            Report::Observed { observations, .. } => {
                out.put_u8(OBSERVED);
                Field::put(observations, out);
            }
            Report::Sent { messages, .. } => {
                for (conn, mut msg) in messages.drain(..) {
                    fetched(&mut msg).for_each(|records| *records = self.pack(records, place));
                    let before = out.len();
                    (SENT, conn).put(out);
                    out.put_u32_le(0);
                    let start = out.len();
                    match put_message(&msg, out) {
                        Ok(()) => {
                            let len = (out.len() - start) as u32;
                            out[start - 4..start].copy_from_slice(&len.to_le_bytes());
                        }
                        // It has not reached the wire either.
                        Err(_) => out.truncate(before),
                    }
                }
            }
            Report::Acknowledged(Acknowledged { topic, partition, base, count, all, .. }) => {
                (ACKNOWLEDGED, ((*topic, *partition), ((*base, *count), *all))).put(out);
            }
            // These are entries of their own.
            Report::Started { .. } | Report::Ended { .. } | Report::Heard { .. } | Report::Struck { .. } => {}
        }
    }

    fn pack(&self, records: &Bytes, place: Place) -> Bytes {
        let (mut out, mut end) = (BytesMut::new(), 0);
        for (at, header) in BatchHeaders::new(records).flatten() {
            end = at + header.total_size();
            (RAW, records.slice(at..at + HEADER_LEN)).put(&mut out);
            let body = records.slice(at + HEADER_LEN..end);
            let hash = XxHash3_64::oneshot(&body);
            match self.find_or_add(hash, place) {
                true => (KNOWN_BODY, hash).put(&mut out),
                false => (NEW_BODY, body).put(&mut out),
            }
        }
        if end < records.len() {
            (RAW, records.slice(end..)).put(&mut out);
        }
        out.freeze()
    }
}

/// Decodes reports in the order of their events. It has every batch body so far, by hash, as a slice of the mapped files.
#[derive(Default)]
pub(super) struct Decoder(HashMap<u64, Bytes>);

impl Decoder {
    /// Notes the batches of an incoming message.
    pub(super) fn note(&mut self, msg: &Message) {
        produced_bodies(msg, |body| drop(self.0.insert(XxHash3_64::oneshot(&body), body)));
    }

    /// The reports of an event. `None` if the bytes are something else.
    pub(super) fn take(&mut self, broker: i32, at: Time, from: &mut Bytes) -> Option<Vec<Report>> {
        let mut reports = Vec::new();
        while let Ok(tag) = from.try_get_u8() {
            match tag {
                NAMED => {
                    let (topic, (name, min_insync)) = Field::take(from)?;
                    reports.push(Report::Named { topic, name, min_insync });
                }
                OBSERVED => reports.push(Report::Observed { broker, at, observations: Field::take(from)? }),
                SENT => {
                    let (conn, len) = (Field::take(from)?, from.try_get_u32_le().ok()? as usize);
                    let mut msg = Message::take(&mut (len <= from.len()).then(|| from.split_to(len))?)?;
                    for records in fetched(&mut msg) {
                        *records = self.unpack(records)?;
                    }
                    match reports.last_mut() {
                        Some(Report::Sent { messages, .. }) => messages.push((conn, msg)),
                        _ => reports.push(Report::Sent { broker, messages: vec![(conn, msg)] }),
                    }
                }
                ACKNOWLEDGED => {
                    let ((topic, partition), ((base, count), all)) = Field::take(from)?;
                    reports.push(Report::Acknowledged(Acknowledged { broker, at, topic, partition, base, count, all }));
                }
                _ => return None,
            }
        }
        Some(reports)
    }

    fn unpack(&mut self, packed: &mut Bytes) -> Option<Bytes> {
        let mut pieces: Vec<Bytes> = Vec::new();
        while let Ok(tag) = packed.try_get_u8() {
            let piece = match tag {
                RAW | NEW_BODY => Field::take(packed)?,
                KNOWN_BODY => self.0.get(&u64::take(packed)?)?.clone(),
                _ => return None,
            };
            if tag == NEW_BODY {
                self.0.insert(XxHash3_64::oneshot(&piece), piece.clone());
            }
            pieces.push(piece);
        }
        Some(pieces.concat().into())
    }
}

/// Calls `each` with the body of every batch in a Produce request.
fn produced_bodies(msg: &Message, mut each: impl FnMut(Bytes)) {
    let Message::Request { body: RequestBody::Produce(request), .. } = msg else { return };
    for records in request.topic_data.iter().flat_map(|topic| &topic.partition_data).flat_map(|data| &data.records) {
        for (at, header) in BatchHeaders::new(records).flatten() {
            each(records.slice(at + HEADER_LEN..at + header.total_size()));
        }
    }
}

/// The records of each partition in a Fetch response.
fn fetched(msg: &mut Message) -> impl Iterator<Item = &mut Bytes> {
    let topics = match msg {
        Message::Response { body: ResponseBody::Fetch(response), .. } => &mut response.responses[..],
        _ => &mut [],
    };
    topics.iter_mut().flat_map(|topic| &mut topic.partitions).filter_map(|data| data.records.as_mut())
}

#[cfg(test)]
mod tests {
    use tribunal_records::{BatchBuilder, BatchOptions};

    use super::*;

    #[test]
    fn a_body_is_stored_again_only_where_a_reader_may_lack_it() {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        batch.append(0, None, Some(&[7; 1000]), &[]);
        let records = Bytes::from([&batch.build()[..], b"torn"].concat());
        let (encoder, mut decoder) = (Encoder::default(), Decoder::default());
        for (event, part, is_whole) in [(5, 0, true), (6, 0, false), (4, 0, true), (7, 1, true), (8, 0, false)] {
            let mut packed = encoder.pack(&records, Place { event, part });
            assert_eq!(Decoder::default().unpack(&mut packed.clone()).is_some(), is_whole, "event {event}");
            assert_eq!(decoder.unpack(&mut packed).as_ref(), Some(&records));
        }
    }
}
