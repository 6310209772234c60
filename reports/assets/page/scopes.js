// Shows the figures and charts of the cluster, a topic or a group, and the offsets of the chosen partition.
"use strict";

/**
 * @typedef {{ id: string }} PanelData
 * @typedef {{ panels: PanelData[], scene: object, partition?: string | null }} PartData
 * @typedef {{ scope: string, partition: string, charts: { changed(): void }[], changed(): void }} ScopedView
 */

/** The data that the page carries in the script element with this attribute. @param {string} attribute @param {string} value */
function carried(attribute, value) {
  const element = document.querySelector(`script[${attribute}="${CSS.escape(value)}"]`);
  return element ? JSON.parse(element.textContent) : undefined;
}

/**
 * Keeps the page at the scope of `view`, which is empty for the cluster. The charts of a scope are made when it is first shown.
 * Returns the scopes that the page has besides the cluster.
 * @param {ScopedView} view @param {PartData} cluster
 * @param {(place: Element, panel: PanelData, scene: object) => void} addFigure
 */
function followScope(view, cluster, addFigure) {
  const control = /** @type {HTMLSelectElement | null} */ (document.getElementById("scope"));
  const pieces = /** @type {HTMLElement[]} */ ([...document.querySelectorAll("[data-scope]")]);
  /** @type {Map<string, PartData>} */
  const made = new Map();

  /** The data of a scope, whose charts are then on the page. @param {string} scope */
  function make(scope) {
    const known = made.get(scope);
    if (known) return known;
    /** @type {PartData} */
    const part = scope ? carried("data-part", scope) : cluster;
    for (const place of document.querySelectorAll("[data-panels]")) {
      const isOwn = (place.closest("[data-scope]")?.getAttribute("data-scope") ?? "") === scope;
      const panel = part.panels.find(({ id }) => id === place.getAttribute("data-panels"));
      // The id of a chart names its canvas and its saved file, so each scope needs its own.
      if (isOwn && panel) addFigure(place, scope ? { ...panel, id: `${panel.id}-${scope.replaceAll(" ", "-")}` } : panel, part.scene);
    }
    made.set(scope, part);
    return part;
  }

  /** @param {string} scope */
  function choose(scope) {
    view.scope = scope;
    view.partition = make(scope).partition ?? view.partition;
    view.changed();
  }

  let shown = "";
  make("");
  view.charts.push({ changed() {
    if (shown === view.scope) return;
    shown = view.scope;
    make(shown);
    for (const piece of pieces) piece.hidden = piece.dataset.scope !== shown;
    if (control) control.value = shown;
  } });
  control?.addEventListener("change", () => choose(control.value));
  for (const button of document.querySelectorAll("[data-choose]")) {
    button.addEventListener("click", () => choose(button.getAttribute("data-choose") ?? ""));
  }
  return [...control?.options ?? []].map((option) => option.value);
}

/**
 * Keeps the chart of the chosen partition's offsets in `place`, below a control that chooses among the user's partitions.
 * @param {Element} place @param {ScopedView} view @param {string[]} partitions
 * @param {(place: Element, panel: PanelData) => void} addFigure
 */
function followPartition(place, view, partitions, addFigure) {
  const control = document.createElement("select"), line = document.createElement("p");
  control.setAttribute("aria-label", "partition");
  control.append(...partitions.filter((name) => !name.startsWith("__")).map((name) => new Option(name)));
  control.addEventListener("change", () => { view.partition = control.value; view.changed(); });
  line.append(control);
  line.hidden = control.length < 2;
  place.append(line);
  /** @type {Map<string, HTMLElement>} */
  const holders = new Map();
  view.charts.push({ changed() {
    control.value = view.partition;
    if (!holders.has(view.partition)) {
      const holder = place.appendChild(document.createElement("div")), panel = carried("data-offsets-of", view.partition);
      // The place at the top of the page names its first chart.
      const ownId = holders.size ? "" : place.getAttribute("data-offsets");
      holders.set(view.partition, holder);
      if (panel) addFigure(holder, { ...panel, id: ownId || panel.id });
    }
    for (const [partition, holder] of holders) holder.hidden = partition !== view.partition;
  } });
}

Object.assign(globalThis, { followScope, followPartition });
