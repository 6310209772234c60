// Real Kafka brokers that a test of node:test can break. Copy this file beside your tests.
//
//   test("…", async (t) => {
//     const cluster = await tribunal.start(t, "--brokers", "3", "--create", "orders:3:3");
//
// It runs the program `tribunal` of PATH, or of the environment variable TRIBUNAL, and needs only Node.js 20.12 or later.

const { spawn } = require("node:child_process");
const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const { setTimeout: sleep } = require("node:timers/promises");

// What `serve` says once clients can connect.
const READY = /^ready: .* bootstrap\.servers=(\S+), .*console=(http:\S+)\/\n/m;
// A crash is noticed after 2 s instead of 9 s, and a group's first member gets its partitions at once. Your flags come later
// and win.
const QUICK = ["broker.session.timeout.ms=2000", "broker.heartbeat.interval.ms=500", "group.initial.rebalance.delay.ms=0"];

/** Starts brokers on free ports, with flags of `tribunal serve`. They end with the test `t`. */
async function start(t, ...flags) {
  const cluster = new Cluster(t, flags);
  await cluster.ready();
  t.after(() => cluster.stop());
  return cluster;
}

/** Running brokers. `bootstrap` is their address for clients, `report` the file with all that happens. */
class Cluster {
  constructor(t, flags) {
    this.test = t;
    this.program = process.env.TRIBUNAL || "tribunal";
    this.report = path.join(fs.mkdtempSync(path.join(os.tmpdir(), "tribunal-")), "report.log");
    const listen = flags.includes("--listen") ? [] : ["--listen", "127.0.0.1:0"];
    const settings = QUICK.map((setting) => `--config=${setting}`);
    const file = fs.openSync(this.report, "w");
    // The brokers end with `cat`, and `cat` ends with this process, however that ends.
    this.process = spawn(this.program, ["serve", "--console", "127.0.0.1:0", ...listen, ...settings, ...flags, "--", "cat"], {
      stdio: ["pipe", "ignore", file],
    });
    fs.closeSync(file);
    this.ended = new Promise((resolve) => {
      this.process.on("error", (error) => resolve(error));
      this.process.on("exit", (code, signal) => resolve(code ?? signal));
    });
  }

  async ready() {
    let ready;
    while (!(ready = READY.exec(this.said()))) {
      const end = await Promise.race([this.ended, sleep(10)]);
      if (end instanceof Error) {
        this.forget();
        throw new Error(`cannot run ${this.program}: ${end.message}; set TRIBUNAL to the path of \`tribunal\``);
      }
      if (end !== undefined) throw await this.failure();
    }
    [, this.bootstrap, this.console] = ready;
  }

  /** Lets a fault begin: the keys of a `[[fault]]`, such as `crash = { broker = "leader:orders/0" }`. */
  inject(fault) {
    return this.ask("POST", "/faults", fault);
  }

  /** Ends every fault. Brokers that are down start again. */
  heal() {
    return this.ask("DELETE", "/faults");
  }

  /** Waits for a condition, such as `in-sync`, `leader orders/0` or `lag billing 0`. */
  waitFor(condition, within = "30s") {
    return this.ask("GET", `/wait?until=${encodeURIComponent(condition)}&within=${within}`);
  }

  /** Brokers, topics, groups and faults. */
  state() {
    return this.ask("GET", "/state");
  }

  /** Ends the brokers. Fails if they broke a promise. The report stays if the test has failed. */
  async stop() {
    const failed = !this.test.passed;
    const state = failed && this.process.exitCode === null && (await this.state());
    this.process.stdin.end();
    if ((await this.ended) !== 0) throw await this.failure();
    this.said().match(/^warning: .*/gm)?.forEach((line) => this.test.diagnostic(line));
    if (!failed) return this.forget();
    fs.appendFileSync(this.report, JSON.stringify(state, null, 1));
    this.test.diagnostic(`report of the brokers: ${this.report}`);
  }

  async ask(method, where, body) {
    let response, answer;
    try {
      response = await fetch(this.console + where, { method, body });
      answer = await response.json();
    } catch {
      throw await this.failure();
    }
    if (!response.ok) throw new Error(`${answer.error}\nreport of the brokers: ${this.report}`);
    return answer;
  }

  said() {
    return fs.readFileSync(this.report, "utf8");
  }

  async failure() {
    const last = this.said().trimEnd().split("\n").slice(-10).join("\n");
    return new Error(`\`tribunal serve\` ended with ${await this.ended}:\n${last}\nreport of the brokers: ${this.report}`);
  }

  forget() {
    fs.rmSync(path.dirname(this.report), { recursive: true });
  }
}

module.exports = { start };
