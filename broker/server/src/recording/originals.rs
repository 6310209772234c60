//! The batches of producers, where they lie in the recording.
//!
//! A replay has to keep what its brokers write, because they read it again. Nearly all of that is what producers have sent, so
//! its files refer to the recording and hold no copy.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use bytes::Bytes;
use tribunal_protocol::{Message, RequestBody};
use tribunal_records::{BatchHeaders, Batches, HEADER_LEN};

/// The size in bytes below which a reference saves too little.
const SMALL: usize = 1 << 10;

/// The bodies of batches by checksum and length. The brokers of a replay share them.
#[derive(Clone, Default)]
pub(super) struct Originals(Rc<RefCell<HashMap<(u32, i32), Bytes>>>);

impl Originals {
    /// Notes the batches of a message of the recording.
    pub(super) fn note(&self, msg: &Message) {
        let Message::Request { body: RequestBody::Produce(request), .. } = msg else { return };
        let partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
        partitions.filter_map(|data| data.records.as_ref()).for_each(|records| self.add(records));
    }

    fn add(&self, records: &Bytes) {
        for batch in Batches::new(records.clone()).flatten().filter(|batch| batch.bytes.len() >= SMALL) {
            self.0.borrow_mut().insert((batch.header.crc, batch.header.batch_length), batch.body());
        }
    }

    /// Calls `keep` with pieces that together equal `data`, each with its position in `data`. No piece is empty.
    pub(super) fn split(&self, data: Bytes, mut keep: impl FnMut(usize, Bytes)) {
        let (known, mut kept) = (self.0.borrow(), 0);
        for (at, header) in BatchHeaders::new(&data).flatten() {
            let (start, end) = (at + HEADER_LEN, at + header.total_size());
            if let Some(body) = known.get(&(header.crc, header.batch_length)).filter(|body| **body == data[start..end])
            {
                // A slice would keep all of `data` alive.
                keep(kept, Bytes::copy_from_slice(&data[kept..start]));
                keep(start, body.clone());
                kept = end;
            }
        }
        match kept {
            _ if kept == data.len() => {}
            0 => keep(0, data),
            _ => keep(kept, Bytes::copy_from_slice(&data[kept..])),
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_records::{BatchBuilder, BatchOptions};

    use super::*;

    fn batch(base_offset: i64, value: &[u8]) -> Bytes {
        let mut builder = BatchBuilder::new(BatchOptions { base_offset, ..BatchOptions::default() });
        builder.append(0, None, Some(value), &[]);
        builder.build()
    }

    #[test]
    fn pieces_equal_what_was_written_and_refer_only_to_equal_bytes() {
        let (originals, sent) = (Originals::default(), batch(0, &[1; SMALL]));
        originals.add(&sent);
        let mut rotten = batch(9, &[1; SMALL]).to_vec();
        rotten[SMALL] ^= 1;
        let written = [&batch(6, b"small")[..], &batch(7, &[1; SMALL]), &rotten, b"torn"].concat();
        let (mut joined, mut referred) = (Vec::new(), 0);
        originals.split(written.clone().into(), |at, piece| {
            assert_eq!(at, joined.len());
            joined.extend_from_slice(&piece);
            referred += usize::from(sent.as_ptr_range().contains(&piece.as_ptr()));
        });
        assert_eq!((joined, referred), (written, 1));
    }
}
