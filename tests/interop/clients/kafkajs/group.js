// The commands `load`, `member` and `transact` of clients/python/line.py.
'use strict';
const ConsumerGroup = require('kafkajs/src/consumer/consumerGroup');

const SESSION_MS = 6_000;
const HEARTBEAT_MS = 1_000;
const TRANSACTION_MS = 10_000;
const ABORTED = 5;
// The library gives up after some retries. A judge decides itself how long something may take.
const RETRY = { retries: 1_000_000, initialRetryTime: 100, maxRetryTime: 500 };

const event = (kind, fields) => console.log(JSON.stringify({ at: Date.now() / 1000, event: kind, ...fields }));

// The library does not retry its first requests if their broker dies, and on a busy machine a fault may come that early.
async function insist(begin) {
  for (;;) {
    try {
      return await begin();
    } catch (error) {
      if (!error.retriable) throw error;
      await new Promise((resolve) => setTimeout(resolve, RETRY.initialRetryTime));
    }
  }
}

// The records of a partition that are due together are one request, and the next one waits for its answer. The library may
// reorder requests; and if one of several brokers fails, it also repeats what is on its way to the others, as new records.
async function load(kafka, args) {
  const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1, retry: RETRY });
  await insist(() => producer.connect());
  const partitions = args.partitions.split(',').map(Number);
  const [rate, count] = [Number(args.rate), Number(args.rate) * Number(args.seconds)];
  const start = Date.now();
  for (let sent = 0; sent < count; ) {
    const due = Math.min(count, Math.floor(((Date.now() - start) * rate) / 1000));
    if (due === sent) {
      await new Promise((resolve) => setTimeout(resolve, 5));
      continue;
    }
    const messages = [];
    for (; sent < due; sent++) {
      messages.push({ partition: partitions[sent % partitions.length], value: `${args.prefix}${sent}` });
    }
    for (const partition of partitions) {
      const part = messages.filter((message) => message.partition === partition);
      if (part.length) {
        const [{ baseOffset }] = await producer.send({ topic: args.topic, acks: -1, messages: part });
        part.forEach(({ value }, i) => console.log(partition, Number(baseOffset) + i, value));
      }
    }
  }
  await producer.disconnect();
}

// A consumer looks for its coordinator anew only once it has given up and starts over.
const consumerOf = (kafka, args) =>
  kafka.consumer({
    groupId: args.group, sessionTimeout: SESSION_MS, heartbeatInterval: HEARTBEAT_MS, maxWaitTimeInMs: 200,
    retry: { retries: 5, initialRetryTime: 100, maxRetryTime: 500, restartOnFailure: async () => true },
  });

async function member(kafka, args) {
  const consumer = consumerOf(kafka, args);
  let owned = [];
  let heard;
  const release = (kind) => {
    if (owned.length) {
      event(kind, { partitions: owned, heard });
    }
    owned = [];
  };
  // When the library stops or crashes, it leaves the group before it tells anybody.
  const { leave } = ConsumerGroup.prototype;
  ConsumerGroup.prototype.leave = function () {
    release('lost');
    return leave.call(this);
  };
  consumer.on(consumer.events.HEARTBEAT, ({ timestamp }) => (heard = timestamp / 1000));
  consumer.on(consumer.events.REBALANCING, () => release('revoked'));
  consumer.on(consumer.events.CRASH, ({ payload }) => {
    release('lost');
    // The library stops for good if a commit by hand is the first to learn that the coordinator has forgotten the member: it
    // wraps the error, and does not know it then.
    if (!payload.restart) {
      start();
    }
  });
  consumer.on(consumer.events.GROUP_JOIN, ({ payload, timestamp }) => {
    // The library does not say when the coordinator has forgotten the member.
    release('lost');
    heard = timestamp / 1000;
    owned = payload.memberAssignment[args.topic] ?? [];
    event('assigned', { partitions: owned });
  });
  const eachBatch = async ({ batch: { partition, messages }, heartbeat }) => {
    const offsets = messages.map(({ offset }) => Number(offset));
    for (let from = 0, i = 1; i <= offsets.length; i++) {
      if (i === offsets.length || offsets[i] !== offsets[i - 1] + 1) {
        event('read', { partition, first: offsets[from], last: offsets[i - 1] });
        from = i;
      }
    }
    const next = offsets[offsets.length - 1] + 1;
    event('commit', { offsets: { [partition]: next } });
    try {
      await consumer.commitOffsets([{ topic: args.topic, partition, offset: String(next) }]);
      event('committed', {});
    } catch (error) {
      event('failed', { why: `${error.type}: ${error.message}` });
      throw error;
    }
    await heartbeat();
  };
  const start = async () => {
    await consumer.connect();
    await consumer.run({ autoCommit: false, eachBatch });
  };
  await insist(() => consumer.subscribe({ topics: [args.topic], fromBeginning: true }));
  await start();
  process.on('SIGTERM', async () => {
    await consumer.stop();
    event('leaving', {});
    await consumer.disconnect();
    process.exit(0);
  });
}

async function transact(kafka, args) {
  const consumer = consumerOf(kafka, args);
  let producer = null;
  let count = 0;

  // Returns whether the transaction is committed.
  const attempt = async (partition, messages) => {
    if (producer === null) {
      producer = kafka.producer({
        transactionalId: args.id, idempotent: true, maxInFlightRequests: 1, transactionTimeout: TRANSACTION_MS, retry: RETRY,
      });
      await producer.connect();
    }
    const aborts = ++count % ABORTED === 0;
    const transaction = await producer.transaction();
    try {
      const values = messages.map(({ offset }) => ({ partition, value: `${aborts ? 'x' : ''}${partition}:${offset}` }));
      await transaction.send({ topic: args.to, acks: -1, messages: values });
      if (aborts) {
        await transaction.abort();
        event('transaction', { outcome: 'aborted' });
        return false;
      }
      const offset = String(Number(messages[messages.length - 1].offset) + 1);
      const topics = [{ topic: args.topic, partitions: [{ partition, offset }] }];
      await transaction.sendOffsets({ consumerGroupId: args.group, topics });
      await transaction.commit();
      event('transaction', { outcome: 'committed' });
      return true;
    } catch (error) {
      event('transaction', { outcome: 'failed', why: `${error.type}: ${error.message}` });
      await transaction.abort();
      return false;
    }
  };

  await consumer.connect();
  await consumer.subscribe({ topics: [args.topic], fromBeginning: true });
  await consumer.run({
    autoCommit: false,
    eachBatch: async ({ batch: { partition, messages }, heartbeat }) => {
      for (let done = false; !done; ) {
        await heartbeat();
        try {
          done = await attempt(partition, messages);
        } catch (error) {
          // The outcome is unknown. A new producer ends the transaction, and the group knows the committed offset.
          event('transaction', { outcome: 'failed', why: `${error.type}: ${error.message}` });
          process.exit(3);
        }
      }
    },
  });
}

module.exports = { load, member, transact };
