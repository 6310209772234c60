//! Stand-ins for the keys, values and header values of records, so that a recording has no secrets.
//!
//! A replay must give a machine the very bytes that it had. So the payloads are exchanged before they reach the machine,
//! and exchanged back in answers to clients. Brokers, their logs and the recording have only stand-ins. The payloads are in
//! a temporary file without a name, which ends with the process.
//!
//! A stand-in is a number, filled with dots to the length of its payload: `1f.....`. It tells the length and nothing else,
//! so it cannot be used to try guesses, as a plain hash can. A payload that is shorter than its number grows.

use std::collections::HashMap;
use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::{Mutex, PoisonError};

use bytes::{Bytes, BytesMut};
use tribunal_protocol::{RequestBody, ResponseBody};
use tribunal_records::{Batch, Batches, Record};

/// What a recording tells of the payloads of records. It always tells which keys are equal, because compaction needs that.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Values {
    /// Their bytes.
    #[default]
    All,
    /// Their lengths, and which of them are equal.
    Hash,
    /// Their lengths.
    None,
}

/// The payloads of all brokers of a process.
#[derive(Debug)]
pub(crate) struct Vault {
    values: Values,
    payloads: Mutex<Payloads>,
}

#[derive(Debug)]
struct Payloads {
    file: File,
    /// The position at which each payload begins in the file, by its number, and then the end of the file.
    starts: Vec<u64>,
    /// The number of each payload, by two hashes with secret keys.
    numbers: HashMap<[u64; 2], usize>,
    keys: [RandomState; 2],
}

/// What keeps equal payloads apart: producer id, producer epoch and sequence number.
type Salt = Option<(i64, i16, i64)>;

impl Vault {
    /// An empty vault. `None` if all values are to be recorded.
    pub(super) fn new(values: Values) -> io::Result<Option<Vault>> {
        if values == Values::All {
            return Ok(None);
        }
        let file = tempfile::tempfile()?;
        let payloads = Payloads { file, starts: vec![0], numbers: HashMap::new(), keys: Default::default() };
        Ok(Some(Vault { values, payloads: Mutex::new(payloads) }))
    }

    /// Exchanges the payloads of a client's request for stand-ins. Bytes that are not one sound batch become zeros, which
    /// the broker refuses as it would have refused them.
    pub(crate) fn hide(&self, request: &mut RequestBody) -> io::Result<()> {
        let RequestBody::Produce(request) = request else { return Ok(()) };
        let partitions = request.topic_data.iter_mut().flat_map(|topic| &mut topic.partition_data);
        for bytes in partitions.filter_map(|partition| partition.records.as_mut()) {
            *bytes = self.hide_batch(bytes)?.unwrap_or_else(|| BytesMut::zeroed(bytes.len()).freeze());
        }
        Ok(())
    }

    fn hide_batch(&self, bytes: &Bytes) -> io::Result<Option<Bytes>> {
        let batch = Batch::validated(bytes.clone()).ok().filter(|batch| batch.header.total_size() == bytes.len());
        let Some((mut records, batch)) = batch.and_then(|batch| Some((records_of(&batch)?, batch))) else {
            return Ok(None);
        };
        let header = batch.header;
        if !records.iter().zip(0..).all(|(record, n)| record.offset.checked_sub(header.base_offset) == Some(n)) {
            return Ok(None);
        }
        let mut payloads = self.payloads.lock().unwrap_or_else(PoisonError::into_inner);
        for (record, n) in records.iter_mut().zip(0..) {
            // A batch that an idempotent producer sends again gets the same stand-ins.
            let place = match header.is_idempotent() {
                true => i64::from(header.base_sequence) + n,
                false => payloads.starts.len() as i64,
            };
            let salt = (self.values == Values::None).then_some((header.producer_id, header.producer_epoch, place));
            if let Some(key) = &mut record.key {
                *key = payloads.stand_in(key, None)?;
            }
            for value in values_of(record) {
                *value = payloads.stand_in(value, salt)?;
            }
        }
        drop(payloads);
        Ok(Some(batch.with_records(&records, None)))
    }

    /// Exchanges the stand-ins of an answer to a client for their payloads.
    pub(crate) fn reveal(&self, response: &mut ResponseBody) -> io::Result<()> {
        let ResponseBody::Fetch(response) = response else { return Ok(()) };
        let partitions = response.responses.iter_mut().flat_map(|topic| &mut topic.partitions);
        for bytes in partitions.filter_map(|partition| partition.records.as_mut()) {
            *bytes = self.reveal_batches(bytes)?;
        }
        Ok(())
    }

    fn reveal_batches(&self, bytes: &Bytes) -> io::Result<Bytes> {
        let mut revealed = BytesMut::with_capacity(bytes.len());
        for batch in Batches::new(bytes.clone()).map_while(Result::ok) {
            let Some(mut records) = records_of(&batch) else {
                revealed.extend_from_slice(&batch.bytes);
                continue;
            };
            let payloads = self.payloads.lock().unwrap_or_else(PoisonError::into_inner);
            for record in &mut records {
                record.key.iter_mut().try_for_each(|key| payloads.reveal(key))?;
                values_of(record).try_for_each(|value| payloads.reveal(value))?;
            }
            drop(payloads);
            revealed.extend_from_slice(&batch.with_records(&records, batch.header.delete_horizon()));
        }
        Ok(revealed.freeze())
    }
}

/// The records of a batch. `None` for a marker, an empty batch and one that cannot be read.
fn records_of(batch: &Batch) -> Option<Vec<Record>> {
    let records: Vec<Record> = batch.decompressed_records().ok()?.collect::<Result<_, _>>().ok()?;
    (!records.is_empty() && !batch.header.attributes.is_control()).then_some(records)
}

fn values_of(record: &mut Record) -> impl Iterator<Item = &mut Bytes> {
    record.value.iter_mut().chain(record.headers.iter_mut().filter_map(|header| header.value.as_mut()))
}

impl Payloads {
    fn stand_in(&mut self, payload: &[u8], salt: Salt) -> io::Result<Bytes> {
        let hashes = self.keys.each_ref().map(|key| key.hash_one((payload, salt)));
        let next = self.starts.len() - 1;
        let number = self.numbers.get(&hashes).copied().unwrap_or(next);
        if number == next {
            self.file.write_all_at(payload, self.starts[next])?;
            self.starts.push(self.starts[next] + payload.len() as u64);
            self.numbers.insert(hashes, number);
        }
        let mut stand_in = format!("{number:x}").into_bytes();
        stand_in.resize(stand_in.len().max(payload.len()), b'.');
        Ok(stand_in.into())
    }

    /// Exchanges a stand-in. What coordinators write is none, because it begins with a zero byte.
    fn reveal(&self, bytes: &mut Bytes) -> io::Result<()> {
        let digits = bytes.split(|byte| *byte == b'.').next().and_then(|digits| str::from_utf8(digits).ok());
        let number = digits.and_then(|digits| usize::from_str_radix(digits, 16).ok());
        if let Some(&[start, end, ..]) = number.and_then(|number| self.starts.get(number..)) {
            let mut payload = vec![0; (end - start) as usize];
            self.file.read_exact_at(&mut payload, start)?;
            *bytes = payload.into();
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tribunal_records::{BatchBuilder, BatchOptions, Compression, Header};

    use super::*;

    fn batch(options: BatchOptions, codec: Compression) -> Bytes {
        let mut builder = BatchBuilder::new(options);
        let headers = [Header::new("token", Some("secret header".into())), Header::new("empty", None)];
        for value in [Some(&b"secret value"[..]), Some(b"secret value"), Some(b""), Some(b"0"), None] {
            builder.append(5, Some(b"secret key"), value, &headers);
        }
        Batch::validated(builder.build()).unwrap().compressed(codec).bytes
    }

    fn records(bytes: &Bytes) -> Vec<Record> {
        records_of(&Batch::validated(bytes.clone()).unwrap()).unwrap()
    }

    #[test]
    fn clients_get_back_what_brokers_never_had() {
        for codec in [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd] {
            for values in [Values::Hash, Values::None] {
                let (vault, sent) = (Vault::new(values).unwrap().unwrap(), batch(BatchOptions::default(), codec));
                let hidden = vault.hide_batch(&sent).unwrap().unwrap();
                let kept = records(&hidden);
                assert!(!format!("{kept:?}").contains("secret"), "{kept:?}");
                assert_eq!(kept[0].key, kept[1].key);
                assert_eq!(kept[0].value == kept[1].value, values == Values::Hash);
                assert_eq!((kept[0].value.as_ref().unwrap().len(), &kept[4].value), (12, &None));
                assert_eq!(records(&vault.reveal_batches(&hidden).unwrap()), records(&sent));
            }
        }
    }

    #[test]
    fn a_retry_of_an_idempotent_producer_is_the_same_batch() {
        let vault = Vault::new(Values::None).unwrap().unwrap();
        let options = BatchOptions { producer_id: 7, producer_epoch: 0, base_sequence: 0, ..BatchOptions::default() };
        let sent = batch(options, Compression::None);
        assert_eq!(vault.hide_batch(&sent).unwrap().unwrap(), vault.hide_batch(&sent).unwrap().unwrap());
    }

    #[test]
    fn a_damaged_batch_is_not_passed_on() {
        let vault = Vault::new(Values::Hash).unwrap().unwrap();
        let sent = batch(BatchOptions::default(), Compression::None);
        assert_eq!(vault.hide_batch(&sent.slice(..sent.len() - 1)).unwrap(), None);
        assert_eq!(vault.hide_batch(&[&sent[..], b"secret"].concat().into()).unwrap(), None);
    }
}
