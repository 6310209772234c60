// Saves a chart as a picture that stands alone: with its title, its subject and its legend, and without the cursor.
"use strict";

/** @typedef {{ canvas: HTMLCanvasElement, width: number, height: number, footnote?: string, paint(): void }} SavedChart */

/** Every picture has the width of those that the command line saves, whatever the screen's. */
const SAVED_WIDTH = 1000;

/**
 * Places the visible entries of a chart's legend in lines.
 * @param {CanvasRenderingContext2D} g @param {HTMLCanvasElement} canvas
 * @returns {{ entry: Element, left: number, line: number }[]}
 */
function placeLegend(g, canvas) {
  const entries = canvas.parentElement?.querySelectorAll(".legend > :not([aria-pressed=false])") ?? [];
  const placed = [];
  let left = 10, line = 0;
  for (const entry of entries) {
    const room = g.measureText(entry.textContent).width + 42;
    if (left > 10 && left + room > SAVED_WIDTH) [left, line] = [10, line + 1];
    placed.push({ entry, left, line });
    left += room;
  }
  return placed;
}

/**
 * The picture of a chart that has just been painted at `SAVED_WIDTH`.
 * @param {SavedChart} chart @param {string} title @param {string} caption @param {(name: string) => string} colourOf
 */
function pictureOf({ canvas, height, footnote }, title, caption, colourOf) {
  const FONT = "13px system-ui, sans-serif", LINE = 20, CAPTION_MIDDLE = 40;
  const picture = document.createElement("canvas"), g = /** @type {CanvasRenderingContext2D} */ (picture.getContext("2d"));
  g.font = FONT;
  const legend = placeLegend(g, canvas), legendLines = (legend.at(-1)?.line ?? -1) + 1;
  const chartTop = CAPTION_MIDDLE + legendLines * LINE + 12;
  // A new size resets the context.
  Object.assign(picture, { width: 2 * SAVED_WIDTH, height: 2 * (chartTop + height) });
  g.scale(2, 2);
  g.fillStyle = colourOf("ground");
  g.fillRect(0, 0, SAVED_WIDTH, chartTop + height);
  Object.assign(g, { fillStyle: colourOf("soft"), textBaseline: "middle", font: FONT });
  g.fillText([caption, footnote].filter(Boolean).join(" · "), 10, CAPTION_MIDDLE, SAVED_WIDTH - 20);
  g.fillStyle = colourOf("ink");
  for (const { entry, left, line } of legend) {
    const middle = CAPTION_MIDDLE + (line + 1) * LINE;
    g.drawImage(/** @type {HTMLCanvasElement} */ (entry.firstChild), left, middle - 6, 22, 12);
    g.fillText(entry.textContent, left + 26, middle);
  }
  g.font = "600 15px system-ui, sans-serif";
  g.fillText(title, 10, 18, SAVED_WIDTH - 20);
  g.drawImage(canvas, 0, chartTop, SAVED_WIDTH, height);
  return picture;
}

/**
 * Downloads a chart as PNG.
 * @param {SavedChart} chart @param {string} title @param {string} caption
 * @param {{ paperWidth: number, isSaving: boolean }} painting How all charts are painted.
 * @param {(name: string) => string} colourOf
 */
function saveChart(chart, title, caption, painting, colourOf) {
  Object.assign(painting, { paperWidth: SAVED_WIDTH, isSaving: true });
  chart.paint();
  const picture = pictureOf(chart, title, caption, colourOf);
  Object.assign(painting, { paperWidth: 0, isSaving: false });
  chart.paint();
  const download = `${chart.canvas.id.replace(/^chart-/, "")}.png`;
  Object.assign(document.createElement("a"), { href: picture.toDataURL("image/png"), download }).click();
}

Object.assign(globalThis, { saveChart });
