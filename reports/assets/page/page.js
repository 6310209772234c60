// Puts the page together: every figure from the data that the page carries.
"use strict";

const make = (tag, attributes = {}, ...children) => {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name in element && typeof value !== "string") element[name] = value; else element.setAttribute(name, value);
  }
  element.append(...children);
  return element;
};

// Each is painted again when the colours change.
const signs = [];

function legendSign(draw, colour, opacity) {
  const sign = make("canvas", { width: 44, height: 24, style: "width:22px;height:12px;cursor:inherit" });
  const paint = () => {
    const g = sign.getContext("2d");
    g.reset(); g.scale(2, 2); g.strokeStyle = g.fillStyle = typeof colour === "string" ? Colours.named(colour) : Colours.of(colour); g.lineWidth = 2;
    if (draw === "square") { g.globalAlpha = opacity ?? 0.5; g.fillRect(5, 1, 12, 10); g.globalAlpha = opacity ?? 1; g.lineWidth = 1; g.strokeRect(5.5, 1.5, 11, 9); return; }
    if (draw === "tick") { g.beginPath(); g.moveTo(11, 1); g.lineTo(11, 11); g.stroke(); return; }
    if (draw === "mark") { g.arc(11, 6, 6, 0, 7); g.fill(); g.strokeStyle = Colours.named("ground"); g.lineWidth = 1.2; Zoomable.prototype.sign(g, "crosses", 11, 6, 2.5); return; }
    if (["circles", "crosses", "triangles"].includes(draw)) { Zoomable.prototype.sign(g, draw, 11, 6, 3.5); return; }
    g.setLineDash(draw === "dashes" ? [5, 3] : []);
    g.beginPath(); g.moveTo(0, 6); g.lineTo(22, 6); g.stroke();
  };
  paint();
  signs.push(paint);
  return sign;
}

function legendOf(chart, panel, scene) {
  const legend = make("div", { class: "legend" });
  for (const shade of panel.heat?.shades ?? []) {
    const unit = shade === panel.heat.shades.at(-1) ? ` ${panel.heat.unit}` : "";
    legend.append(make("span", {}, legendSign("square", shade.colour, shade.strength), shade.text + unit));
  }
  for (const layer of panel.layers) {
    const entry = make("button", { type: "button", title: "show or hide", "aria-pressed": "true" }, legendSign(layer.draw, layer.colour), layer.name);
    entry.addEventListener("click", () => chart.toggle(layer.name));
    chart.view.charts.push({ changed: () => entry.setAttribute("aria-pressed", String(!chart.hides(layer.name))) });
    legend.append(entry);
  }
  for (const [colour, word] of panel.legend) legend.append(make("span", {}, legendSign("square", colour), word));
  if (panel.timed && scene.elections.length) legend.append(make("span", {}, legendSign("tick", "ink"), "leader elected"));
  return legend;
}

function actionButton(text, title, act) {
  const element = make("button", { type: "button", title }, text);
  element.addEventListener("click", act);
  return element;
}

// `caption` says whose chart it is, and what it leaves out.
function saveButton(chart, title, caption) {
  return actionButton("save", "save this chart as PNG", () => saveChart(chart, title, caption, Zoomable, Colours.named));
}

function zoomButtons(view) {
  return [
    actionButton("+", "zoom in", () => view.zoom(0.5, view.focus)), actionButton("−", "zoom out", () => view.zoom(2, view.focus)),
    actionButton("◀", "earlier", () => view.pan(-0.3)), actionButton("▶", "later", () => view.pan(0.3)), actionButton("all", "show all", () => view.reset()),
  ];
}

// Adds a chart below its title, its note on what it leaves out, and its legend.
function addFigure(place, chart, { title, note }, scene, legend) {
  const save = saveButton(chart, title, [scene.subject, note].filter(Boolean).join(" · "));
  const bar = make("div", { class: "bar" }, make("h3", {}, title), ...zoomButtons(chart.view), save);
  const left = note ? [make("p", { class: "hint" }, note)] : [];
  place.append(make("figure", {}, bar, ...left, legend, chart.canvas, make("figcaption", { class: "hint" })));
}

function figure(place, panel, scene, shared) {
  const view = panel.timed ? shared : new SharedView(panel.x.from, panel.x.to, panel.x.log);
  const chart = new Chart(make("canvas", { id: "chart-" + panel.id }), panel, scene, view);
  addFigure(place, chart, panel, scene, legendOf(chart, panel, scene));
}

function timeline(place, data, shared) {
  const chart = new Timeline(make("canvas", { id: "timeline" }), data.timeline, data.scene, shared);
  const entries = [[0, "send ok"], [1, "outcome unknown"], [3, "failed"], [5, "poll"]];
  const legend = make("div", { class: "legend" }, ...entries.map(([colour, name]) => make("span", {}, legendSign("square", colour, 1), name)));
  addFigure(place, chart, { title: "Operations of each client", note: data.timeline.note }, data.scene, legend);
}

function spaceTime(place, data, shared, subject) {
  if (!data.windows.length) { place.append(make("p", { class: "hint" }, "The run left no trace.")); return; }
  // Colours go to the kinds of messages that there are; the most frequent ones come first.
  const counts = data.apis.map(() => 0);
  for (const window of data.windows) for (const message of window.messages) counts[message[4]]++;
  const order = data.apis.map((_, api) => api).sort((a, b) => counts[b] - counts[a]);
  const apis = data.apis.map((name, api) => ({ name, colour: [0, 2, 1, 4, 3, 5, 6, 7][Math.min(order.indexOf(api), 7)] }));
  const select = make("select", { "aria-label": "part of the run" });
  data.windows.forEach((window, n) => select.append(make("option", { value: String(n) }, window.title)));
  const holder = make("div");
  const open = (n) => {
    const canvas = make("canvas", { id: "diagram" });
    const diagram = new SpaceTime(canvas, data, data.windows[n], apis);
    const more = make("button", { type: "button", id: "expand" }), less = make("button", { type: "button", id: "narrow" }, "only what led to it");
    const said = make("span", { class: "hint", id: "shown", role: "status" });
    const used = [...new Set(data.windows[n].messages.map((message) => message[4]))].sort((a, b) => apis[a].name < apis[b].name ? -1 : 1);
    const filter = make("div", { class: "legend" });
    for (const api of used) {
      const button = make("button", { type: "button", title: "show or hide", "aria-pressed": "true" }, legendSign("line", apis[api].colour), apis[api].name);
      button.addEventListener("click", () => {
        diagram.off.has(api) ? diagram.off.delete(api) : diagram.off.add(api);
        button.setAttribute("aria-pressed", String(!diagram.off.has(api)));
        diagram.told();
      });
      filter.append(button);
    }
    diagram.onshown = () => {
      more.textContent = diagram.depth < diagram.cone.length && diagram.onlyCone ? "more of what led to it" : "everything";
      more.disabled = diagram.whole; less.hidden = !diagram.cone.length; less.disabled = diagram.onlyCone && diagram.depth <= 40;
      said.textContent = `${diagram.shown.length} of ${data.windows[n].messages.length} messages`;
    };
    more.addEventListener("click", () => diagram.expand());
    less.addEventListener("click", () => diagram.narrow());
    diagram.onshown();
    const bar = make("div", { class: "bar" }, ...zoomButtons(diagram.view), more, less, saveButton(diagram, "Messages: " + data.windows[n].title, subject), said);
    holder.replaceChildren(make("figure", {}, bar, filter, canvas));
    const chain = data.windows[n].chain;
    if (chain.length) {
      const steps = make("ol");
      for (const [, at, text] of chain) {
        const button = make("button", { type: "button" }, `${(millisOf(at / 1e6) / 1e3).toFixed(3)} s`);
        button.addEventListener("click", () => { diagram.view.set(at / 1e6 - 0.02, at / 1e6 + 0.02); canvas.scrollIntoView({ block: "nearest" }); shared.move(millisOf(at / 1e6)); });
        steps.append(make("li", {}, button, " " + text));
      }
      holder.append(steps);
    }
  };
  select.addEventListener("change", () => open(Number(select.value)));
  if (data.windows.length > 1) place.append(make("p", {}, select));
  place.append(holder);
  open(0);
}

const timeOfStep = (step) => millisOf(Number(step.dataset.at ?? step.dataset.callAt));

// The lanes, and the state of the cluster at the cursor.
function cluster(data, shared) {
  const history = new ClusterHistory(data.cluster), { lanes: nodes, partitions: all, at, partition } = data.cluster;
  const g = make("canvas").getContext("2d");
  g.font = "12px system-ui, sans-serif";
  Object.assign(shared, {
    at, earliest: Math.min(0, at), partition: partition ?? all[0]?.name ?? "",
    left: Math.max(shared.left, ...nodes.map((lane) => g.measureText(lane.name).width + 10)),
    resolution: () => Math.max(1, ...all.find((one) => one.name === shared.partition)?.replicas.map((replica) => replica.resolution) ?? []),
  });
  const canvas = make("canvas", { id: "lanes" }), legend = make("div", { class: "legend" });
  const lanes = new (defineLanes(Zoomable, Colours, Tip))(canvas, history, shared, data.panels.find((panel) => panel.timed)?.x.label ?? "time (s)");
  const select = make("select", { id: "lanes-partition", "aria-label": "partition", hidden: all.length < 2 }, ...all.map(({ name }) => make("option", { value: name }, name)));
  select.addEventListener("change", () => { shared.partition = select.value; shared.changed(); });
  const more = actionButton("", "more or fewer lanes", () => { shared.allLanes = !shared.allLanes; shared.changed(); });
  const times = [...document.querySelector("#story .cause")?.parentElement.querySelectorAll("[data-at], [data-call-at]") ?? []].map(timeOfStep);
  const [from, to] = [Math.min(at, ...times) / 1e3, Math.max(at, ...times) / 1e3], room = Math.max((to - from) * 0.2, 0.5);
  const toSteps = actionButton("steps", "zoom to the steps", () => shared.set(from - room, to + room));
  // In a long run the steps would be a few pixels apart.
  if (times.length && to - from + 2 * room < data.to / 20) { toSteps.click(); shared.opening = String(shared.now); }
  [more.hidden, toSteps.hidden] = [!lanes.hasMore, !times.length];
  let layout;
  shared.charts.push({ changed() {
    if (layout === lanes.layout) return;
    [layout, select.value, more.textContent] = [lanes.layout, shared.partition, shared.allLanes ? "fewer nodes" : `all ${nodes.length} nodes`];
    legend.replaceChildren(...lanes.legend.map(({ colour, opacity, name }) => make("span", {}, legendSign("square", colour, opacity), name)));
    if (lanes.marks.length) legend.append(make("span", {}, legendSign("mark", "bad"), "violation"));
  } });
  const title = make("h3", {}, "Nodes ", make("span", { class: "hint" }, "Click a lane, a chart or a step to move the cursor."));
  const bar = make("div", { class: "bar" }, title, select, more, ...zoomButtons(shared), toSteps, saveButton(lanes, "Nodes", data.scene.subject));
  document.getElementById("lanes-place").append(make("figure", {}, bar, legend, canvas));
  showCursor(document.getElementById("cursor"), make, history, shared);
}

// Pointing at a step shows its time in the charts, and a click moves the cursor there.
function steps(shared, partitions) {
  for (const step of document.querySelectorAll("[data-at], [data-call-at]")) {
    const row = step.closest("li"), at = timeOfStep(step), { partition } = row.parentElement.dataset;
    shared.earliest = Math.min(shared.earliest, at);
    row.addEventListener("pointerenter", () => { shared.pointed = at; shared.changed(); });
    row.addEventListener("pointerleave", () => { shared.pointed = null; shared.changed(); });
    row.addEventListener("click", () => {
      if (partitions.includes(partition)) shared.partition = partition;
      shared.move(at);
    });
    shared.charts.push({ changed() {
      row.classList.toggle("current", at === shared.at);
      if (step !== row) step.setAttribute("aria-pressed", String(at === shared.at));
    } });
  }
}

// On a narrow screen each row of a table with many columns becomes a list.
function stackTables() {
  for (const table of document.querySelectorAll(".wide table")) {
    const names = [...table.rows[0].cells].map((cell) => cell.textContent);
    if (names.length < 6 && !table.matches(".steps, #figures table")) continue;
    table.classList.add("stacked");
    for (const cell of table.querySelectorAll("td")) cell.dataset.column = names[cell.cellIndex];
  }
}

function copyButtons(link) {
  for (const button of document.querySelectorAll("button.copy")) button.addEventListener("click", async () => {
    const text = button.dataset.of ? document.getElementById(button.dataset.of).textContent : link();
    try { await navigator.clipboard.writeText(text); } catch {
      const field = make("textarea", { value: text });
      document.body.append(field); field.select(); document.execCommand("copy"); field.remove();
    }
    button.dataset.name ??= button.textContent;
    button.textContent = "copied";
    setTimeout(() => { button.textContent = button.dataset.name; }, 1500);
  });
}

function paintAll() {
  for (const paint of signs) paint();
  for (const chart of Zoomable.all) if (chart.canvas.isConnected) chart.paint(); else Zoomable.all.delete(chart);
}

// A chart is painted only when it is in view, so printing paints all of them: in light colours, at the width of the paper.
function printing() {
  const { dataset } = document.documentElement;
  let theme;
  addEventListener("beforeprint", () => {
    if (!Zoomable.paperWidth) theme = dataset.theme ?? "";
    [dataset.theme, Zoomable.paperWidth] = ["light", 720];
    paintAll();
  });
  addEventListener("afterprint", () => { [dataset.theme, Zoomable.paperWidth] = [theme, 0]; paintAll(); });
}

function themeButton() {
  const button = document.getElementById("theme");
  // A browser may refuse storage to a page from a file, and the choice then lasts until the page is closed.
  const stored = (use) => { try { return use(localStorage); } catch { return null; } };
  const chosen = stored((storage) => storage.getItem("tribunal-theme"));
  if (chosen) { document.documentElement.dataset.theme = chosen; paintAll(); }
  const dark = () => (document.documentElement.dataset.theme || (matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light")) === "dark";
  const name = () => { button.textContent = dark() ? "light" : "dark"; };
  button.addEventListener("click", () => {
    document.documentElement.dataset.theme = dark() ? "light" : "dark";
    stored((storage) => storage.setItem("tribunal-theme", document.documentElement.dataset.theme));
    name();
    paintAll();
  });
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", paintAll);
  name();
}

{
  const data = JSON.parse(document.getElementById("data").textContent);
  const shared = new SharedView(data.from, data.to);
  themeButton();
  if (data.cluster) cluster(data, shared);
  const scopes = followScope(shared, data, (place, panel, scene) => figure(place, panel, scene, shared));
  const names = data.cluster?.partitions.map(({ name }) => name) ?? [];
  const offsets = document.querySelector("[data-offsets]");
  if (offsets) followPartition(offsets, shared, names, (place, panel) => figure(place, panel, data.scene, shared));
  steps(shared, names);
  const operations = document.getElementById("operations-place");
  if (operations && data.timeline.operations.length) timeline(operations, data, shared);
  const diagram = document.getElementById("spacetime-place");
  if (diagram) spaceTime(diagram, data.spacetime, shared, data.scene.subject);
  stackTables();
  if (document.getElementById("log")) showLog(shared);
  copyButtons(keepInLink(shared, names, scopes));
  shared.changed();
  printing();
}
