// Publishes a parcel's status changes with kafkajs, and checks their order.
//
// Mistake: a send starts before the previous one has ended, so a retried one is overtaken.
const assert = require("node:assert");
const { setTimeout: sleep } = require("node:timers/promises");
const { FIXED, consume, producer } = require("./kafka.js");

const STATUSES = ["ordered", "paid", "packed", "shipped", "delivered"];

/** @returns {Promise<void>} */
async function main() {
  await producer.connect();
  const [first, ...updates] = STATUSES.map((value) => ({ topic: "parcels", messages: [{ key: "parcel-1", value }] }));
  await producer.send(first);
  const sends = [];
  for (const update of updates) {
    const sent = producer.send(update);
    sends.push(sent);
    if (FIXED) await sent;
    await sleep(100);
  }
  await Promise.all(sends);
  await producer.disconnect();

  const seen = new Set();
  await consume("parcels", "tracking", (status) => seen.add(status).size === STATUSES.length);
  assert.deepStrictEqual([...seen], STATUSES);
}

// After a reconnect, kafkajs can keep the process alive despite disconnect().
main().then(() => process.exit(0));
