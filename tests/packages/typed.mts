// The installed npm package, imported from TypeScript. .ci/packages.sh compiles and runs this outside the checkout.
import assert from "node:assert";
import test from "node:test";
import { type Cluster, start } from "tribunal-kafka";

test("the declarations match the module", async (t) => {
  const cluster: Cluster = await start(t, "--brokers=2");
  assert.equal((await cluster.state()).brokers.length, 2);
  // @ts-expect-error A fault is a string.
  await assert.rejects(cluster.inject(1));
});
