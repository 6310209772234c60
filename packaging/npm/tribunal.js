// Kafka brokers for node:test, with fault injection. This file also works alone, copied beside your tests.
//
//   test("…", async (t) => {
//     const cluster = await tribunal.start(t, "--brokers", "3", "--create", "orders:3:3");
//
// It needs Node.js 26 or later. Environment: TRIBUNAL names the binary, TRIBUNAL_TIMEOUT limits each wait (seconds), and
// TRIBUNAL_CONSOLE attaches to a running cluster. TRIBUNAL_WORLD is the default for `--world`, such as `processes` or `kafka:4.1.1`.

const { spawn } = require("node:child_process");
const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const { setTimeout: sleep } = require("node:timers/promises");

/**
 * The part of node:test's context that a cluster uses.
 * @typedef {{ after(hook: () => Promise<void>): void, diagnostic(message: string): void, readonly passed?: boolean }} TestContext
 */

// `serve` prints this line once clients can connect.
const READY = /^ready: .* bootstrap\.servers=(\S+), (?:schema\.registry\.url=(\S+), )?.*console=(http:[^\s,]+).*\n/m;

/**
 * Starts brokers on free ports, with flags of `tribunal serve`. They stop with the test `t`.
 * @param {TestContext} t
 * @param {...string} flags
 * @returns {Promise<Cluster>}
 */
async function start(t, ...flags) {
  const cluster = new Cluster(t, flags.map(String));
  await cluster.ready();
  t.after(() => cluster.stop());
  return cluster;
}

/**
 * The binary to run: TRIBUNAL, or else the package's, or else the one on PATH.
 * @returns {string}
 */
function program() {
  const packaged = path.join(__dirname, "bin", "tribunal");
  return process.env.TRIBUNAL || (fs.existsSync(packaged) ? packaged : "tribunal");
}

/** Running brokers. `start` creates them. */
class Cluster {
  /** The brokers' addresses, separated by commas. */
  bootstrap = "";
  /** @type {string | undefined} The schema registry's URL, if there is one. */
  registry;
  /** The console's URL, without a path. */
  console = "";
  /** The log of faults and violations. It is empty for an attached cluster. */
  report = "";
  /**
   * @private
   * @type {import("node:child_process").ChildProcess | undefined}
   */
  process;
  /** @type {Promise<Error | number | string | null> | undefined} */
  #ended;
  /** @type {Promise<void>} */
  #ready;
  /** @type {Record<string, string>} */
  #headers = {};
  /** @type {number} In milliseconds. */
  #timeout;

  /**
   * @param {TestContext} t
   * @param {string[]} flags
   */
  constructor(t, flags) {
    this.test = t;
    // The first start of a Kafka release downloads it.
    const timeout = process.env.TRIBUNAL_TIMEOUT || (world(flags).startsWith("kafka") ? "600" : "120");
    if (!/^[1-9]\d{0,5}$/.test(timeout)) {
      throw new Error(`TRIBUNAL_TIMEOUT is \`${timeout}\`; set it to whole seconds from 1 to 999999`);
    }
    this.#timeout = Number(timeout) * 1000;
    const url = process.env.TRIBUNAL_CONSOLE;
    this.#ready = url ? this.#attach(url, flags) : this.#spawn(flags);
  }

  /** Resolves once clients can connect. */
  ready() {
    return this.#ready;
  }

  /**
   * Injects a fault, given as the keys of a `[[fault]]`: `crash = { broker = "leader:orders/0" }`.
   * @param {string} fault
   */
  inject(fault) {
    return this.ask("POST", "/faults", fault);
  }

  /** Ends every fault. Brokers that are down start again. */
  heal() {
    return this.ask("DELETE", "/faults");
  }

  /**
   * Waits for a condition, such as `in-sync`, `leader orders/0` or `lag billing 0`.
   * @param {string} condition
   * @param {string} [within]
   */
  waitFor(condition, within = "30s") {
    return this.ask("GET", `/wait?${new URLSearchParams({ until: condition, within })}`, undefined, milliseconds(within));
  }

  /** Brokers, topics, groups and faults. */
  state() {
    return this.ask("GET", "/state");
  }

  /** Stops the brokers, unless attached. Fails if they violated a property. Keeps the report if the test failed. */
  async stop() {
    if (!this.process) return;
    const failed = !this.test.passed;
    // The brokers must stop even if their console does not respond.
    const state = failed ? await this.state().catch(() => null) : null;
    // Closing the pipe is not enough while a forked child has it open. If the write fails, the exit code says why.
    this.process.stdin?.on("error", () => null).end("\n");
    const end = await this.#exit(this.#timeout);
    if (end === undefined) throw this.#kill("stop");
    if (end !== 0) throw this.#failure(`ended with ${end}`);
    this.#log().match(/^warning: .*/gm)?.forEach((line) => this.test.diagnostic(line));
    if (!failed) return this.#removeReport();
    fs.appendFileSync(this.report, JSON.stringify(state, null, 1));
    this.test.diagnostic(`report of the brokers: ${this.report}`);
  }

  /**
   * Sends a request to the console, and returns its JSON response.
   * @param {string} method
   * @param {string} route
   * @param {string} [body]
   * @param {number} [wait] The milliseconds for which the console may hold the request.
   * @returns {Promise<Record<string, any>>}
   */
  async ask(method, route, body, wait = 0) {
    let response, text, result;
    try {
      const signal = AbortSignal.timeout(Math.min(this.#timeout + wait, 2 ** 31 - 1));
      response = await fetch(this.console + route, { method, body, headers: this.#headers, signal });
      text = await response.text();
    } catch (error) {
      // If the brokers are exiting, their log explains more than the socket error.
      const end = await this.#exit(2000);
      if (end !== undefined) throw this.#failure(`ended with ${end}`);
      const cause = (error instanceof Error && error.cause) || error;
      throw this.#error(`no response from the console at ${this.console} to ${method} ${route}: ${cause}`);
    }
    try {
      result = JSON.parse(text);
    } catch {
      result = null;
    }
    if (!response.ok || !result) throw this.#error(result?.error ?? `HTTP ${response.status}: ${text}`);
    return result;
  }

  /**
   * @param {string} url
   * @param {string[]} flags
   */
  async #attach(url, flags) {
    this.bootstrap = process.env.TRIBUNAL_BOOTSTRAP ?? "";
    this.registry = process.env.SCHEMA_REGISTRY_URL || undefined;
    if (!this.bootstrap || !url.startsWith("http://") || !URL.canParse(url)) {
      throw new Error("to attach, set TRIBUNAL_CONSOLE to http://HOST:PORT/ and TRIBUNAL_BOOTSTRAP to the brokers");
    }
    this.#useConsole(url);
    await this.ask("POST", "/attach", JSON.stringify(flags));
  }

  /** @param {string[]} flags */
  async #spawn(flags) {
    const given = flags.map((flag) => flag.split("=")[0]);
    const ports = ["--console", "--listen"].filter((flag) => !given.includes(flag)).map((flag) => `${flag}=127.0.0.1:0`);
    const chosenWorld = !given.includes("--world") && world(flags) ? [`--world=${world(flags)}`] : [];
    this.report = path.join(fs.mkdtempSync(path.join(os.tmpdir(), "tribunal-")), "report.log");
    const file = fs.openSync(this.report, "w");
    // The brokers end with `read`: at a line of input, or with this process, however that ends.
    const command = ["--", "sh", "-c", "read -r line || true"];
    const child = spawn(program(), ["serve", ...ports, ...chosenWorld, ...flags, ...command], { stdio: ["pipe", "ignore", file] });
    fs.closeSync(file);
    this.process = child;
    this.#ended = new Promise((resolve) => {
      child.on("error", resolve);
      child.on("exit", (code, signal) => resolve(code ?? signal));
    });
    const deadline = performance.now() + this.#timeout;
    let ready;
    while (!(ready = READY.exec(this.#log()))) {
      const end = await this.#exit(10);
      if (end instanceof Error) {
        this.#removeReport();
        throw new Error(`cannot run ${program()}: ${end.message}; set TRIBUNAL to the path of \`tribunal\``);
      }
      if (end !== undefined) throw this.#failure(`ended with ${end}`);
      if (performance.now() > deadline) throw this.#kill("start");
    }
    [, this.bootstrap, this.registry] = ready;
    this.#useConsole(ready[3]);
  }

  /** @param {string} url */
  #useConsole(url) {
    const { origin, searchParams } = new URL(url);
    this.console = origin;
    if (searchParams.has("token")) this.#headers.authorization = `Bearer ${searchParams.get("token")}`;
  }

  /**
   * The exit status, or undefined if no process exits in time.
   * @param {number} within In milliseconds.
   */
  #exit(within) {
    return Promise.race([this.#ended, sleep(within, undefined, { ref: false })]);
  }

  /** @param {string} action */
  #kill(action) {
    this.process?.kill("SIGKILL");
    return this.#failure(`did not ${action} within ${this.#timeout / 1000} s (TRIBUNAL_TIMEOUT)`);
  }

  /** @param {string} what */
  #failure(what) {
    return this.#error([`\`tribunal serve\` ${what}:`, ...this.#log().trimEnd().split("\n").slice(-10)].join("\n"));
  }

  /** @param {string} message */
  #error(message) {
    return new Error(this.report ? `${message}\nreport of the brokers: ${this.report}` : message);
  }

  #log() {
    return fs.readFileSync(this.report, "utf8");
  }

  #removeReport() {
    fs.rmSync(path.dirname(this.report), { recursive: true });
  }
}

/**
 * The value of `--world`, or else of TRIBUNAL_WORLD. It is empty for brokers in one process.
 * @param {string[]} flags
 * @returns {string}
 */
function world(flags) {
  return /(?:^| )--world[ =](\S*)/.exec(flags.join(" "))?.[1] ?? process.env.TRIBUNAL_WORLD ?? "";
}

/**
 * A duration such as `30s` in milliseconds, or 0 if it is malformed: the console then rejects it.
 * @param {string} duration
 * @returns {number}
 */
function milliseconds(duration) {
  /** @type {Record<string, number>} */
  const units = { ns: 1e-6, us: 1e-3, ms: 1, s: 1e3, m: 6e4, h: 3.6e6 };
  const found = /^(\d+\.?\d*)\s*(ns|us|ms|s|m|h)$/.exec(String(duration).trim().replaceAll("_", ""));
  return found ? Math.ceil(Number(found[1]) * units[found[2]]) : 0;
}

// With one assignment for each name, the generated declarations also export `Cluster` as a type.
module.exports.Cluster = Cluster;
module.exports.program = program;
module.exports.start = start;
