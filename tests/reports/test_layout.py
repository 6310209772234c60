"""No label of a page overlaps another one or is clipped, on a wide and on a narrow screen."""

from itertools import combinations

import pytest
from conftest import tribunal
from selenium.webdriver.common.by import By
from test_page import chart, opened, pixels, position, wait

# Notes the box of each text that a canvas draws, and the area that it is clipped to.
RECORDER = """
const proto = CanvasRenderingContext2D.prototype;
const after = (name, then) => { const own = proto[name]; proto[name] = function (...all) { own.apply(this, all); then(this, ...all); }; };
after("scale", (g) => { g.canvas.texts = []; g.areas = [[0, 0, g.canvas.width, g.canvas.height]]; });
after("save", (g) => g.areas.unshift(g.areas[0]));
after("restore", (g) => g.areas.shift());
after("rect", (g, x, y, width, height) => { g.path = [x, y, x + width, y + height]; });
after("clip", (g) => { g.areas[0] = g.path; });
after("fillText", (g, text, x, y) => {
  const size = g.measureText(text), at = (x, y) => g.getTransform().transformPoint({ x, y });
  const a = at(x - size.actualBoundingBoxLeft, y - size.actualBoundingBoxAscent);
  const b = at(x + size.actualBoundingBoxRight, y + size.actualBoundingBoxDescent);
  if (text) g.canvas.texts.push([text, [Math.min(a.x, b.x), Math.min(a.y, b.y), Math.max(a.x, b.x), Math.max(a.y, b.y)], g.areas[0]]);
});
"""
TOPIC = "payments.settlement-requests.v2"
LONG_NAMES = f"""name = "long-names"
cluster = {{ defaults = "short", fault_atlas = true }}
topic = [{{ name = "{TOPIC}", partitions = 3, replication = 3, min_insync = 2 }}]
workload = [
  {{ kind = "producer", topic = "{TOPIC}", rate = "20/s", for = "10s" }},
  {{ kind = "group", group = "settlement-reconciliation", topics = ["{TOPIC}"], assignor = "range" }},
]
fault = [{{ at = "6s", crash = {{ broker = "leader:{TOPIC}/0" }}, restart_after = "4s" }}]
expect = {{ longest_outage = "1s", availability = "99.9%" }}
sweep = {{ knob = "workload.assignor", values = ["range", "round-robin", "sticky", "cooperative-sticky"] }}
"""


@pytest.fixture(scope="module")
def pages(tmp_path_factory, held, failed):
    out = tmp_path_factory.mktemp("layout")
    (out / "s.toml").write_text(LONG_NAMES)
    tribunal("run", out / "s.toml", "--seed", 0, "--out", out, code=100)
    tribunal("sweep", out / "s.toml", "--seeds", "0..2", "--out", out, code=100)
    tribunal("hunt", out / "s.toml", "--seeds", "0x6b3500000000..0x6b3500000003", "--no-shrink", "--out", out / "hunt", code=100)
    (out / "t.toml").write_text('name = "t"\ncluster = { defaults = "short", fault_atlas = true }\ntopic = [{ name = "orders", replication = 2 }]\n')
    tribunal("check", out / "t.toml", "--out", out)
    return {"steps": out / "t/lost.html", "held": held / "report.html", "failed": failed / "report.html", "groups": out / "long-names/0x0/report.html",
            "sweep": out / "long-names/compare.html", "hunt": out / "hunt/hunt.html"}


@pytest.fixture(params=[1400, 400])
def width(chromium, request):
    script = chromium.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": "{" + RECORDER + "}"})
    chromium.execute_cdp_cmd(
        "Emulation.setDeviceMetricsOverride", {"width": request.param, "height": 900, "deviceScaleFactor": 1, "mobile": False})
    yield request.param
    chromium.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})
    chromium.execute_cdp_cmd("Page.removeScriptToEvaluateOnNewDocument", script)


@pytest.mark.parametrize("kind", ["held", "failed", "groups", "sweep", "hunt"])
def test_labels_are_whole_and_apart(chromium, pages, width, kind):
    chromium.get(pages[kind].as_uri())
    names = chromium.execute_script("""
        for (const details of document.querySelectorAll("details")) details.open = true;
        return [...document.querySelectorAll("canvas[id]")].filter((canvas) => canvas.clientWidth).map((canvas) => canvas.id);""")
    assert names
    assert chromium.execute_script("return document.documentElement.scrollWidth") <= width
    assert chromium.execute_script("return [...document.querySelectorAll('.stacked')].every((table) => table.scrollWidth <= innerWidth)") or width > 400
    for name in names:
        texts = chromium.execute_script("return arguments[0].texts", chart(chromium, name))
        assert len(texts) >= 3, name
        for text, (left, top, right, bottom), area in texts:
            assert "…" not in text and min(left - area[0], top - area[1], area[2] - right, area[3] - bottom) > -0.5, (name, text)
        for (one, a, _), (other, b, _) in combinations(texts, 2):
            assert min(a[2] - b[0], b[2] - a[0], a[3] - b[1], b[3] - a[1]) <= 0, (name, one, other)


@pytest.mark.parametrize("kind", ["steps", "sweep"])
def test_no_column_is_cut_off(chromium, pages, width, kind):
    chromium.get(pages[kind].as_uri())
    edges = chromium.execute_script("""
        return [...document.querySelectorAll("section table")].map((table) => table.getBoundingClientRect().right);""")
    assert edges and max(edges) <= width


def test_the_answer_comes_first_and_internal_topics_are_folded(chromium, pages):
    page = opened(chromium, pages["groups"].parent)
    tops = [page.find_element(By.ID, name).location["y"] for name in ("verdict", "harm", "key-figures", "lanes", "cursor", "chart-main")]
    assert tops == sorted(tops) and tops[3] < 400
    assert "__consumer_offsets" in page.page_source and "__consumer_offsets" not in page.find_element(By.ID, "partitions").text
    availability = page.find_element(By.CSS_SELECTOR, "#availability strong").text
    assert f"availability {availability}" in page.find_element(By.ID, "objectives").text


def test_a_step_moves_the_cursor_in_the_charts(chromium, pages):
    page = opened(chromium, pages["groups"].parent)
    canvas, steps = chart(page, "chart-main"), page.find_elements(By.CSS_SELECTOR, ".cause button")
    place = (position(page, canvas, 6), 100)
    assert steps[0].text == "6.000 s" and pixels(canvas).getpixel(place) == (0, 96, 168), "a wait opens at its fault"
    page.execute_script("scrollTo(0, 0)")
    steps[-1].click()
    wait(lambda: pixels(chart(page, "chart-main")).getpixel(place) != (0, 96, 168))
