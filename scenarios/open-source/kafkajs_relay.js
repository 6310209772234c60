// Copies the topic `in` to both partitions of the topic `out` with KafkaJS, in one send per batch.
const { Kafka } = require("kafkajs");

/** @returns {Promise<void>} */
async function main() {
  const kafka = new Kafka({ brokers: String(process.env.KAFKA_BOOTSTRAP_SERVERS).split(",") });
  const consumer = kafka.consumer({ groupId: "relay" });
  const producer = kafka.producer();
  await producer.connect();
  await consumer.connect();
  await consumer.subscribe({ topic: "in", fromBeginning: true });
  await consumer.run({
    /** @param {{ batch: { messages: { value: Buffer }[] } }} fetched */
    async eachBatch({ batch }) {
      const messages = batch.messages.map(({ value }, index) => ({ value, partition: index % 2 }));
      const reports = await producer.send({ topic: "out", messages });
      console.log(`send resolved: records ${messages.length}, partitions ${reports.length}`);
    },
  });
}

main();
