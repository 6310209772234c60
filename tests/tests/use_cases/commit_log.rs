//! A commit log: a key-value store whose replicas apply one partition. Reads go through the log like writes, so the store is
//! linearizable. stateright's tester checks that, key by key.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use stateright::semantics::register::{Register, RegisterOp, RegisterRet};
use stateright::semantics::{ConsistencyTester, LinearizabilityTester};
use tribunal::testing::app::{Context, Error, Producer, ProducerRecord, Reader, Span};

use super::audit::audit;
use super::{Compared, assert_found, key, trials};

const KEYS: [&str; 6] = ["flags", "leader", "limits", "owner", "routes", "schema"];
/// The record of a read. Any other one is a write.
const READ: &str = "read";

struct Replica {
    producer: Producer,
    reader: Reader,
    values: BTreeMap<String, String>,
}

impl Replica {
    /// Appends an operation and applies the log. Returns its offset, and the value that the key has there.
    async fn execute(&mut self, name: &'static str, operation: String) -> Result<(i64, String), Error> {
        let offset = self.producer.send(ProducerRecord::new("log", operation).with_key(name)).await?.offset;
        let mut answer = None;
        loop {
            for record in self.reader.poll(Span::from_millis(500)).await? {
                if record.text() != READ {
                    self.values.insert(key(&record), record.text().to_owned());
                }
                if record.offset == offset {
                    answer = Some(self.get(name));
                }
            }
            if let Some(answer) = answer {
                return Ok((offset, answer));
            }
        }
    }

    fn get(&self, name: &str) -> String {
        self.values.get(name).cloned().unwrap_or_default()
    }
}

type Histories = Rc<RefCell<[LinearizabilityTester<u32, Register<String>>; KEYS.len()]>>;

/// A replica with its client, who reads and writes at random.
async fn client(ctx: Context, id: u32, reads_locally: bool, histories: Histories) -> Result<(), Error> {
    let mut replica = Replica { producer: ctx.producer(), reader: ctx.reader(&[("log", 0)]), values: BTreeMap::new() };
    for number in 0..40 {
        let (which, value) = (ctx.random() as usize % KEYS.len(), format!("v{id}.{number}"));
        let operation = if ctx.random().is_multiple_of(2) { RegisterOp::Write(value) } else { RegisterOp::Read };
        histories.borrow_mut()[which].on_invoke(id, operation.clone()).expect("one operation at a time");
        let returned = match operation {
            RegisterOp::Write(value) => replica.execute(KEYS[which], value).await.map(|_| RegisterRet::WriteOk)?,
            RegisterOp::Read if reads_locally => RegisterRet::ReadOk(replica.get(KEYS[which])),
            RegisterOp::Read => {
                let (offset, value) = replica.execute(KEYS[which], READ.to_owned()).await?;
                replica.producer.send(ProducerRecord::new("answers", format!("{offset} {value}"))).await?;
                RegisterRet::ReadOk(value)
            }
        };
        histories.borrow_mut()[which].on_return(id, returned).expect("an operation was invoked");
        ctx.sleep(Span::from_millis(ctx.random() % 80)).await;
    }
    Ok(())
}

async fn store(ctx: Context, reads_locally: bool, compared: Compared) -> Result<(), Error> {
    let histories = Rc::new(RefCell::new(KEYS.map(|_| LinearizabilityTester::new(Register(String::new())))));
    for client in [0, 1, 2].map(|id| ctx.spawn(client(ctx.clone(), id, reads_locally, histories.clone()))) {
        client.await?;
    }
    for (name, history) in KEYS.iter().zip(&*histories.borrow()) {
        assert!(history.is_consistent(), "the history of {name} is not linearizable");
    }
    audit(&ctx, &[("log", 1), ("answers", 1)], include_str!("commit-log.sql")).await?;
    compared.note();
    Ok(())
}

#[test]
fn a_store_on_one_partition_is_linearizable() {
    let compared = Compared::default();
    let count = compared.clone();
    compared.in_all_runs_of(trials("commit-log", move |ctx| store(ctx, false, count.clone())));
}

#[test]
fn a_store_that_reads_without_the_log_is_found() {
    assert_found(trials("commit-log", |ctx| store(ctx, true, Compared::default())), "is not linearizable");
}
