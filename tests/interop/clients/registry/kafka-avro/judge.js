// kafka-avro, as a judge of the registry. The command line is that of ../confluent.py, for Avro only.

const fs = require("fs");
const { parseArgs } = require("util");
const KafkaAvro = require("kafka-avro");

const SCHEMA = JSON.stringify({
  type: "record", name: "Order", namespace: "shop",
  fields: [{ name: "item", type: "string" }, { name: "count", type: "int" }],
});

// kafka-avro registers nothing itself.
async function register(url, topic) {
  const headers = { "Content-Type": "application/vnd.schemaregistry.v1+json" };
  const body = JSON.stringify({ schema: SCHEMA });
  const answer = await fetch(`${url}/subjects/${topic}-value/versions`, { method: "POST", headers, body });
  if (!answer.ok) throw new Error(`the schema is refused: ${await answer.text()}`);
}

async function write({ topic }, avro) {
  const orders = fs.readFileSync(0, "utf8").split("\n").filter(Boolean).map((line) => JSON.parse(line));
  const producer = await avro.getProducer({ dr_cb: true });
  let missing = orders.length;
  const delivered = new Promise((done, fail) => {
    producer.on("delivery-report", (error) => {
      if (error) fail(error);
      else if ((missing -= 1) === 0) done();
    });
  });
  producer.setPollInterval(20);
  for (const order of orders) producer.produce(topic, 0, order, null);
  await delivered;
}

async function read({ topic }, avro) {
  const group = { "group.id": `kafka-avro-${process.pid}`, "enable.auto.commit": false };
  const consumer = await avro.getConsumer(group, { "auto.offset.reset": "earliest" });
  await new Promise((done, fail) => consumer.connect({}, (error) => (error ? fail(error) : done())));
  const high = await new Promise((done, fail) => {
    consumer.queryWatermarkOffsets(topic, 0, 10_000, (error, offsets) => (error ? fail(error) : done(offsets.highOffset)));
  });
  await new Promise((done) => {
    consumer.on("data", ({ parsed, offset }) => {
      console.log(JSON.stringify({ count: parsed.count, item: parsed.item }));
      if (offset + 1 >= high) done();
    });
    consumer.subscribe([topic]);
    consumer.consume();
  });
}

async function main() {
  const text = { type: "string" };
  const options = { registry: text, bootstrap: text, topic: text, format: text };
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  await register(values.registry, values.topic);
  // The topic has records of several versions, and kafka-avro otherwise loads only the latest.
  const avro = new KafkaAvro({ kafkaBroker: values.bootstrap, fetchAllVersions: true, schemaRegistry: values.registry, topics: [values.topic] });
  // The option of this name has no effect in version 3.2.0.
  avro.setShouldFailWhenSchemaIsMissing(true);
  await avro.init();
  await { write, read }[positionals[0]](values, avro);
}

main().then(
  () => process.exit(0),
  (error) => {
    console.error(error);
    process.exit(1);
  },
);
