//! The requests of clients: how many there were, how long their answers took, and which errors these had.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use tribunal_contract::SortedMap;
use tribunal_host::lock;
use tribunal_protocol::{ApiKey, ResponseBody};

/// The number of seconds whose latencies are kept.
const RECENT: u64 = 10;

/// What the brokers of a process have answered to clients.
#[derive(Debug)]
pub struct Traffic {
    began: Instant,
    apis: Mutex<SortedMap<ApiKey, Counts>>,
}

#[derive(Debug, Default)]
struct Counts {
    requests: u64,
    errors: BTreeMap<i16, u64>,
    /// The latencies of each recent second, in microseconds.
    seconds: VecDeque<(u64, Histogram<u32>)>,
}

/// The answers of one API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answered {
    /// The API.
    pub api: ApiKey,
    /// The number of answers so far.
    pub requests: u64,
    /// How often each error code was in them. An answer about several partitions may have several.
    pub errors: BTreeMap<i16, u64>,
    /// The median, the 99th percentile and the maximum of the times between a request and its answer in the last 10 s, exact
    /// to 1 %. `None` if there was no answer.
    pub latency: Option<[Duration; 3]>,
}

impl Default for Traffic {
    fn default() -> Traffic {
        Traffic { began: Instant::now(), apis: Mutex::default() }
    }
}

impl Traffic {
    /// Notes the answer to a request that the broker took up at `asked`.
    pub fn note(&self, answer: &ResponseBody, asked: Instant, now: Instant) {
        let second = (now - self.began).as_secs();
        let mut apis = lock(&self.apis);
        let Counts { requests, errors, seconds } = apis.entry(answer.api_key()).or_default();
        *requests += 1;
        answer.for_each_error(&mut |code| *errors.entry(code).or_default() += 1);
        if seconds.front().is_none_or(|(last, _)| *last < second) {
            seconds.truncate(RECENT as usize - 1);
            seconds.push_front((second, histogram()));
        }
        seconds[0].1 += (now - asked).as_micros() as u64;
    }

    /// The answers of each API that has had one, by API key.
    pub fn answered(&self, now: Instant) -> Vec<Answered> {
        let second = (now - self.began).as_secs();
        let of = |(&api, counts): (&ApiKey, &Counts)| {
            let mut recent = histogram();
            counts.seconds.iter().filter(|(at, _)| at + RECENT > second).for_each(|(_, times)| recent += times);
            let at = |quantile| Duration::from_micros(recent.value_at_quantile(quantile));
            let latency = (!recent.is_empty()).then(|| [0.5, 0.99, 1.0].map(at));
            Answered { api, requests: counts.requests, errors: counts.errors.clone(), latency }
        };
        lock(&self.apis).iter().map(of).collect()
    }
}

/// A histogram that grows with its values.
fn histogram() -> Histogram<u32> {
    Histogram::new(2).expect("two digits are allowed")
}

#[cfg(test)]
mod tests {
    use tribunal_protocol::messages::ProduceResponse;
    use tribunal_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};

    use super::*;

    #[test]
    fn counts_stay_and_latencies_pass() {
        let partitions = [0, 6, 6].map(|error_code| PartitionProduceResponse { error_code, ..Default::default() });
        let topic = TopicProduceResponse { partition_responses: partitions.into(), ..Default::default() };
        let answer = ProduceResponse { responses: vec![topic], ..Default::default() }.into();
        let traffic = Traffic::default();
        let at = |seconds| traffic.began + Duration::from_secs(seconds);
        let [slow, quick] = [200, 50].map(Duration::from_micros);
        traffic.note(&answer, at(0), at(0) + slow);
        traffic.note(&answer, at(5), at(5) + quick);
        let latencies = [6, 12, 20].map(|seconds| traffic.answered(at(seconds))[0].latency);
        assert_eq!(latencies, [Some([quick, slow, slow]), Some([quick; 3]), None]);
        let all = traffic.answered(at(20));
        assert_eq!((all[0].requests, &all[0].errors), (2, &[(6, 4)].into()));
    }
}
