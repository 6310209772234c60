"""Generated runs with several topics, a hundred partitions and overlapping faults: their figures are recomputed, and their page is used."""

import base64
import io
import json
import math
import os
import random
import subprocess
from collections import Counter
from itertools import pairwise

import pytest
from conftest import TRIBUNAL
from PIL import Image
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.by import By
from selenium.webdriver.support.select import Select
from test_figures import history, near, quantile, rows, sends
from test_key_figures import figures, peak_lags
from test_page import chart, opened, position, wait

TOPICS = {"orders": 50, "clicks": 35, "audit": 15}
SECOND_FAULTS = [
    'crash = { broker = "broker 1" }, restart_after = "5s"',
    'rolling_restart = { every = "2s", down = "1s" }',
    'pause = { broker = "broker 4" }, for = "6s"',
]


def scenario(number):
    draw = random.Random(number)
    topics = ", ".join(f'{{ name = "{name}", partitions = {count}, replication = 3, min_insync = 2 }}' for name, count in TOPICS.items())
    return f"""name = "topics"
cluster = {{ defaults = "short", fault_atlas = true, brokers = 9, racks = ["a", "b", "c"], dedicated_controllers = 1 }}
duration = "20s"
topic = [{topics}]
workload = [
  {{ kind = "producer", topic = "orders", rate = "{draw.randint(40, 60)}/s" }},
  {{ kind = "producer", topic = "clicks", rate = "{draw.randint(40, 60)}/s", acks = 1 }},
  {{ kind = "producer", topic = "audit", rate = "{draw.randint(5, 15)}/s" }},
  {{ kind = "group", group = "billing", topics = ["orders", "audit"], members = 2, commit = "auto" }},
  {{ kind = "group", group = "stats", topics = ["clicks"], commit = "auto" }},
]
fault = [
  {{ name = "zone b is cut off", at = "{draw.randint(4000, 5000)}ms", partition = {{ isolate = "rack:b" }}, heal_after = "7s" }},
  {{ at = "{draw.randint(7500, 9000)}ms", {SECOND_FAULTS[number]} }},
]
expect = {{ available_within = "{within_s(number)}s" }}
"""


def within_s(number):
    return [0.5, 0.1, 2][number]


@pytest.fixture(scope="module")
def generated(tmp_path_factory):
    folders = []
    for number in range(len(SECOND_FAULTS)):
        out = tmp_path_factory.mktemp("topics")
        (out / "s.toml").write_text(scenario(number))
        done = subprocess.run([TRIBUNAL, "run", "s.toml", "--seed", "0", "--out", "."], cwd=out, capture_output=True, text=True, check=False,
                              env=os.environ | {"TRIBUNAL_PLAIN_FILES": "1"})
        assert done.returncode in (0, 100), done.stderr
        folders.append(out / "topics/0x0")
    return folders


@pytest.fixture(params=range(len(SECOND_FAULTS)))
def number(request):
    return request.param


@pytest.fixture
def folder(generated, number):
    return generated[number]


def lines_of(folder, name):
    return [json.loads(line) for line in (folder / name).open()]


def topic_of(partition):
    return partition.split("/")[0]


def test_the_sends_of_each_topic_are_timed(folder, number):
    all_sends = sends(folder)
    for topic in TOPICS:
        own, found = [send for send in all_sends if topic_of(send[0]) == topic], figures(folder)["topics"][topic]
        times = [end - due for _, due, end, _, _ in own]
        near(found["send_p50_s"], quantile(times, 0.5), 0, 1e-6)
        near(found["send_p99_s"], quantile(times, 0.99), 0, 1e-6)
        available = sum(time <= within_s(number) for time in times)
        near(found["availability"], available / len(times), 0, 1e-6)
        outages = []
        for partition in {send[0] for send in own}:
            waits = [(due, end) for of, due, end, _, _ in own if of == partition]
            for last, ack in pairwise([-math.inf, *sorted({end for _, end in waits})]):
                outages.append(ack - max(last, min(due for due, end in waits if end > last)))
        near(found["write_outage"]["length_s"], max(outages), 0, 1e-6)

        def table(name, topic=topic):
            return [row for row in rows(folder, name) if (row["of"], row["name"]) == ("topic", topic)]

        assert sum(int(row["available"]) for row in table("availability.csv")) == available
        near(max(float(row["max_ms"]) for row in table("latency.csv")), max(times) * 1e3, 0, 1e-3)
        tiles = [row for row in table("heat_map.csv") if row["operation"] == "send"]
        assert sum(int(row["records"]) for row in tiles) == len(times)
        assert sum(int(row["records"]) for row in tiles if float(row["from_ms"]) >= 1000) == sum(time >= 1 for time in times)


def test_the_losses_of_each_partition_are_counted(folder):
    lines = history(folder)
    final = {line["value"] for line in lines if (line["client"], line["event"]) == ("auditor", "polled")}
    written = [line for line in lines if line["client"].startswith("producer")]
    values = {(line["client"], line["record"]): line["value"] for line in written if line["event"] == "send"}
    acknowledged = [line for line in written if line["event"] == "acknowledged"]
    lost = Counter(line["partition"] for line in acknowledged if values[line["client"], line["record"]] not in final)
    assert lost and {row["partition"]: int(row["lost_records"]) for row in rows(folder, "partitions.csv") if row["lost_records"] != "0"} == lost
    for topic, found in figures(folder)["topics"].items():
        assert found["acknowledged"] == sum(topic_of(line["partition"]) == topic for line in acknowledged)
        assert found["lost"] == sum(count for partition, count in lost.items() if topic_of(partition) == topic)


def test_the_lag_of_each_topic_and_group_keeps_its_peak(folder):
    peaks, found, plotted = peak_lags(folder), figures(folder), Counter()
    for row in rows(folder, "reader_lag.csv"):
        key = row["reader"].removeprefix("group "), row["topic"] or None
        plotted[key] = max(plotted[key], int(row["lag_records"]))
    assert plotted == peaks
    assert {group: own["peak_lag"] for group, own in found["groups"].items()} == {group: peaks[group, None] for group in ("billing", "stats")}
    for topic in TOPICS:
        assert found["topics"][topic]["peak_lag"] == max(peak for (_, of), peak in peaks.items() if of == topic)


def test_the_counts_of_partitions_are_those_of_the_controller(folder):
    changes = [line for line in lines_of(folder, "cluster.jsonl") if line["event"] == "partition" and not line["partition"].startswith("__")]
    conditions = {"under-replicated": 3, "under min.insync.replicas": 2, "offline": 0}

    def states(row):
        known = {line["partition"]: line for line in changes if line["time_s"] <= float(row["time_s"]) + 1e-6}
        return [state for partition, state in known.items() if row["name"] in ("all", topic_of(partition))]

    counts, leaders = rows(folder, "replication.csv"), rows(folder, "leaders.csv")
    assert max(int(row["partitions"]) for row in counts) == sum(TOPICS.values()), "each partition has a replica in zone b"
    for row in counts:
        assert int(row["partitions"]) == sum(state["leader"] is None or len(state["isr"]) < conditions[row["condition"]] for state in states(row)), row
    assert {row["name"] for row in leaders} == {"all", *TOPICS}
    for row in leaders:
        assert int(row["partitions"]) == sum(state["leader"] == int(row["broker"]) for state in states(row)), row


def test_an_election_belongs_to_a_fault_of_the_old_leader(folder):
    faults = {fault["kind"]: fault for fault in lines_of(folder, "faults.jsonl")}
    table = [row for row in rows(folder, "recovery.csv") if row["leader"] != row["leader_before"] and topic_of(row["partition"]) in TOPICS]
    assert {row["fault"] for row in table} == set(faults)
    for row in table:
        fault = faults[row["fault"]]
        strikes = [(turn["node"], turn["began_s"]) for turn in fault.get("turns", [])] or [(node, fault["began_s"]) for node in fault["nodes"]]
        assert any(node == f"b{row['leader_before']}" and abs(began - float(row["fault_s"])) < 1e-5 for node, began in strikes), row


@pytest.fixture
def page(chromium, generated):
    chromium.get("about:blank")
    return opened(chromium, generated[0])


def visible(page, selector):
    return [element.text for element in page.find_elements(By.CSS_SELECTOR, selector) if element.is_displayed()]


def test_one_control_chooses_a_topic_and_the_link_keeps_it(page, generated):
    assert visible(page, "#topics [data-choose]")[0] == "clicks", "the topic that has lost records is first"
    Select(page.find_element(By.ID, "scope")).select_by_value("topic audit")
    acknowledged = figures(generated[0])["topics"]["audit"]["acknowledged"]
    assert visible(page, ".key-figures dd")[:2] == ["audit", str(acknowledged)]
    chart(page, "chart-isr-topic-audit")
    page.find_element(By.LINK_TEXT, "Latency").click()
    wait(lambda: "section=latency" in page.current_url and "of=topic+audit" in page.current_url)
    page.refresh()
    assert visible(page, ".key-figures dd")[0] == "audit"
    assert Select(page.find_element(By.ID, "lanes-partition")).first_selected_option.text.startswith("audit/")
    wait(lambda: abs(page.execute_script("return document.getElementById('latency').getBoundingClientRect().top")) < 120)
    group = page.find_element(By.CSS_SELECTOR, "[data-choose='group stats']")
    page.execute_script("arguments[0].scrollIntoView({block: 'center'})", group)
    group.click()
    assert visible(page, ".key-figures dd")[0] == "stats" and not visible(page, "#availability p")
    assert page.get_log("browser") == []


def test_a_chart_says_what_it_leaves_out_and_counts_whole_replicas(page):
    canvas = chart(page, "chart-isr")
    assert "the worst 24 of 100 partitions" in canvas.find_element(By.XPATH, "..").text
    ActionChains(page).move_to_element_with_offset(canvas, int(position(page, canvas, 1) - canvas.size["width"] / 2), 0).perform()
    wait(lambda: any(": 3 replicas" in text for text in visible(page, ".tip")))


def test_the_offsets_follow_the_partition_of_the_lanes(page):
    Select(page.find_element(By.ID, "lanes-partition")).select_by_value("orders/38")
    assert [title for title in visible(page, "figure h3") if "log end" in title] == ["orders/38: log end and high watermark of each replica"]


def test_a_logarithmic_axis_is_zoomed_by_factors(page):
    canvas = chart(page, "chart-distribution")
    canvas.send_keys("+")
    full, now = page.execute_script("const { full, now } = [...Zoomable.all].find((one) => one.canvas === arguments[0]).view; return [full, now]", canvas)
    near(now[0] / full[0], full[1] / now[1])
    assert now[0] > full[0]


def test_a_double_click_leaves_the_cursor(page):
    before = page.find_element(By.ID, "cursor-time").get_attribute("value")
    ActionChains(page).double_click(chart(page, "chart-availability")).perform()
    assert page.find_element(By.ID, "cursor-time").get_attribute("value") == before


def test_a_tap_shows_a_tooltip(page):
    canvas = chart(page, "chart-availability")
    left, top = page.execute_script("const box = arguments[0].getBoundingClientRect(); return [box.x, box.y]", canvas)
    x, y = left + position(page, canvas, 6), top + 100
    page.execute_cdp_cmd("Input.dispatchTouchEvent", {"type": "touchStart", "touchPoints": [{"x": x, "y": y}]})
    page.execute_cdp_cmd("Input.dispatchTouchEvent", {"type": "touchEnd", "touchPoints": []})
    wait(lambda: any("fault: zone b is cut off" in text for text in visible(page, ".tip")))


def test_the_theme_outlasts_a_reload(page):
    page.find_element(By.ID, "theme").click()
    page.refresh()
    theme = page.execute_script("const { theme } = document.documentElement.dataset; localStorage.clear(); return theme")
    assert theme == "dark"


def test_a_saved_chart_fits_a_page_and_names_its_run_and_faults(page):
    canvas = chart(page, "chart-isr")
    texts, address = page.execute_script("""
        const texts = [], { fillText } = CanvasRenderingContext2D.prototype;
        let address;
        CanvasRenderingContext2D.prototype.fillText = function (...all) { texts.push(all[0]); fillText.apply(this, all); };
        HTMLAnchorElement.prototype.click = function () { address = this.href; };
        arguments[0].parentElement.querySelector("[title^=save]").click();
        return [texts, address];""", canvas)
    assert "zone b is cut off" in texts and "topics · seed 0x0 · all topics · the worst 24 of 100 partitions" in texts
    picture = Image.open(io.BytesIO(base64.b64decode(address.split(",")[1])))
    assert picture.height < picture.width
