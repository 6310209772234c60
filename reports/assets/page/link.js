// Keeps the view in the page's address: the cursor, the partition, the zoom, the lanes and the hidden lines.
"use strict";

/**
 * Restores the view of the address, and writes each change back. Returns a function that gives the current link.
 * @param {{ at: number | null, partition: string, allLanes: boolean, hidden: Set<string>, now: number[], full: number[], zoomed: boolean,
 *   charts: { changed(): void }[], move(at: number): void, set(from: number, to: number): void }} view
 * @param {string[]} partitions The names of those that the page has.
 */
function keepInLink(view, partitions) {
  const first = { at: view.at, partition: view.partition };
  function fragment() {
    const keys = new URLSearchParams();
    if (view.at !== null) keys.set("t", (view.at / 1e3).toFixed(3));
    if (view.partition) keys.set("partition", view.partition);
    if (view.zoomed) ["from", "to"].forEach((key, n) => keys.set(key, String(Number(view.now[n].toFixed(6)))));
    if (view.allLanes) keys.set("lanes", "all");
    for (const line of view.hidden) keys.append("hide", line);
    return `#${String(keys).replaceAll("%2F", "/")}`;
  }

  let written = fragment(), timer = 0;
  function restore() {
    // Any other fragment is the anchor of a section.
    if (!location.hash.includes("=")) return;
    const keys = new URLSearchParams(location.hash.slice(1));
    const [at, from, to] = ["t", "from", "to"].map((key) => Number.parseFloat(keys.get(key) ?? ""));
    view.partition = partitions.find((name) => name === keys.get("partition")) ?? first.partition;
    view.allLanes = keys.get("lanes") === "all";
    view.hidden = new Set(keys.getAll("hide"));
    if (first.at !== null) view.move(Number.isFinite(at) ? Math.round(at * 1e3) : first.at);
    if (from < to && Number.isFinite(to - from)) view.set(from, to); else view.set(view.full[0], view.full[1]);
    written = fragment();
  }

  // Browsers limit how often a page may change its address.
  function changed() {
    if (timer || written === fragment()) return;
    history.replaceState(null, "", written = fragment());
    timer = window.setTimeout(() => { timer = 0; changed(); }, 300);
  }
  restore();
  addEventListener("hashchange", restore);
  view.charts.push({ changed: () => queueMicrotask(changed) });
  return () => location.href.split("#")[0] + fragment();
}

Object.assign(globalThis, { keepInLink });
