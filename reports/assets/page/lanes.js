// The lanes: a row for each node on the charts' time axis, with its process, its leadership and its faults.
"use strict";

/** @typedef {import("./cluster.js").Lane} Lane */
/** @typedef {import("./cluster.js").RunHistory} RunHistory */
/** @typedef {import("./cluster.js").Span} Span */
/** @typedef {import("./cluster.js").WrongStep} WrongStep */

/**
 * Returns the class of the lanes' canvas.
 * @param {any} Zoomable The base of all charts, in chart.js. @param {any} Colours @param {any} Tip
 */
function defineLanes(Zoomable, Colours, Tip) {
  const BAR = 20, ROW = 16, GAP = 7, MOST_LANES = 12, MOST_ROWS = 6, SHORTEST_LABEL = 30;
  /** @type {Record<string, [colour: number, opacity: number, name: string]>} */
  const KINDS = {
    up: [7, 0.14, "up"], leader: [0, 1, "leader"], down: [7, 1, "down"], paused: [1, 0.6, "paused or stopping"],
    cut: [3, 0.4, "cut off"], fault: [4, 0.35, "other fault"], controller: [2, 0.25, "active controller"],
  };

  return class Lanes extends Zoomable {
    /** @param {HTMLCanvasElement} canvas @param {RunHistory} history @param {any} view @param {string} axis */
    constructor(canvas, history, view, axis) {
      super(canvas, view, 0);
      this.history = history;
      Object.assign(this, { axis, top: 18 });
      /** @type {{ lane: Lane, top: number, rows: Span[][] }[]} The first row is the process, the others are its faults. */
      this.shown = [];
      /** @type {WrongStep[]} */
      this.marks = [];
      this.layout = "";
      this.changed();
      canvas.setAttribute("role", "img");
      canvas.setAttribute("aria-label", "The state of each node over time. Keys: plus and minus zoom, arrows move, 0 shows all.");
    }

    get hasMore() { return this.history.data.lanes.length > MOST_LANES; }

    /** What a saved picture must say that it leaves out. */
    get footnote() {
      const all = this.history.data.lanes.length;
      return this.shown.length < all ? `${this.shown.length} of ${all} nodes` : "";
    }

    /** The colours and names of what the lanes have. */
    get legend() {
      const kinds = new Set(["up", ...this.shown.flatMap(({ rows }) => rows.flat().map((span) => span.kind))]);
      return Object.entries(KINDS).filter(([kind]) => kinds.has(kind)).map(([kind, [colour, opacity, name]]) =>
        ({ colour, opacity, name: kind === "leader" ? `leader of ${this.view.partition}` : name }));
    }

    changed() {
      const layout = `${this.view.allLanes} ${this.view.partition}`;
      if (layout !== this.layout) this.arrange();
      this.layout = layout;
      super.changed();
    }

    arrange() {
      const { history } = this, { lanes, partitions, wrong_steps: steps } = history.data;
      const replicas = partitions.find((one) => one.name === this.view.partition)?.replicas ?? [];
      this.marks = steps.filter((step) => [null, this.view.partition].includes(step.partition) && step.broker !== null);
      /** @param {Lane} lane */
      const rank = (lane) => replicas.some((one) => one.broker === lane.broker) ? 0 : lane.is_app ? 1
        : lane.spans.some((span) => history.covers(span, history.data.at)) ? 2 : lane.spans.length ? 3 : 4;
      const wanted = this.view.allLanes ? lanes : lanes.toSorted((a, b) => rank(a) - rank(b)).slice(0, MOST_LANES);
      let top = this.top;
      this.shown = lanes.filter((lane) => wanted.includes(lane)).map((lane) => {
        const replica = replicas.find((one) => one.broker === lane.broker), rows = [replica ? history.leading(replica) : []];
        for (const span of lane.spans.filter((one) => one.to === null || one.to > 0)) {
          const free = ["down", "paused"].includes(span.kind) ? 0 : rows.findIndex((row, n) => n > 0 && (row.at(-1)?.to ?? Infinity) <= span.from);
          (rows[free < 0 ? Math.min(rows.length, MOST_ROWS) : free] ??= []).push(span);
        }
        const placed = { lane, top, rows };
        top += BAR + (rows.length - 1) * ROW + GAP;
        return placed;
      });
      Object.assign(this, { bottom: top, height: top + 36 });
      this.canvas.style.height = `${this.height}px`;
    }

    /** The top and the height of a row of a lane. @param {number} top @param {number} row */
    bar(top, row) { return row ? [top + 4 + BAR + (row - 1) * ROW, ROW - 1] : [top + 3, BAR]; }

    /** The left and the right edge of a span. A short one stays visible. @param {Span} span */
    edges(span) {
      const from = this.x(span.from / 1e3);
      return [from, Math.max(this.x(Math.min(span.to ?? Infinity, this.history.data.end + 1) / 1e3), from + 2)];
    }

    /** @param {CanvasRenderingContext2D} g */
    draw(g) {
      this.rowNames(g, this.shown.map(({ lane, top }) => [lane.name, top + 3 + BAR / 2]));
      this.timeAxis(g, this.top, this.bottom, this.axis);
      const width = this.width - this.left - this.right, at = this.x(this.view.at / 1e3);
      g.fillStyle = Colours.named("link");
      g.textBaseline = "top";
      if (!Zoomable.isSaving && at >= this.left && at <= this.left + width) this.label(g, `${(this.view.at / 1e3).toFixed(3)} s`, at, 2);
      g.save();
      this.clip(g, this.top, this.bottom);
      for (const { lane, top, rows } of this.shown) {
        g.fillStyle = Colours.named("line");
        g.fillRect(this.left, top, width, 1);
        if (lane.is_observed) this.fill(g, "up", this.left, this.left + width, this.bar(top, 0));
        rows.forEach((spans, row) => {
          for (const span of spans) this.fill(g, span.kind, ...this.visiblePart(span), this.bar(top, row));
        });
      }
      g.restore();
      g.strokeStyle = Colours.named("soft");
      g.strokeRect(this.left + 0.5, this.top + 0.5, width, this.bottom - this.top);
    }

    /** Labels and marks lie over the cursor. @param {CanvasRenderingContext2D} g */
    drawOver(g) {
      g.textAlign = "left";
      g.textBaseline = "middle";
      for (const { lane, top, rows } of this.shown) {
        for (const mark of this.marks.filter((one) => one.broker === lane.broker)) this.drawMark(g, this.x(mark.at / 1e3), top + 3 + BAR / 2);
        rows.forEach((spans, row) => spans.forEach((span, n) => this.name(g, spans, n, this.bar(top, row))));
      }
    }

    /** @param {Span} span @returns {[number, number]} */
    visiblePart(span) {
      const [from, to] = this.edges(span);
      return [Math.max(from, this.left), Math.min(to, this.width - this.right)];
    }

    /** @param {CanvasRenderingContext2D} g @param {string} kind @param {number} from @param {number} to @param {number[]} bar */
    fill(g, kind, from, to, [y, height]) {
      if (to <= from) return;
      const [colour, opacity] = KINDS[kind], length = to - from > 4 && kind !== "up" ? to - from - 1 : to - from;
      if (kind !== "up") { g.fillStyle = Colours.named("ground"); g.fillRect(from, y, length, height); }
      g.fillStyle = Colours.of(colour);
      g.globalAlpha = length < 4 ? 1 : opacity;
      g.fillRect(from, y, length, height);
      g.globalAlpha = 1;
    }

    /**
     * Writes the longest form of a span's text that fits into it, or else beside it.
     * @param {CanvasRenderingContext2D} g @param {Span[]} row In the order of drawing. @param {number} n @param {number[]} bar
     */
    name(g, row, n, [y, height]) {
      const span = row[n], [from, to] = this.visiblePart(span), next = row[n + 1];
      if (to <= from || next && next.from >= span.from && this.edges(next)[0] - from < SHORTEST_LABEL) return;
      /** The first pixel from `x` on that one of these spans takes. @param {Span[]} spans @param {number} x */
      const taken = (spans, x) => spans.reduce((least, other) => this.edges(other)[1] > x + 2 ? Math.min(least, this.edges(other)[0]) : least, this.width - this.right);
      const inside = Math.min(to, taken(row.slice(n + 1), from)), free = span.kind === "leader" ? to : taken(row, to);
      const texts = [`${span.label} ${span.detail}`.trim(), span.label, ...span.kind === "controller" ? ["controller"] : []];
      g.font = `${height < BAR ? 11 : 12}px system-ui, sans-serif`;
      // A mark may be in the way, so the text may also begin after one.
      const starts = [from, ...this.marks.map((mark) => this.x(mark.at / 1e3) + 8).filter((x) => x > from)];
      const places = [...starts.map((x) => [x, inside, KINDS[span.kind][1] === 1]), [to, free, false]];
      for (const [left, right, isDark] of /** @type {[number, number, boolean][]} */ (places)) {
        g.fillStyle = Colours.named(isDark ? "ground" : "ink");
        const text = texts.find((one) => g.measureText(one).width + 6 <= right - left);
        if (text && this.label(g, text, left + 3, y + height / 2 + 0.5, this.left)) return;
      }
    }

    /** @param {CanvasRenderingContext2D} g @param {number} x @param {number} y */
    drawMark(g, x, y) {
      if (x < this.left || x > this.width - this.right) return;
      Object.assign(g, { fillStyle: Colours.named("bad"), strokeStyle: Colours.named("ground"), lineWidth: 1.5 });
      g.beginPath(); g.arc(x, y, 8, 0, 7); g.fill(); g.stroke();
      this.sign(g, "crosses", x, y, 3.5);
      this.labels.push([x - 8, y - 8, x + 8, y + 8]);
    }

    /** @param {PointerEvent} event */
    hover({ offsetX: x, offsetY: y, clientX, clientY }) {
      const found = this.shown.findLast(({ top }) => top <= y);
      if (!found || x < this.left || y > this.bottom) return Tip.hide();
      const spans = found.rows.flat().filter((span) => this.edges(span)[0] - 2 <= x && x <= this.edges(span)[1] + 2);
      /** @param {number | null} at */
      const time = (at) => `${(Math.max(0, Math.min(at ?? Infinity, this.history.data.end)) / 1e3).toFixed(3)} s`;
      const lines = spans.map((span) => `${`${span.label} ${span.detail}`.trim()}: ${time(span.from)} to ${time(span.to)}`);
      return Tip.show([`${found.lane.name} at ${this.value(x).toFixed(3)} s`, ...lines].join("\n"), clientX, clientY);
    }
  };
}

Object.assign(globalThis, { defineLanes });
