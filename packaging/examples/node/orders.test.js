const assert = require("node:assert");
const test = require("node:test");
const { Kafka } = require("kafkajs");
const tribunal = require("tribunal-kafka");

test("every order survives a crash", async (t) => {
  const cluster = await tribunal.start(t, "--brokers", "3", "--create", "orders:1:3");
  const kafka = new Kafka({ brokers: cluster.bootstrap.split(","), retry: { retries: 30, maxRetryTime: 500 } });
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  for (let n = 0; n < 200; n++) {
    if (n === 100) await cluster.inject('crash = { broker = "leader:orders/0" }\nrestart_after = "1s"');
    await producer.send({ topic: "orders", messages: [{ value: `${n}` }] });
  }
  await producer.disconnect();
  await cluster.waitFor("in-sync");

  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 500 });
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  const orders = [];
  await new Promise((resolve) =>
    consumer.run({
      eachMessage: async ({ message }) => {
        if (orders.push(Number(message.value)) === 200) resolve();
      },
    }),
  );
  await consumer.disconnect();
  assert.deepStrictEqual(orders, Array.from({ length: 200 }, (_, n) => n));
});
