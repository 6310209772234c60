// A kafkajs service that copies orders with the guarantee in GUARANTEE. After an error it exits, and is started again.
const { Kafka, Partitioners, logLevel } = require("kafkajs");

const EXACTLY_ONCE = process.env.GUARANTEE === "exactly-once";
const kafka = new Kafka({ brokers: (process.env.KAFKA_BOOTSTRAP_SERVERS ?? "").split(","), logLevel: logLevel.ERROR });
const transactional = EXACTLY_ONCE ? { transactionalId: "relay-0", idempotent: true, maxInFlightRequests: 1 } : {};
const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, ...transactional });
const consumer = kafka.consumer({ groupId: "relay", maxWaitTimeInMs: 200 });

/** @typedef {{topic: string, partition: number, messages: {key: Buffer, value: Buffer}[], lastOffset(): string}} Batch */

/** @param {unknown} error */
function exit(error) {
  console.error(error);
  process.exit(1);
}

/** @param {Batch} batch */
async function copy(batch) {
  const copies = { topic: "copies", messages: batch.messages.map(({ key, value }) => ({ key, value })) };
  if (!EXACTLY_ONCE) return producer.send(copies);
  const transaction = await producer.transaction();
  await transaction.send(copies);
  const partitions = [{ partition: batch.partition, offset: String(Number(batch.lastOffset()) + 1) }];
  await transaction.sendOffsets({ consumerGroupId: "relay", topics: [{ topic: batch.topic, partitions }] });
  return transaction.commit();
}

async function main() {
  await producer.connect();
  // This ends the previous process's transaction before the offsets are read.
  if (EXACTLY_ONCE) await (await producer.transaction()).abort();
  consumer.on(consumer.events.CRASH, exit);
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  /** @param {{batch: Batch}} payload */
  const eachBatch = ({ batch }) => copy(batch).catch(exit);
  await consumer.run({ autoCommit: !EXACTLY_ONCE, eachBatch });
}

main().catch(exit);
