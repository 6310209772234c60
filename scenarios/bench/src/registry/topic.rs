//! Fills `_schemas` with records as Confluent's registry writes them.

use std::io::{Read, Write};
use std::net::TcpStream;

use bytes::Bytes;
use tribunal_protocol::messages::produce_request::{PartitionProduceData, ProduceRequest, TopicProduceData};
use tribunal_protocol::{Frames, RequestBody, ResponseBody, decode_response, encode_request};
use tribunal_records::{BatchBuilder, BatchOptions};

use super::{BenchError, RegistryError, failed};

/// The version of the requests.
const PRODUCE: i16 = 9;
/// The number of schemas in a batch, which is smaller than a broker's limit of 1 MiB.
const BATCH: i32 = 2_000;
const MAX_ANSWER: usize = 1 << 20;

/// Writes schemas with the ids from 1 to `count`, each in a subject of its own.
pub(super) fn fill(broker: &str, count: i32) -> Result<(), BenchError> {
    let mut broker = TcpStream::connect(broker).map_err(failed)?;
    for first in (1..=count).step_by(BATCH as usize) {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        for id in first..(first + BATCH).min(count + 1) {
            let (key, value) = record(id);
            batch.append(1, Some(key.as_bytes()), Some(value.as_bytes()), &[]);
        }
        produce(&mut broker, batch.build())?;
    }
    Ok(())
}

fn record(id: i32) -> (String, String) {
    let fields = r#"[{\"name\":\"item\",\"type\":\"string\"},{\"name\":\"count\",\"type\":\"int\"}]"#;
    let schema = format!(r#"{{\"type\":\"record\",\"name\":\"Order{id}\",\"fields\":{fields}}}"#);
    let key = format!(r#"{{"keytype":"SCHEMA","subject":"orders-{id}-value","version":1,"magic":1}}"#);
    let value =
        format!(r#"{{"subject":"orders-{id}-value","version":1,"id":{id},"schema":"{schema}","deleted":false}}"#);
    (key, value)
}

fn produce(broker: &mut TcpStream, batch: Bytes) -> Result<(), BenchError> {
    let partition = PartitionProduceData { index: 0, records: Some(batch) };
    let topic = TopicProduceData { name: "_schemas".into(), partition_data: vec![partition], ..Default::default() };
    let request: RequestBody =
        ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data: vec![topic], ..Default::default() }.into();
    broker.write_all(&encode_request(0, None, PRODUCE, &request).map_err(failed)?).map_err(failed)?;
    let mut frames = Frames::new(MAX_ANSWER);
    let answer = loop {
        if let Some(answer) = frames.next_frame().map_err(failed)? {
            break answer;
        }
        let mut received = [0; 4_096];
        match broker.read(&mut received).map_err(failed)? {
            0 => return Err(failed(RegistryError::Disconnected)),
            length => frames.received().extend_from_slice(&received[..length]),
        }
    };
    let (_, ResponseBody::Produce(answer)) = decode_response(answer, request.api_key(), PRODUCE).map_err(failed)?
    else {
        return Err(failed(RegistryError::OtherResponse));
    };
    let mut answers = answer.responses.iter().flat_map(|topic| &topic.partition_responses);
    match answers.find(|partition| partition.error_code != 0) {
        Some(refused) => Err(failed(RegistryError::Refused { error_code: refused.error_code })),
        None => Ok(()),
    }
}
