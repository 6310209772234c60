// A Testcontainers suite that knows nothing of Tribunal. The planted bug: the producer of orders is not idempotent.
const assert = require("node:assert");
const { test } = require("node:test");
const { KafkaContainer } = require("@testcontainers/kafka");
const { PostgreSqlContainer } = require("@testcontainers/postgresql");
const { Kafka } = require("kafkajs");
const { Client } = require("pg");

test("the database has its name", async () => {
  const server = await new PostgreSqlContainer("postgres:16").withDatabase("shop").start();
  const db = new Client(server.getConnectionUri());
  await db.connect();
  assert.deepEqual((await db.query("SELECT current_database() AS name")).rows, [{ name: "shop" }]);
  await db.end();
  await server.stop();
});

test("every order arrives once", async (context) => {
  const server = await new KafkaContainer("confluentinc/cp-kafka:7.6.0").start();
  const kafka = new Kafka({ brokers: [`${server.getHost()}:${server.getMappedPort(9093)}`], logLevel: 0, retry: { retries: 12 } });
  const [producer, admin] = [kafka.producer(), kafka.admin()];
  context.after(() => Promise.all([producer.disconnect(), admin.disconnect()]).then(() => server.stop()));
  await Promise.all([producer.connect(), admin.connect()]);
  for (const value of "abc") await producer.send({ topic: "orders", messages: [{ value }] });
  const ends = () => admin.fetchTopicOffsets("orders").catch(() => new Promise((go) => setTimeout(go, 1000)).then(ends));
  assert.equal((await ends())[0].high, "3");
});
