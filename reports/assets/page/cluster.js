// The cursor: the state of every replica at one time. cluster/state.rs computes the same for `replay --until`.
"use strict";

/**
 * Times are milliseconds, and -1 stands for an epoch or offset that was not observed.
 * @typedef {{ from: number, to: number | null, kind: string, label: string, detail: string }} Span
 * @typedef {{ name: string, broker: number | null, is_app: boolean, is_observed: boolean, spans: Span[] }} Lane
 * @typedef {{ leader: number | null, epoch: number, replicas: number[], isr: number[], elr: number[] }} Committed
 * @typedef {{ broker: number, resolution: number, samples: number[][] }} Replica
 * @typedef {{ name: string, committed: [number, Committed][], replicas: Replica[] }} Partition
 * @typedef {{ at: number, broker: number | null, partition: string | null, property: string, detail: string }} WrongStep
 * @typedef {{ end: number, at: number, is_exact: boolean, partition: string | null, lanes: Lane[], partitions: Partition[], wrong_steps: WrongStep[], left_out: number }} ClusterData
 * @typedef {{ at: number, since: number, end: number, watermark: number, highest: number, leads: boolean, epoch: number, isr: number, isGrowth: boolean }} Sample
 * @typedef {{ broker: number, cells: string[], isDown: boolean, isSampled: boolean, remark: string }} ReplicaRow
 * @typedef {ClusterHistory} RunHistory
 * @typedef {(tag: string, attributes?: object, ...children: (Node | string)[]) => HTMLElement} Make
 */

/** The nodes and replicas of a run over time. */
class ClusterHistory {
  /** @param {ClusterData} data */
  constructor(data) {
    this.data = data;
    /** @type {Map<Replica, Sample[]>} */
    this.decoded = new Map();
  }

  /** @param {Span} span @param {number} at */
  covers(span, at) { return span.from <= at && (span.to === null || at < span.to); }

  /** @param {number} broker */
  stops(broker) { return this.data.lanes.find((lane) => lane.broker === broker)?.spans.filter((span) => span.kind === "down") ?? []; }

  /** A replica is decoded when it is first shown, so that a large run opens quickly. @param {Replica} replica */
  samples(replica) {
    let all = this.decoded.get(replica);
    if (!all) {
      /** @type {Pick<Sample, "at" | "highest" | "leads" | "epoch" | "isr">} */
      let last = { at: 0, highest: 0, leads: false, epoch: -1, isr: -1 };
      all = replica.samples.map(([after, length, end, watermark, leads, epoch, isr]) => {
        const at = last.at + after, isGrowth = leads === undefined, highest = end < 0 ? 0 : Math.max(last.highest, watermark);
        const role = isGrowth ? last : { leads: leads === 1, epoch, isr };
        const sample = { ...role, at, since: at - length, end, watermark, highest, isGrowth };
        last = sample;
        return sample;
      });
      this.decoded.set(replica, all);
    }
    return all;
  }

  /** The times in which a replica acts as leader, even if it has been replaced. @param {Replica} replica @returns {Span[]} */
  leading(replica) {
    const stops = this.stops(replica.broker), changes = this.samples(replica).filter((sample) => !sample.isGrowth);
    /** @type {Span[]} */
    const spans = [];
    changes.forEach((sample, n) => {
      if (!sample.leads) return;
      const to = Math.min(changes[n + 1]?.at ?? Infinity, stops.find((stop) => stop.to === null || stop.to > sample.at)?.from ?? Infinity);
      const last = spans.at(-1), detail = `in epoch ${sample.epoch}`;
      if (last?.to === sample.at && last.detail === detail) last.to = to;
      else if (to > sample.at) spans.push({ from: sample.at, to, kind: "leader", label: "leader", detail });
    });
    return spans;
  }

  /** The times at which a node or a partition changes, apart from the growth of logs. @param {Partition | undefined} partition */
  changes(partition) {
    const ofNodes = this.data.lanes.flatMap((lane) => lane.spans).flatMap((span) => [span.from, span.to ?? this.data.end]);
    const ofReplicas = partition?.replicas.flatMap((replica) => this.samples(replica).filter((one) => !one.isGrowth).map((one) => one.at)) ?? [];
    const all = [0, this.data.end, ...ofNodes, ...ofReplicas, ...partition?.committed.map(([at]) => at) ?? [], ...this.data.wrong_steps.map((step) => step.at)];
    return all.filter((at) => at >= 0 && at <= this.data.end).sort((a, b) => a - b);
  }

  /** @param {Partition} partition @param {number} at */
  state(partition, at) {
    const committed = partition.committed.findLast(([since]) => since <= at)?.[1];
    /** @type {Map<number, Sample[]>} The last sample of each replica that has a log, and the one after it. */
    const known = new Map();
    for (const replica of partition.replicas) {
      const all = this.samples(replica), last = all.findLastIndex((sample) => sample.at <= at);
      if (last >= 0 && all[last].end >= 0) known.set(replica.broker, all.slice(last, last + 2));
    }
    const highest = this.data.is_exact ? Math.max(0, ...[...known.values()].map(([last]) => last.highest)) : 0;
    // Only Tribunal's brokers report that they delete a log.
    const brokers = new Set([...this.data.is_exact || !committed ? known.keys() : [], ...committed?.replicas ?? []]);
    const rows = [...brokers].sort((a, b) => a - b).map((broker) => this.row(broker, at, known.get(broker) ?? [], committed, highest));
    return { committed, rows };
  }

  /**
   * @param {number} broker @param {number} at @param {Sample[]} samples @param {Committed | undefined} committed
   * @param {number} highest The highest high watermark of the partition so far.
   * @returns {ReplicaRow}
   */
  row(broker, at, [last, next], committed, highest) {
    const stop = this.stops(broker).findLast((span) => span.from <= at), down = stop && this.covers(stop, at) ? stop : undefined;
    // A process that has started again has reported nothing yet.
    const own = last && (down || !stop || stop.from < last.at) ? last : undefined;
    const isSampled = Boolean(own && next && next.since <= at), most = isSampled ? next : own;
    /** @type {(low?: number, high?: number) => string} */
    const figure = (low = -1, high = low) => low < 0 ? "" : low === high ? String(low) : `${low}–${high}`;
    const isReplaced = own && committed && committed.leader !== broker && committed.epoch > own.epoch;
    const role = down?.label ?? (!own || own.epoch < 0 && own.watermark >= 0 ? "" : !own.leads ? "follower" : isReplaced ? "replaced leader" : "leader");
    const size = own && own.isr >= 0 ? `${own.isr} replica${own.isr === 1 ? "" : "s"}` : "";
    const isr = !committed ? size : committed.isr.includes(broker) ? "in" : committed.elr.includes(broker) ? "out (ELR)" : "out";
    const canLead = committed && [...committed.isr, ...committed.elr].includes(broker);
    const remark = !most || !canLead || isSampled || most.end >= highest ? ""
      : most.end === highest - 1 ? `lacks committed offset ${most.end}` : `lacks committed offsets ${most.end} to ${highest - 1}`;
    const cells = [role, figure(own?.epoch), figure(own?.end, most?.end), figure(own?.watermark, most?.watermark), isr];
    return { broker, cells, isDown: Boolean(down), isSampled, remark };
  }
}

/** @param {Make} make @param {ClusterHistory} history @param {Partition} partition @param {number} at */
function replicaTable(make, history, partition, at) {
  const { committed, rows } = history.state(partition, at);
  const wrong = history.data.wrong_steps.filter((step) => step.at === at && step.partition === partition.name);
  const header = ["replica", "role", "epoch", "log end", "high watermark", "ISR"];
  /** @param {string} tag @param {string[]} texts */
  const cells = (tag, texts) => texts.map((text, n) => make(tag, { class: n >= 2 && n <= 4 ? "n" : "" }, text));
  const bodies = rows.map((row) => {
    const violated = wrong.find((step) => step.broker === row.broker);
    const remark = row.remark || (violated ? `violates ${violated.property} in this step` : "");
    const body = make("tbody", { class: [row.isDown ? "down" : "", remark ? "wrong" : "", row.cells[0].endsWith("leader") ? "leader" : ""].join(" ") },
      make("tr", {}, ...cells("td", [`broker ${row.broker}`, ...row.cells])));
    if (remark) body.append(make("tr", { class: "remark" }, make("td", { colspan: "6" }, remark)));
    return body;
  });
  const leader = committed?.leader === null ? "no leader" : `broker ${committed?.leader} as leader`;
  const caption = make("caption", {}, make("b", {}, partition.name), committed ? `: the controller names ${leader} in epoch ${committed.epoch}` : "");
  const hints = [
    rows.some((row) => row.isDown && row.cells[2]) ? "A broker that is down shows its last figures." : "",
    rows.some((row) => row.cells[4].includes("ELR")) ? "An eligible leader replica (ELR) can be elected from outside the ISR." : "",
    rows.some((row) => row.cells.includes("")) ? "An empty cell was not observed." : "",
    rows.some((row) => row.isSampled) ? `The page has only a range for this time; replay with --until ${at}ms for the exact offsets.` : "",
  ];
  return { table: make("table", { class: "replicas" }, caption, make("thead", {}, make("tr", {}, ...cells("th", header))), ...bodies), hints };
}

/**
 * Fills `place` with the state at the cursor, and keeps it current.
 * @param {HTMLElement} place @param {Make} make @param {ClusterHistory} history
 * @param {{ at: number, partition: string, charts: { changed(): void }[], move(at: number): void }} view
 */
function showCursor(place, make, history, view) {
  const { data } = history;
  const chosen = () => data.partitions.find((one) => one.name === view.partition);
  const time = /** @type {HTMLInputElement} */ (make("input", { id: "cursor-time", type: "number", step: "0.001", min: "0", max: String(data.end / 1e3), "aria-label": "time of the cursor in seconds" }));
  time.addEventListener("change", () => view.move(time.value ? Math.round(time.valueAsNumber * 1e3) : view.at));
  const [earlier, later] = [["◀", "previous change"], ["▶", "next change"]].map(([sign, title]) => make("button", { type: "button", title, "aria-label": title }, sign));
  earlier.addEventListener("click", () => view.move(history.changes(chosen()).findLast((at) => at < view.at) ?? view.at));
  later.addEventListener("click", () => view.move(history.changes(chosen()).find((at) => at > view.at) ?? view.at));
  const state = make("div", { id: "cursor-state", "aria-live": "polite" }), rest = make("div");
  const othersCount = data.left_out ? `the ${data.partitions.length - 1} most disturbed of ${data.partitions.length - 1 + data.left_out}` : data.partitions.length - 1;
  const others = /** @type {HTMLDetailsElement} */ (make("details", { hidden: data.partitions.length < 2 }, make("summary", {}, `The other partitions (${othersCount})`), rest));
  const showOthers = () => rest.replaceChildren(...data.partitions.filter((one) => others.open && one !== chosen()).map((one) => replicaTable(make, history, one, view.at).table));
  others.addEventListener("toggle", showOthers);
  place.append(make("div", { class: "bar" }, make("h3", {}, "The cluster at ", time, " s"), earlier, later, make("button", { type: "button", class: "copy", id: "copy-link" }, "copy link")), state, others);

  let shown = "";
  function changed() {
    const { at } = view, partition = chosen();
    time.value = (at / 1e3).toFixed(3);
    if (shown === `${at} ${view.partition}`) return;
    shown = `${at} ${view.partition}`;
    const replicas = partition && replicaTable(make, history, partition, at);
    const wrong = data.wrong_steps.filter((step) => step.at === at).map((step) => make("p", {}, make("b", { class: "wrong" }, `Violation of ${step.property}: `), step.detail));
    const nodes = data.lanes.flatMap((lane) => {
      const spans = lane.spans.filter((span) => history.covers(span, at));
      const states = spans.map((span) => span.kind === "controller" ? span.label : `${`${span.label} ${span.detail}`.trim()} since ${(span.from / 1e3).toFixed(3)} s`);
      const last = lane.spans.findLast((span) => ["down", "paused"].includes(span.kind) && span.from <= at);
      if (lane.is_app && !(last && spans.includes(last))) states.unshift(last?.to ? `up since ${(last.to / 1e3).toFixed(3)} s` : "up");
      return states.length ? [make("dt", {}, lane.name), make("dd", {}, states.join("; "))] : [];
    });
    state.replaceChildren(...replicas ? [replicas.table] : [], ...wrong, make("dl", {}, ...nodes), make("p", { class: "hint" }, replicas?.hints.join(" ") ?? ""));
    showOthers();
  }
  view.charts.push({ changed });
  changed();
}

Object.assign(globalThis, { ClusterHistory, showCursor });
