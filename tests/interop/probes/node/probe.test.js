const assert = require("node:assert");
const test = require("node:test");
const tribunal = require("tribunal-kafka");

test("every call", async (t) => {
  const cluster = await tribunal.start(t, ...process.env.FLAGS.split(" ").filter(Boolean));
  assert.deepStrictEqual([cluster.bootstrap, cluster.registry ?? ""], [process.env.WANT_BOOTSTRAP, process.env.WANT_REGISTRY]);
  await cluster.inject("pause = { broker = 1 }");
  await cluster.heal();
  await cluster.waitFor("leader a&b/0");
  assert.ok((await cluster.state()).brokers);
});
