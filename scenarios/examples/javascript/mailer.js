// Mails a receipt for each purchase with kafkajs, and checks that nobody gets two.
//
// Mistake: delivery is at least once, but the handler's side effect is not idempotent.
const assert = require("node:assert");
const { FIXED, consume, producer } = require("./kafka.js");

/** @returns {Promise<void>} */
async function main() {
  const purchases = Array.from({ length: 20 }, (_, n) => `purchase-${n}`);
  await producer.connect();
  await producer.send({ topic: "purchases", messages: purchases.map((value) => ({ value })) });
  await producer.disconnect();

  /** @type {string[]} */
  const mailed = [];
  await consume("purchases", "mailer", (purchase) => {
    if (!(FIXED && mailed.includes(purchase))) mailed.push(purchase);
    return purchase === purchases.at(-1);
  });
  assert.strictEqual(mailed.length, purchases.length, `${mailed.length} receipts for ${purchases.length} purchases`);
}

// After a reconnect, kafkajs can keep the process alive despite disconnect().
main().then(() => process.exit(0));
