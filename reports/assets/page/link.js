// Keeps the view in the page's address: the section, the topic or group, the cursor, the partition, the zoom, the lanes and the hidden lines.
"use strict";

/**
 * Restores the view of the address, and writes each change back. Returns a function that gives the current link.
 * @param {{ at: number | null, scope: string, partition: string, allLanes: boolean, hidden: Set<string>, now: number[], full: number[], zoomed: boolean,
 *   charts: { changed(): void }[], move(at: number): void, set(from: number, to: number): void }} view
 * @param {string[]} partitions The names of those that the page has.
 * @param {string[]} scopes The topics and groups that it has.
 */
function keepInLink(view, partitions, scopes) {
  const first = { at: view.at, partition: view.partition };
  let section = "";
  function fragment() {
    const keys = new URLSearchParams();
    if (view.scope) keys.set("of", view.scope);
    if (view.at !== null) keys.set("t", (view.at / 1e3).toFixed(3));
    if (view.partition) keys.set("partition", view.partition);
    if (view.zoomed) ["from", "to"].forEach((key, n) => keys.set(key, String(Number(view.now[n].toFixed(6)))));
    if (view.allLanes) keys.set("lanes", "all");
    for (const line of view.hidden) keys.append("hide", line);
    if (section) keys.set("section", section);
    return `#${String(keys).replaceAll("%2F", "/")}`;
  }

  let written = fragment(), timer = 0;
  function restore() {
    // Any other fragment is the anchor of a section, which joins the view.
    if (!location.hash.includes("=")) {
      section = location.hash.slice(1);
      if (section) history.replaceState(null, "", written = fragment());
      return;
    }
    const keys = new URLSearchParams(location.hash.slice(1));
    const [at, from, to] = ["t", "from", "to"].map((key) => Number.parseFloat(keys.get(key) ?? ""));
    view.partition = partitions.find((name) => name === keys.get("partition")) ?? first.partition;
    view.scope = scopes.find((scope) => scope === keys.get("of")) ?? "";
    section = keys.get("section") ?? "";
    view.allLanes = keys.get("lanes") === "all";
    view.hidden = new Set(keys.getAll("hide"));
    if (first.at !== null) view.move(Number.isFinite(at) ? Math.round(at * 1e3) : first.at);
    if (from < to && Number.isFinite(to - from)) view.set(from, to); else view.set(view.full[0], view.full[1]);
    written = fragment();
    requestAnimationFrame(scrollToView);
  }

  /** Goes to the link's section, or else to the lanes if they begin below the middle of the screen, as on a phone. */
  function scrollToView() {
    const lanes = document.getElementById("lanes-place");
    if (section) document.getElementById(section)?.scrollIntoView();
    else if (lanes && lanes.getBoundingClientRect().top > innerHeight / 2) lanes.scrollIntoView();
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
