// Drives KafkaJS. The protocol is in docs/reference/driver-protocol.md.
"use strict";

const readline = require("node:readline");
const { Kafka, CompressionTypes, Partitioners, logLevel } = require("kafkajs");

/** @typedef {Record<string, any>} Message */

// It retries each call of `send` on its own, in no order, and its transactions carry no generation (KIP-447).
const SUPPORTS = ["assign", "auto-commit", "commit-outcome", "idempotence", "pipeline", "subscribe", "transactions"];
const POLL_MS = 100;
const DEFAULT_FETCH_WAIT_MS = 5000;
const SESSION_FOR_ASSIGN_MS = 10000;

/** @type {(message: Message) => void} */
const write = (message) => void process.stdout.write(JSON.stringify(message) + "\n");
/** @type {(text: string | null) => Buffer | null} */
const toBytes = (text) => (text === null ? null : Buffer.from(text, "latin1"));
/** @type {(error: any) => Message} */
const failure = (error) => ({ outcome: "unknown", error: String(error), code: Number.isInteger(error.code) ? error.code : null });

/** Takes a setting, so that the ignored ones remain. @type {(given: Message, name: string) => any} */
function take(given, name) {
  const value = given[name];
  delete given[name];
  return value;
}

/** The library would let an undefined option replace its default. @type {(options: Message) => Message} */
const defined = (options) => Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
/** The settings that the library has in another form. @type {Record<string, string>} */
const translated = {};

/** @type {(given: Message) => any} */
const client = (given) =>
  new Kafka({
    brokers: take(given, "bootstrap.servers").split(","),
    clientId: take(given, "client.id"),
    requestTimeout: take(given, "request.timeout.ms"),
    connectionTimeout: take(given, "socket.connection.setup.timeout.ms"),
    retry: defined({ initialRetryTime: take(given, "retry.backoff.ms"), maxRetryTime: take(given, "retry.backoff.max.ms") }),
    logLevel: logLevel.WARN,
    logCreator: () => (/** @type {Message} */ entry) => console.error(JSON.stringify(entry.log)),
  });

class Writer {
  /** The open transaction. @type {any} */
  transaction;
  /** The first one, until the application begins it. @type {any} */
  first;
  /** The sends of the open one. @type {Promise<unknown>[]} */
  sends = [];

  /** @param {Message} given */
  constructor(given) {
    const [idempotent, compression] = [take(given, "enable.idempotence"), take(given, "compression.type") ?? "none"];
    if (compression !== "none" && compression !== "gzip") throw new Error(`${compression} needs another package`);
    this.options = {
      acks: take(given, "acks"),
      timeout: given["request.timeout.ms"],
      compression: compression === "gzip" ? CompressionTypes.GZIP : CompressionTypes.None,
    };
    this.isTransactional = "transactional.id" in given;
    const inFlight = "max.in.flight.requests.per.connection";
    const retries = take(given, "retries");
    if (idempotent && !(inFlight in given)) translated["enable.idempotence"] = "idempotent with maxInFlightRequests = 1, as its manual requires";
    this.producer = client(given).producer({
      idempotent,
      maxInFlightRequests: take(given, inFlight) ?? (idempotent ? 1 : undefined),
      retry: defined({ retries: retries === 2 ** 31 - 1 ? Number.MAX_SAFE_INTEGER : retries }),
      transactionalId: take(given, "transactional.id"),
      transactionTimeout: take(given, "transaction.timeout.ms"),
      metadataMaxAge: take(given, "metadata.max.age.ms"),
      createPartitioner: Partitioners.DefaultPartitioner,
    });
  }

  /** @param {Message} request */
  async send({ topic, partition, key, value, timestamp, headers }) {
    const named = Object.create(null);
    // Versions before 2.0 take no list of values.
    for (const one of headers) named[one.key] = one.key in named ? [named[one.key], toBytes(one.value)].flat() : toBytes(one.value);
    const messages = [{ partition, key: toBytes(key), value: toBytes(value), timestamp, headers: named }];
    const sent = (this.transaction ?? this.producer).send({ topic, messages, ...this.options });
    if (this.transaction) this.sends.push(sent);
    const [report] = await sent;
    return report && { partition: report.partition, offset: Number(report.baseOffset) };
  }
}

/** Turns the library's batch callback into polls. */
class Reader {
  /** @type {Message[]} */
  owned = [];
  /** The records for the next poll. @type {Message[]} */
  ready = [];
  /** The error that has stopped the consumer for good. @type {unknown} */
  crash;
  isClosed = false;
  /** @type {(value?: unknown) => void} */
  onRecords = () => {};
  /** @type {(isProcessed: boolean) => void} */
  onProcessed = () => {};

  /** @param {Message} request */
  constructor({ consumer: given, assign, subscribe }) {
    /** @type {Message[] | undefined} */
    this.assign = assign;
    // The library has no `assign`. A group of one, which commits as it reads, stands for it.
    this.group = take(given, "group.id") ?? given["client.id"];
    this.most = take(given, "max.poll.records") ?? Infinity;
    this.subscription = { topics: subscribe ?? [assign[0].topic], fromBeginning: take(given, "auto.offset.reset") === "earliest" };
    this.commits = {
      autoCommit: take(given, "enable.auto.commit") || !subscribe,
      autoCommitInterval: take(given, "auto.commit.interval.ms"),
    };
    if (given["partition.assignment.strategy"] === "roundrobin") take(given, "partition.assignment.strategy");
    // The request timeout also bounds a SyncGroup, which waits for a dead leader's session.
    if (given["request.timeout.ms"] <= given["session.timeout.ms"]) {
      given["request.timeout.ms"] += given["session.timeout.ms"];
      translated["request.timeout.ms"] = `${given["request.timeout.ms"]} in groups, to outlast a SyncGroup`;
    }
    // It sends heartbeats only between two fetches.
    if (given["session.timeout.ms"] < 2 * DEFAULT_FETCH_WAIT_MS && !("fetch.max.wait.ms" in given)) {
      given["fetch.max.wait.ms"] = Math.ceil(given["session.timeout.ms"] / 6);
      translated["session.timeout.ms"] = `sessionTimeout with maxWaitTimeInMs = ${given["fetch.max.wait.ms"]}, because a fetch holds up heartbeats`;
    }
    // After an error it joins as a new member, and waits for the end of its former session.
    if (assign) given["session.timeout.ms"] ??= SESSION_FOR_ASSIGN_MS;
    if ("max.poll.interval.ms" in given) translated["max.poll.interval.ms"] = "rebalanceTimeout";
    this.consumer = client(given).consumer({
      groupId: this.group,
      sessionTimeout: take(given, "session.timeout.ms"),
      rebalanceTimeout: take(given, "max.poll.interval.ms"),
      heartbeatInterval: take(given, "heartbeat.interval.ms"),
      metadataMaxAge: take(given, "metadata.max.age.ms"),
      maxBytesPerPartition: take(given, "max.partition.fetch.bytes"),
      rackId: take(given, "client.rack"),
      minBytes: take(given, "fetch.min.bytes"),
      maxBytes: take(given, "fetch.max.bytes"),
      maxWaitTimeInMs: take(given, "fetch.max.wait.ms"),
      readUncommitted: take(given, "isolation.level") === "read_uncommitted",
    });
  }

  async start() {
    const { GROUP_JOIN, REBALANCING, CRASH } = this.consumer.events;
    // Versions before 1.16 lack this event.
    if (REBALANCING) this.consumer.on(REBALANCING, () => this.release("revoked"));
    this.consumer.on(CRASH, (/** @type {Message} */ { payload }) => {
      this.release("lost");
      if (!payload.restart) this.crash = payload.error;
    });
    this.consumer.on(GROUP_JOIN, (/** @type {Message} */ { payload }) => {
      this.release(REBALANCING ? "lost" : "revoked");
      const topics = /** @type {[string, number[]][]} */ (Object.entries(payload.memberAssignment));
      this.owned = topics.flatMap(([topic, partitions]) => partitions.map((partition) => ({ topic, partition })));
      write({ event: "assigned", partitions: this.owned });
    });
    await this.consumer.connect();
    const { topics, fromBeginning } = this.subscription;
    for (const topic of topics) await this.consumer.subscribe({ topic, fromBeginning });
    await this.consumer.run({ ...this.commits, eachBatch: (/** @type {Message} */ batch) => this.handle(batch) });
  }

  /** @param {string} event */
  release(event) {
    if (this.owned.length > 0) write({ event, partitions: this.owned.splice(0) });
  }

  /** @param {Message} payload */
  async handle({ batch: { topic, partition, messages }, resolveOffset, heartbeat }) {
    if (this.assign?.every((one) => one.partition !== partition)) return;
    for (let from = 0; from < messages.length; from += this.most) {
      const part = messages.slice(from, from + this.most);
      this.ready = part.map((/** @type {Message} */ { offset, timestamp, key, value, headers }) => ({
        topic,
        partition,
        offset: Number(offset),
        timestamp: Number(timestamp),
        key: key?.toString("latin1"),
        value: value?.toString("latin1"),
        headers: Object.entries(headers).flatMap(([name, all]) => [all].flat().map((one) => ({ key: name, value: one?.toString("latin1") }))),
      }));
      this.onRecords();
      // A return would resolve the whole batch.
      if (this.isClosed || !(await new Promise((resolve) => (this.onProcessed = resolve)))) throw new Error("closed");
      resolveOffset(part.at(-1).offset);
      await heartbeat();
    }
  }

  async poll() {
    if (this.crash) return { ...failure(this.crash), fatal: true };
    if (this.ready.length === 0) {
      this.onProcessed(true);
      await new Promise((resolve) => setTimeout((this.onRecords = resolve), POLL_MS));
    }
    return { records: this.ready.splice(0) };
  }

  async close() {
    this.isClosed = true;
    this.onProcessed(this.ready.length === 0);
    await this.consumer.disconnect();
  }
}

/** @type {Writer} */
let writer;
/** @type {Reader} */
let reader;

/** @type {(offsets: Message[]) => Message[]} */
const asText = (offsets) => offsets.map((one) => ({ ...one, offset: String(one.offset) }));

/** @type {Record<string, (request: Message) => Promise<Message | void>>} */
const operations = {
  async open(request) {
    await operations.close(request);
    try {
      if (request.producer) writer = new Writer(request.producer);
      if (request.consumer) reader = new Reader(request);
    } catch (error) {
      return { outcome: "unsupported", error: String(error) };
    }
    await writer?.producer.connect();
    // The library fences earlier producers only with its first transaction, which must precede the fetch of offsets.
    if (writer?.isTransactional) writer.first = await writer.producer.transaction();
    await reader?.start();
    return { ignored: Object.keys({ ...request.producer, ...request.consumer }), translated };
  },
  send: (request) => writer.send(request),
  async begin_transaction() {
    writer.transaction = writer.first ?? (await writer.producer.transaction());
    writer.first = undefined;
    writer.sends = [];
  },
  async commit_transaction({ offsets }) {
    try {
      await Promise.all(writer.sends);
      const topics = asText(offsets).map((one) => ({ topic: one.topic, partitions: [one] }));
      if (topics.length > 0) await writer.transaction.sendOffsets({ consumerGroupId: reader.group, topics });
    } catch (error) {
      return { ...failure(error), outcome: "fail" };
    }
    await writer.transaction.commit();
  },
  async abort_transaction() {
    await Promise.allSettled(writer.sends);
    await writer.transaction.abort();
  },
  poll: () => reader.poll(),
  commit: ({ offsets }) => reader.consumer.commitOffsets(asText(offsets)),
  async close() {
    await Promise.allSettled([reader?.close(), writer?.producer.disconnect()]);
  },
};

write({ protocol: 1, library: `kafkajs ${require("kafkajs/package.json").version}`, supports: SUPPORTS, groups_headers: true });
readline
  .createInterface({ input: process.stdin })
  .on("line", async (line) => {
    const request = JSON.parse(line);
    write({ id: request.id, outcome: "ok", ...(await operations[request.op](request).catch(failure)) });
  })
  .on("close", () => process.exit(0));
