// Charts of the page: a panel (see charts/panel.rs) on a canvas, with zoom, hover and keys.
"use strict";

const Colours = {
  of(index) { return getComputedStyle(document.documentElement).getPropertyValue("--c" + index).trim(); },
  named(name) { return getComputedStyle(document.documentElement).getPropertyValue("--" + name).trim(); },
};

const Tip = {
  element: null,
  show(text, x, y) {
    if (!this.element) {
      this.element = document.createElement("div");
      this.element.className = "tip";
      this.element.setAttribute("role", "status");
      document.body.append(this.element);
    }
    this.element.textContent = text;
    this.element.hidden = false;
    const box = this.element.getBoundingClientRect();
    this.element.style.left = Math.max(4, Math.min(x + 14, innerWidth - box.width - 8)) + "px";
    this.element.style.top = (y + 18 + box.height > innerHeight ? y - box.height - 10 : y + 18) + "px";
  },
  hide() { if (this.element) this.element.hidden = true; },
};
// The event "scroll" would also come after a tap, because the cursor's table above the chart changes its height.
for (const gesture of ["wheel", "touchmove"]) addEventListener(gesture, () => Tip.hide(), { passive: true });

// Positions of labels on an axis: the same rule as charts/ticks.rs, and steps within a decade where few decades show.
function ticksOf(from, to, log, wanted, isWhole) {
  const all = [];
  if (log) {
    const near = Math.log10(to / from) < 1.5 ? [1, 2, 5] : [1];
    for (let power = Math.floor(Math.log10(from)); power <= Math.ceil(Math.log10(to)); power++) {
      for (const n of near) {
        const value = n * 10 ** power;
        if (value >= from * 0.999 && value <= to * 1.001) all.push(value);
      }
    }
    // A close view may have no such value, and is nearly linear.
    if (all.length > 1) return all;
    all.length = 0;
  }
  const rough = Math.max(Math.max(to - from, 1e-9) / (wanted ?? 4), isWhole ? 1 : 0);
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = [1, 2, 5, 10].map((n) => n * power).find((s) => s >= rough);
  for (let n = Math.ceil(from / step); n * step <= to + 1e-9 * step; n++) all.push(n * step);
  return all;
}

// On an axis of milliseconds each label has its own unit.
const titleOf = (axis) => axis.label.replace(/ \(ms\)$/, "");

function labelOf(value, axis) {
  if (axis && titleOf(axis) !== axis.label) return value >= 1000 ? labelOf(value / 1000) + " s" : labelOf(value) + " ms";
  const size = Math.abs(value);
  if (size >= 1e6 && size % 1e5 === 0) return value / 1e6 + " M";
  if (size >= 1e4 && size % 100 === 0) return value / 1e3 + " k";
  return String(Number(value.toPrecision(6)));
}

// A time in seconds is cut to its millisecond, as in findings.
const millisOf = (seconds) => Math.floor(seconds * 1e3 + 1e-5);

// The rows above a plot that have the names of faults.
const FAULT_ROW = 17;
const faultRows = (scene) => Math.min(scene.bands.length, 3);
const RIBBON_ROW = 22;

// What charts over simulated time share: zooming one zooms all. A run's page also has a cursor, `at`, in milliseconds.
class SharedView {
  // A logarithmic axis is zoomed and moved by factors, so `scaled` gives the place of a value on the axis and `unscaled` undoes that.
  constructor(from, to, log = false) {
    Object.assign(this, { full: [from, to], now: [from, to], charts: [], hidden: new Set(), scope: "" });
    [this.scaled, this.unscaled] = log ? [(value) => Math.log10(value), (place) => 10 ** place] : [(value) => value, (place) => place];
    Object.assign(this, { at: null, earliest: 0, pointed: null, partition: "", allLanes: false, left: 64, resolution: () => 1 });
  }
  changed() { for (const chart of this.charts) chart.changed(); }
  // Moves the cursor, and the zoomed range with it if the cursor would leave that.
  move(at) {
    this.at = Math.min(Math.max(at, this.earliest), millisOf(this.full[1]));
    const [from, to] = this.now, time = this.at / 1e3;
    if (time < from || time > to) this.set(time - (to - from) / 2, time + (to - from) / 2); else this.changed();
  }
  set(from, to) { this.setScaled(this.scaled(from), this.scaled(to)); }
  setScaled(from, to) {
    const [first, last] = this.full.map(this.scaled);
    const width = Math.min(Math.max(to - from, (last - first) / 5000), last - first);
    from = Math.min(Math.max(from, first), last - width);
    this.now = width === last - first ? [...this.full] : [from, from + width].map(this.unscaled);
    this.changed();
  }
  zoom(factor, value) {
    const [from, to] = this.now.map(this.scaled), at = value === undefined ? (from + to) / 2 : this.scaled(value);
    this.setScaled(at - (at - from) * factor, at + (to - at) * factor);
  }
  pan(part) { const [from, to] = this.now.map(this.scaled), by = (to - from) * part; this.setScaled(from + by, to + by); }
  reset() { this.set(...this.full); }
  // The time of the cursor, if that is in view.
  get focus() { return this.at !== null && this.at / 1e3 >= this.now[0] && this.at / 1e3 <= this.now[1] ? this.at / 1e3 : undefined; }
  get zoomed() { return this.now[0] > this.full[0] || this.now[1] < this.full[1]; }
}

// A canvas with a horizontal axis that can be zoomed: drag, double click, ctrl and wheel, keys.
class Zoomable {
  static all = new Set();
  // The width of a chart on paper while the page is printed, or else 0.
  static paperWidth = 0;
  // Whether a chart is painted to be saved, which leaves out the cursor.
  static isSaving = false;
  constructor(canvas, view, height) {
    Object.assign(this, { canvas, view, height, left: 64, right: 12, visible: false, dirty: true, drag: null });
    canvas.style.height = height + "px";
    canvas.tabIndex = 0;
    view.charts.push(this);
    Zoomable.all.add(this);
    new IntersectionObserver((seen) => {
      this.visible = seen[seen.length - 1].isIntersecting;
      if (this.visible && this.dirty) this.schedule();
    }, { rootMargin: "200px" }).observe(canvas);
    new ResizeObserver(() => this.changed()).observe(canvas);
    canvas.addEventListener("pointerdown", (event) => {
      if (event.button === 0) { this.drag = [event.offsetX, event.offsetX]; canvas.setPointerCapture(event.pointerId); }
    });
    canvas.addEventListener("pointermove", (event) => {
      if (this.drag) { this.drag[1] = event.offsetX; Tip.hide(); this.schedule(); } else this.hover(event);
    });
    canvas.addEventListener("pointerup", (event) => {
      const drag = this.drag;
      this.drag = null;
      if (drag && Math.abs(drag[1] - drag[0]) > 5) {
        const [a, b] = drag.map((x) => this.value(x)).sort((p, q) => p - q);
        view.set(a, b);
      } else { this.schedule(); this.clicked(event); }
    });
    // A finger leaves as soon as it has tapped, so its tooltip stays until the page scrolls.
    canvas.addEventListener("pointerleave", (event) => { if (event.pointerType !== "touch") { Tip.hide(); this.pointed = null; this.schedule(); } });
    canvas.addEventListener("dblclick", () => { view.reset(); if (view.at !== null) view.move(this.cursorBeforeClicks); });
    canvas.addEventListener("wheel", (event) => {
      if (!event.ctrlKey && !event.metaKey) return;
      event.preventDefault();
      view.zoom(event.deltaY > 0 ? 1.25 : 0.8, this.value(event.offsetX));
    }, { passive: false });
    canvas.addEventListener("keydown", (event) => this.key(event));
  }
  // The two clicks of a double click move the cursor, so this keeps where it was before them.
  clicked(event) {
    const isSecondClick = event.timeStamp - this.lastClickAt < 500;
    if (!isSecondClick) this.cursorBeforeClicks = this.view.at;
    this.lastClickAt = event.timeStamp;
    if (event.pointerType === "touch") this.hover(event);
    this.picked(event);
  }
  key(event) {
    const keys = {
      "+": () => this.view.zoom(0.6), "=": () => this.view.zoom(0.6), "-": () => this.view.zoom(1 / 0.6),
      "0": () => this.view.reset(), Escape: () => this.view.reset(),
      ArrowLeft: () => this.view.pan(-0.2), ArrowRight: () => this.view.pan(0.2),
    };
    if (keys[event.key] && !event.ctrlKey && !event.metaKey) { event.preventDefault(); keys[event.key](); }
  }
  changed() { this.dirty = true; if (this.visible) this.schedule(); }
  schedule() {
    if (this.waiting) return;
    this.waiting = true;
    requestAnimationFrame(() => { this.waiting = false; this.dirty = false; this.paint(); });
  }
  paint() {
    const ratio = Zoomable.paperWidth ? 2 : devicePixelRatio || 1, width = Zoomable.paperWidth || this.canvas.clientWidth;
    if (!width) return;
    this.width = width;
    this.canvas.width = Math.round(width * ratio);
    this.canvas.height = Math.round(this.height * ratio);
    const g = this.canvas.getContext("2d");
    g.scale(ratio, ratio);
    g.font = "12px system-ui, sans-serif";
    this.labels = [];
    this.draw(g);
    g.fillStyle = Colours.named("link");
    for (const [at, opacity] of Zoomable.isSaving ? [] : [[this.view.pointed, 0.4], [this.view.at, 1]]) {
      const x = Math.round(this.x(at / 1e3));
      g.globalAlpha = opacity;
      if (at !== null && x >= this.left && x <= width - this.right) g.fillRect(x - 1, this.top, 2, this.bottom - this.top);
    }
    g.globalAlpha = 1;
    this.drawOver(g);
    if (this.drag) {
      g.globalAlpha = 0.15; g.fillStyle = Colours.named("ink");
      g.fillRect(Math.min(...this.drag), 0, Math.abs(this.drag[1] - this.drag[0]), this.height);
      g.globalAlpha = 1;
    }
    this.canvas.dataset.drawn = String(Number(this.canvas.dataset.drawn || 0) + 1);
  }
  x(value) {
    const { now, scaled } = this.view, from = scaled(now[0]), to = scaled(now[1]);
    return this.left + (scaled(value) - from) / (to - from) * (this.width - this.left - this.right);
  }
  value(x) {
    const [from, to] = this.view.now.map(this.view.scaled);
    return this.view.unscaled(from + (x - this.left) / (this.width - this.left - this.right) * (to - from));
  }
  // Writes a label between `from` and the right edge, unless it would cover an earlier one. Returns whether it did.
  label(g, text, x, y, from = 0) {
    const size = g.measureText(text), edge = from ? this.width - this.right : this.width;
    x = Math.max(from + size.actualBoundingBoxLeft + 1, Math.min(x, edge - size.actualBoundingBoxRight - 1));
    y = Math.max(y, size.actualBoundingBoxAscent);
    const box = [x - size.actualBoundingBoxLeft - 2, y - size.actualBoundingBoxAscent, x + size.actualBoundingBoxRight + 2, y + size.actualBoundingBoxDescent];
    if (this.labels.some((other) => box[0] < other[2] && other[0] < box[2] && box[1] < other[3] && other[1] < box[3])) return false;
    this.labels.push(box);
    g.fillText(text, x, y);
    return true;
  }
  // Names a vertical line, on the side that has room.
  beside(g, word, x) {
    if (x < this.left || x > this.width) return;
    const width = g.measureText(word).width, start = x - width - 6 < this.left ? x + 4 : x - width - 4;
    g.textAlign = "left"; g.textBaseline = "top";
    if (!this.label(g, word, start, this.top + 3, this.left)) this.label(g, word, start, this.top + 17, this.left);
  }
  // Writes the names of rows, as [name, y], and leaves the rest of the width to the plot. A long name takes two lines.
  rowNames(g, rows) {
    const widthOf = (text) => g.measureText(text).width;
    this.left = Math.round(Math.min(this.width * 0.42, Math.max(this.view.left, ...rows.map(([name]) => widthOf(name) + 10))));
    g.save(); g.textAlign = "right"; g.textBaseline = "middle"; g.fillStyle = Colours.named("soft");
    const room = this.left - 8, long = rows.filter(([name]) => widthOf(name) > room);
    for (const row of rows) if (!long.includes(row)) this.label(g, row[0], this.left - 6, row[1]);
    g.font = "10px system-ui, sans-serif";
    for (const [name, y] of long) {
      let first = name;
      while (widthOf(first) > room) first = first.slice(0, -1);
      let rest = name.slice(first.length);
      while (rest.length > 2 && widthOf(rest) > room) rest = "…" + rest.slice(2);
      g.fillText(first, this.left - 6, rest ? y - 6 : y);
      if (rest) g.fillText(rest, this.left - 6, y + 6);
    }
    g.restore();
  }
  hover() {}
  drawOver() {}
  // A click moves the cursor. Where offsets are thinned, it goes to a time with exact ones if that is as near as the eye can tell.
  picked({ offsetX: x }) {
    if (this.view.at === null || x < this.left) return;
    const at = this.value(x) * 1e3, resolution = this.view.resolution(), step = resolution <= this.value(x + 4) * 1e3 - at ? resolution : 1;
    this.view.move(Math.round(at / step) * step);
  }
  timeAxis(g, top, bottom, label) {
    g.strokeStyle = Colours.named("grid"); g.fillStyle = Colours.named("soft");
    g.textAlign = "center"; g.textBaseline = "top"; g.lineWidth = 1;
    for (const value of ticksOf(...this.view.now, false, Math.max(4, this.width / 110))) {
      const x = Math.round(this.x(value)) + 0.5;
      g.beginPath(); g.moveTo(x, top); g.lineTo(x, bottom); g.stroke();
      this.label(g, labelOf(value), x, bottom + 4);
    }
    if (label) this.label(g, label, (this.left + this.width - this.right) / 2, bottom + 19);
  }
  // Shades the time of each fault, and draws a bar with its name above the plot. Notes in `unnamed` how many had no room for that.
  faults(g, scene) {
    const right = this.width - this.right, takenUntil = Array(faultRows(scene)).fill(-Infinity);
    this.unnamed = 0;
    g.textAlign = "left"; g.textBaseline = "middle";
    for (const band of scene.bands) {
      if (this.x(band.to) < this.left || this.x(band.from) > right) continue;
      const from = Math.max(this.x(band.from), this.left), to = Math.min(Math.max(this.x(band.to), from + 2), right);
      g.fillStyle = Colours.of(band.colour);
      g.globalAlpha = 0.13; g.fillRect(from, this.top, to - from, this.bottom - this.top);
      g.globalAlpha = 0.7; g.fillRect(from, this.top, 1, this.bottom - this.top);
      const width = g.measureText(band.text).width + 8, left = Math.min(from, this.width - width);
      const row = left < 0 ? -1 : takenUntil.findIndex((until) => until < left), y = this.top - (row + 1) * FAULT_ROW;
      if (row >= 0) {
        takenUntil[row] = Math.max(to, left + width);
        g.globalAlpha = 0.3; g.fillRect(from, y, to - from, FAULT_ROW - 2);
        g.globalAlpha = 1; g.fillStyle = Colours.named("ink");
        this.label(g, band.text, left + 4, y + FAULT_ROW / 2 - 0.5);
      } else this.unnamed++;
      g.globalAlpha = 1;
    }
  }
  // Writes below the chart what its picture has left out.
  explain(...texts) {
    const unnamed = this.unnamed ? `${this.unnamed} ${this.unnamed === 1 ? "fault has" : "faults have"} no room for a name here` : "";
    this.footnote = [...texts, unnamed].filter(Boolean).join(" · ");
    if (!Zoomable.isSaving) this.canvas.nextElementSibling.textContent = this.footnote;
  }
  sign(g, draw, x, y, size) {
    g.beginPath();
    if (draw === "circles") { g.arc(x, y, size, 0, 7); g.fill(); }
    else if (draw === "triangles") { g.moveTo(x, y - size - 1); g.lineTo(x + size, y + size); g.lineTo(x - size, y + size); g.closePath(); g.fill(); }
    else { g.moveTo(x - size, y - size); g.lineTo(x + size, y + size); g.moveTo(x + size, y - size); g.lineTo(x - size, y + size); g.stroke(); }
  }
  clip(g, top, bottom) { g.beginPath(); g.rect(this.left, top, this.width - this.left - this.right, bottom - top); g.clip(); }
}

// The value of a line of steps at a time, or undefined before its first point.
function stepAt({ points }, time) {
  let value;
  for (let i = 0; i < points.length && points[i] <= time; i += 2) value = points[i + 1];
  return value;
}

class Chart extends Zoomable {
  constructor(canvas, panel, scene, view) {
    const top = 6 + (panel.timed ? faultRows(scene) * FAULT_ROW : 0);
    super(canvas, view, top + (panel.rows.length ? panel.rows.length * RIBBON_ROW : 210) + 36);
    Object.assign(this, { panel, scene, top, bottom: this.height - 36 });
    canvas.setAttribute("role", "img");
    canvas.setAttribute("aria-label", panel.title + ". Keys: plus and minus zoom, arrows move, 0 shows all.");
  }
  hides(name) { return this.view.hidden.has(`${this.panel.id}/${name}`); }
  toggle(name) { this.view.hidden[this.hides(name) ? "delete" : "add"](`${this.panel.id}/${name}`); this.view.changed(); }
  get layers() { return this.panel.layers.filter((layer) => !this.hides(layer.name)); }
  // The vertical range: what is in view, once zoomed.
  range() {
    const axis = this.panel.y;
    if (!this.panel.timed || !this.view.zoomed || this.panel.heat) return [axis.from, axis.to];
    let low = Infinity, high = -Infinity;
    for (const { points } of this.layers) for (let i = 0; i < points.length; i += 2) {
      if (points[i + 1] === null || points[i] < this.view.now[0] || points[i] > this.view.now[1]) continue;
      low = Math.min(low, points[i + 1]); high = Math.max(high, points[i + 1]);
    }
    // A line of steps keeps the value that it had before the view begins.
    for (const layer of this.layers.filter(({ draw }) => draw === "steps")) {
      const value = stepAt(layer, this.view.now[0]) ?? NaN;
      if (value < low) low = value;
      if (value > high) high = value;
    }
    if (low > high) return [axis.from, axis.to];
    if (axis.log) return [Math.min(low * 0.8, high / 4), Math.max(high * 1.25, low * 4)];
    const room = Math.max((high - low) * 0.08, 0.5);
    return [Math.max(axis.from, low - room), high + room];
  }
  y(value) {
    let [from, to] = this.yRange;
    if (this.panel.y.log) { from = Math.log10(from); to = Math.log10(to); value = Math.log10(Math.max(value, 1e-9)); }
    return this.bottom - (value - from) / (to - from) * (this.bottom - this.top);
  }
  draw(g) {
    const { panel, scene, top, bottom } = this;
    this.yRange = this.range();
    this.rowNames(g, panel.rows.map((name, row) => [name, top + (row + 0.5) * RIBBON_ROW]));
    if (panel.timed) this.faults(g, scene);
    this.numberedNames = "";
    if (panel.x.names) this.namesAxis(g); else if (panel.x.log) this.logAxis(g); else this.timeAxis(g, top, bottom, panel.x.label);
    this.explain(this.numberedNames);
    if (panel.rows.length) this.drawRows(g); else this.yAxis(g);
    g.save(); this.clip(g, top, bottom);
    if (panel.heat) this.drawHeat(g);
    for (const area of panel.areas) if (!this.hides(area.layer)) this.drawArea(g, area);
    for (const layer of this.layers) this.drawLayer(g, layer);
    if (panel.timed) this.moments(g);
    if (this.pointed && !Zoomable.isSaving) {
      g.strokeStyle = Colours.named("ink"); g.lineWidth = 1.5;
      g.beginPath(); g.arc(this.pointed.x, this.pointed.y, 5, 0, 7); g.stroke();
    }
    g.restore();
    g.strokeStyle = Colours.named("soft"); g.lineWidth = 1;
    g.strokeRect(this.left + 0.5, top + 0.5, this.width - this.left - this.right, bottom - top);
  }
  namesAxis(g) {
    g.fillStyle = Colours.named("soft"); g.textAlign = "center"; g.textBaseline = "top";
    // Names that do not fit side by side become numbers, which the caption explains.
    const { names } = this.panel.x, fit = names.every((name) => g.measureText(name).width + 6 < this.x(2) - this.x(1));
    this.numberedNames = fit ? "" : names.map((name, n) => `#${n + 1}: ${name}`).join(" · ");
    names.forEach((name, n) => {
      const x = this.x(n + 1);
      if (x >= this.left && x <= this.width) this.label(g, fit ? name : `#${n + 1}`, x, this.bottom + 4);
    });
    this.label(g, this.panel.x.label, (this.left + this.width - this.right) / 2, this.bottom + 19);
  }
  logAxis(g) {
    g.strokeStyle = Colours.named("grid"); g.fillStyle = Colours.named("soft");
    g.textAlign = "center"; g.textBaseline = "top";
    for (const value of ticksOf(...this.view.now, true)) {
      const x = Math.round(this.x(value)) + 0.5;
      g.beginPath(); g.moveTo(x, this.top); g.lineTo(x, this.bottom); g.stroke();
      this.label(g, labelOf(value, this.panel.x), x, this.bottom + 4);
    }
    this.label(g, titleOf(this.panel.x), (this.left + this.width - this.right) / 2, this.bottom + 19);
  }
  yAxis(g) {
    g.textAlign = "right"; g.textBaseline = "middle"; g.lineWidth = 1;
    for (const value of ticksOf(...this.yRange, this.panel.y.log, 5, this.panel.y.is_whole)) {
      const y = Math.round(this.y(value)) + 0.5;
      g.strokeStyle = Colours.named("grid");
      g.beginPath(); g.moveTo(this.left, y); g.lineTo(this.width - this.right, y); g.stroke();
      g.fillStyle = Colours.named("soft");
      this.label(g, labelOf(value, this.panel.y), this.left - 6, y);
    }
    g.save(); g.translate(8, (this.top + this.bottom) / 2); g.rotate(-Math.PI / 2);
    g.textAlign = "center"; g.fillText(titleOf(this.panel.y), 0, 0); g.restore();
  }
  drawRows(g) {
    const { panel, top } = this, ground = Colours.named("ground");
    g.textBaseline = "middle";
    g.save(); this.clip(g, top, this.bottom);
    g.textAlign = "left";
    for (const cell of panel.cells) {
      const from = this.x(cell.from), to = Math.max(this.x(cell.to), from + 1), y = top + cell.row * RIBBON_ROW;
      if (to < this.left || from > this.width) continue;
      // The shade of a fault must not change the colour of a cell.
      g.fillStyle = ground; g.fillRect(from, y + 2, to - from, 18);
      g.globalAlpha = cell.strength; g.fillStyle = Colours.of(cell.colour);
      g.fillRect(from, y + 2, to - from, 18);
      g.globalAlpha = 1;
      if (!cell.shows_text) continue;
      if (to - from > 6) { g.strokeStyle = Colours.of(cell.colour); g.strokeRect(from + 0.5, y + 2.5, to - from - 1, 17); }
      const start = Math.max(from, this.left) + 4;
      if (g.measureText(cell.text).width + 6 < Math.min(to, this.width - this.right) - start) {
        g.fillStyle = cell.strength > 0.8 ? Colours.named("ground") : Colours.named("ink");
        this.label(g, cell.text, start, y + 11.5, this.left);
      }
    }
    g.restore();
  }
  drawArea(g, { points, colour }) {
    g.fillStyle = Colours.of(colour); g.globalAlpha = 0.2;
    g.beginPath();
    for (const [at, low] of points) g.lineTo(this.x(at), this.y(low));
    for (const [at, , high] of [...points].reverse()) g.lineTo(this.x(at), this.y(high));
    g.fill(); g.globalAlpha = 1;
  }
  // The value at which a row of the heat map begins.
  heatEdge(row) { return 10 ** (row / this.panel.heat.rows_per_decade); }
  drawHeat(g) {
    const { tiles, shades, column_s: width } = this.panel.heat, inks = shades.map((shade) => Colours.of(shade.colour));
    for (const [column, row, count] of tiles) {
      const shade = shades.findLastIndex(({ least }) => least <= count);
      const [from, to] = [column, column + 1].map((edge) => Math.round(this.x(edge * width)));
      const [low, high] = [row, row + 1].map((edge) => Math.round(this.y(this.heatEdge(edge))));
      g.globalAlpha = shades[shade].strength; g.fillStyle = inks[shade];
      g.fillRect(from, high, Math.max(to - from, 1), Math.max(low - high, 1));
    }
    g.globalAlpha = 1;
  }
  drawLayer(g, layer) {
    const { points } = layer, ink = Colours.of(layer.colour);
    g.strokeStyle = g.fillStyle = ink; g.lineWidth = 1.8; g.globalAlpha = 1;
    if (["circles", "crosses", "triangles"].includes(layer.draw)) {
      g.globalAlpha = layer.draw === "circles" ? 0.75 : 0.6; g.lineWidth = 1.2;
      const seen = new Set();
      for (let i = 0; i < points.length; i += 2) {
        const x = this.x(points[i]), y = this.y(points[i + 1]);
        if (x < this.left - 4 || x > this.width) continue;
        const place = Math.round(x) * 4096 + Math.round(y);
        if (seen.has(place)) continue;
        seen.add(place);
        this.sign(g, layer.draw, x, y, 2.2);
      }
      g.globalAlpha = 1;
      return;
    }
    g.setLineDash(layer.draw === "dashes" ? [6, 4] : []);
    g.beginPath();
    let broken = true, before = 0;
    for (let i = 0; i < points.length; i += 2) {
      if (points[i + 1] === null) { broken = true; continue; }
      const x = this.x(points[i]), y = this.y(points[i + 1]);
      if (broken) g.moveTo(x, y); else { if (layer.draw === "steps") g.lineTo(x, before); g.lineTo(x, y); }
      const alone = broken && (i + 2 >= points.length || points[i + 3] === null);
      if (alone) g.fillRect(x - 2, y - 2, 4, 4);
      broken = false; before = y;
    }
    g.stroke(); g.setLineDash([]);
  }
  moments(g) {
    const { scene, top, bottom } = this;
    g.fillStyle = Colours.named("ink");
    for (const tick of scene.elections) g.fillRect(this.x(tick.at) - 1, bottom - 9, 2, 9);
    for (const [at, word, ink] of [[scene.final_checks, "final checks", "soft"], [scene.violation, "violation", "bad"]]) {
      if (at === null || at === undefined) continue;
      const x = Math.round(this.x(at)) + 0.5;
      g.strokeStyle = g.fillStyle = Colours.named(ink); g.lineWidth = word === "violation" ? 2 : 1;
      g.beginPath(); g.moveTo(x, top); g.lineTo(x, bottom); g.stroke();
      if (this.panel.rows.length) continue;
      this.beside(g, word, x);
    }
  }
  hover(event) {
    const { offsetX: px, offsetY: py } = event, lines = [];
    if (!this.yRange || px < this.left || px > this.width - this.right) { Tip.hide(); return; }
    const found = this.thingAt(px, py);
    this.pointed = found && found.x !== undefined ? found : null;
    if (found) lines.push(found.text);
    if (this.panel.timed) {
      const at = this.value(px), slack = this.value(px + 3) - at;
      lines.push(Number(at.toFixed(3)) + " s");
      for (const band of this.scene.bands) if (at >= band.from - slack && at <= band.to + slack) {
        lines.push("fault: " + band.text + (band.to > band.from ? ` (${(band.to - band.from).toFixed(2)} s)` : ""));
      }
      for (const tick of this.scene.elections) if (Math.abs(tick.at - at) <= slack) lines.push(tick.text);
    }
    if (lines.length) Tip.show(lines.slice(0, 12).join("\n"), event.clientX, event.clientY); else Tip.hide();
    this.schedule();
  }
  // What a pixel shows, as its text and perhaps the point to mark.
  thingAt(px, py) {
    if (this.panel.rows.length) return this.cellAt(px, py);
    if (this.panel.heat) return this.tileAt(px, py);
    if (this.layers.length && this.layers.every(({ draw }) => draw === "steps")) return this.stepsAt(px);
    return this.nearest(px, py);
  }
  tileAt(px, py) {
    const { tiles, column_s: width, unit } = this.panel.heat, pointed = Math.floor(this.value(px) / width);
    const tile = tiles.find(([column, row]) => column === pointed && this.y(this.heatEdge(row + 1)) - 1 <= py && py <= this.y(this.heatEdge(row)) + 1);
    if (!tile) return null;
    const [low, high] = [tile[1], tile[1] + 1].map((edge) => labelOf(Number(this.heatEdge(edge).toPrecision(2)), this.panel.y));
    return { text: `${unit} from ${low} to ${high}: ${tile[2].toLocaleString("en")}` };
  }
  stepsAt(px) {
    const valueOf = (layer) => `${layer.name.replace(/ \(.*\)$/, "")}: ${stepAt(layer, this.value(px)) ?? 0}`;
    return { text: this.layers.map(valueOf).join("\n") };
  }
  nearest(px, py) {
    let best = null, least = 30 * 30;
    for (const layer of this.layers) for (let i = 0; i < layer.points.length; i += 2) {
      if (layer.points[i + 1] === null) continue;
      const x = this.x(layer.points[i]), y = this.y(layer.points[i + 1]);
      const far = (x - px) ** 2 + (y - py) ** 2;
      if (far < least) {
        least = far;
        const [xs, ys] = [this.panel.x, this.panel.y].map((axis) => axis.label);
        const name = (this.panel.x.names || [])[Math.round(layer.points[i]) - 1];
        const where = this.panel.timed ? "" : name !== undefined ? name + ", " : `${labelOf(layer.points[i])} ${xs.replace(/.*\((.*)\)/, "$1")}, `;
        best = { x, y, text: `${layer.name}: ${where}${labelOf(layer.points[i + 1])} ${ys.replace(/.*\((.*)\)/, "$1")}` };
      }
    }
    return best;
  }
  cellAt(px, py) {
    const at = this.value(px), row = Math.floor((py - this.top) / RIBBON_ROW);
    const cells = this.panel.cells.filter((cell) => cell.row === row && cell.from <= at && at <= cell.to);
    return cells.length ? { text: this.panel.rows[row] + ": " + cells.map((cell) => cell.text).join(", ") } : null;
  }
}
