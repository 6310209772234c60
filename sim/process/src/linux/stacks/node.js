// Runs inside a user's Node, and prints its stack and its waiting async functions in the form of a JVM's thread dump.
// A function that awaits is on no stack, and only a snapshot of the heap shows it.
"use strict";
{
  Object.assign(Error, { stackTraceLimit: 64, prepareStackTrace: undefined });
  const frames = (new Error().stack ?? "").split("\n").slice(2).map((frame) => `\t${frame.trim()}\n`);
  /** @type {(name: string) => any} */
  const load = (name) => process.getBuiltinModule?.(name) ?? process.mainModule?.require(name);
  /** @type {(text: string) => void} */
  const print = Reflect.get(process, "_rawDebug");
  print(`\n"main thread"\n${frames.join("")}`);
  try {
    const file = load("v8").writeHeapSnapshot("/tribunal-tmp/stacks.heapsnapshot");
    const { snapshot: { meta }, nodes, edges, locations, strings } = JSON.parse(load("fs").readFileSync(file, "utf8"));
    const size = meta.node_fields.length, counts = meta.node_fields.indexOf("edge_count"), starts = [0];
    for (let node = 0; node < nodes.length; node += size) starts.push(starts[node / size] + 3 * nodes[node + counts]);
    /** @type {(node: number, name: string) => number} */
    const follow = (node, name) => {
      for (let edge = starts[node / size]; edge < starts[node / size + 1]; edge += 3) {
        if (meta.edge_types[0][edges[edge]] === "internal" && strings[edges[edge + 1]].startsWith(name)) return edges[edge + 2];
      }
      return NaN;
    };
    const waiting = [];
    for (let at = 0; at < locations.length; at += meta.location_fields.length) {
      const node = locations[at], shared = follow(follow(node, "function"), "shared");
      const [name, script] = [shared, follow(follow(shared, "script"), "name")].map((one) => strings[nodes[one + 1]]);
      if (script) waiting.push(`\tat ${name || "<anonymous>"} (${script}:${locations[at + meta.location_fields.indexOf("line")] + 1})\n`);
    }
    print(`"async functions that wait, each with its first line"\n${[...new Set(waiting)].join("")}`);
  } finally {
    print("end of the stacks");
  }
}
