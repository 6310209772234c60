// The log viewer. The page has every line, but only those around the visible ones are elements.
"use strict";

/** @typedef {[time: number, kind: string, host: string, level: number, text: string]} LogRow */

/** @param {{ now: number[], zoomed: boolean, opening?: string, charts: { changed(): void }[] }} view The time that the charts show. */
function showLog(view) {
  const DRAWN = 300, MARGIN = 100, SHORT = 400, LEVELS = ["debug", "info", "warning", "error"];
  const [box, body, host, level, search, position, count, data] = ["", "-rows", "-host", "-level", "-text", "-position", "-count", "-data"]
    .map((name) => /** @type {HTMLInputElement} */ (document.getElementById(`log${name}`)));
  /** @type {{ focus: number, rows: LogRow[] }} */
  const { focus, rows } = JSON.parse(data.textContent ?? "");
  const lines = rows.filter((row) => row[1] === "line");
  host.append(...[...new Set(lines.map((row) => row[2]))].sort().map((name) => new Option(name, name)));
  let shown = rows, first = 0, time = focus, placedAt = 0, range = String(view.now);

  /** @param {LogRow} row */
  function element([at, kind, name, rank, text]) {
    const row = document.createElement("tr");
    row.className = kind === "line" ? LEVELS[rank] : kind;
    for (const part of [`${(Math.floor(at * 1000 + 1e-5) / 1000).toFixed(3)} s`, name, search.value ? text : text.slice(0, SHORT)]) row.insertCell().textContent = part;
    row.cells[0].className = "n";
    if (row.cells[2].textContent !== text) {
      const more = Object.assign(document.createElement("button"), { type: "button", textContent: "more" });
      more.addEventListener("click", () => { row.cells[2].textContent = text; });
      row.cells[2].append("… ", more);
    }
    return row;
  }

  /** @param {Element | undefined} row */
  const depthOf = (row) => (row ?? box).getBoundingClientRect().top - box.getBoundingClientRect().top;

  /** Puts a row so many pixels below the top of the box. @param {number} index @param {number} depth */
  function place(index, depth = 60) {
    first = Math.max(0, Math.min(index - MARGIN, shown.length - DRAWN));
    body.replaceChildren(...shown.slice(first, first + DRAWN).map(element));
    box.scrollTop += depthOf(body.children[index - first]) - depth;
    placedAt = box.scrollTop;
    position.value = String(index);
  }

  function filter() {
    // The zoom with which the page opens hides no lines.
    const isZoomed = view.zoomed && String(view.now) !== view.opening;
    const [from, to] = isZoomed ? view.now : [-Infinity, Infinity];
    const wanted = search.value.toLowerCase(), name = host.value, least = Number(level.value);
    /** @param {LogRow} row */
    const matches = (row) => (!name || row[2] === name) && row[3] >= least && (!wanted || row[4].toLowerCase().includes(wanted));
    shown = rows.filter((row) => row[0] >= from && row[0] <= to && (row[1] !== "line" || matches(row)));
    const numbers = [shown.filter((row) => row[1] === "line").length, lines.length].map((number) => number.toLocaleString("en"));
    count.textContent = `${numbers.join(" of ")} lines${isZoomed ? `, from ${from.toFixed(3)} s to ${to.toFixed(3)} s` : ""}`;
    position.max = String(shown.length - 1);
    const index = shown.findIndex((row) => row[0] >= time);
    place(index < 0 ? shown.length - 1 : index);
  }

  box.addEventListener("scroll", () => {
    const top = [...body.children].findLastIndex((row) => depthOf(row) <= 60);
    if (box.scrollTop === placedAt || top < 0) return;
    [time, position.value, placedAt] = [shown[first + top][0], String(first + top), NaN];
    if (top < MARGIN / 2 && first > 0 || top > DRAWN - MARGIN && first + DRAWN < shown.length) place(first + top, depthOf(body.children[top]));
  });
  position.addEventListener("input", () => {
    time = shown[Number(position.value)]?.[0] ?? time;
    place(Number(position.value));
  });
  search.addEventListener("input", filter);
  for (const choice of [host, level]) choice.addEventListener("change", filter);
  for (const step of document.querySelectorAll("button[data-at]")) {
    step.parentElement?.addEventListener("click", () => { time = Number(step.getAttribute("data-at")); filter(); });
  }
  view.charts.push({
    changed() {
      if (range === String(view.now)) return;
      [range, time] = [String(view.now), view.zoomed ? view.now[0] : time];
      filter();
    },
  });
  filter();
}

Object.assign(globalThis, { showLog });
