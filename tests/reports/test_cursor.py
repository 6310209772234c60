"""The lanes and the cursor of a run's page."""

import json
from pathlib import Path

import pytest
from conftest import run, tribunal
from PIL import Image
from selenium.webdriver.common.by import By
from selenium.webdriver.remote.webdriver import WebDriver
from test_page import opened, wait

# The time and the replica of the first wrong step.
PLANTED = {
    "KAFKA-7164": ("6.696", "broker 3"),
    "KIP-279": ("4.938", "broker 3"),
    "KIP-320-truncation": ("3.332", "broker 4"),
    "KIP-903": ("5.208", "broker 4"),
    "KIP-966": ("11.566", "broker 3"),
}
ROWS = """return [...document.querySelectorAll("#cursor-state tbody")].map(
    (body) => [...body.querySelectorAll("td")].map((cell) => cell.textContent))"""


@pytest.fixture(scope="module")
def folders(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    return {bug: run(tmp_path_factory.mktemp("planted"), [f"tests/planted/{bug}.toml", "--bug", bug], 100) for bug in PLANTED}


def time_of(page: WebDriver) -> str:
    return str(page.find_element(By.ID, "cursor-time").get_property("value"))


@pytest.mark.parametrize("bug", PLANTED)
def test_the_page_opens_at_the_wrong_replica(chromium: WebDriver, folders: dict[str, Path], bug: str) -> None:
    page = opened(chromium, folders[bug])
    wrong = [cell.text for cell in page.find_elements(By.CSS_SELECTOR, "#cursor-state .wrong tr:first-child td:first-child")]
    assert (time_of(page), *wrong) == PLANTED[bug]


@pytest.mark.parametrize("bug", ["KIP-320-truncation", "KIP-903"])
def test_each_step_shows_what_a_replay_ends_with(chromium: WebDriver, folders: dict[str, Path], bug: str, tmp_path: Path) -> None:
    page = opened(chromium, folders[bug])
    for step in page.find_elements(By.CSS_SELECTOR, ".cause button"):
        step.click()
        assert step.text == f"{time_of(page)} s"
        arguments = ["--until", f"{time_of(page)}s", "--out", tmp_path, "--no-report", "--message-format", "json"]
        said = tribunal("replay", folders[bug], *arguments, code=0 if float(time_of(page)) < float(PLANTED[bug][0]) else 100)
        [state] = [line for line in map(json.loads, said.splitlines()) if line["type"] == "cluster"]
        name = page.find_element(By.CSS_SELECTOR, "#cursor-state caption b").text
        [replicas] = [partition["replicas"] for partition in state["partitions"] if partition["name"] == name]
        rows = [[f"broker {row.pop('broker')}", *("" if value is None else str(value) for value in row.values())] for row in replicas]
        assert [[*row, ""][:7] for row in page.execute_script(ROWS)] == rows, step.text


def test_the_page_of_skipped_records_opens_at_the_crash_of_their_member(chromium: WebDriver, tmp_path: Path) -> None:
    (tmp_path / "s.toml").write_text("""name = "s"
cluster = { defaults = "short", fault_atlas = true }
duration = "12s"
topic = [{ name = "t", partitions = 2, replication = 3, min_insync = 2 }]
workload = [{ kind = "producer", topic = "t", rate = "60/s", for = "10s" },
    { kind = "group", group = "g", topics = ["t"], members = 2, commit = "before", processing = "30ms..40ms" }]
fault = [{ at = "4s", crash = { broker = "member 0 of g" }, restart_after = "5s" }]
expect = { also_never = ["group-skipped"] }""")
    assert time_of(opened(chromium, run(tmp_path, [str(tmp_path / "s.toml"), "--seed", "2"], 100))) == "4.000"


def test_a_broker_that_shuts_down_is_stopping_before_it_has_stopped(chromium: WebDriver, tmp_path: Path) -> None:
    (tmp_path / "s.toml").write_text("""name = "s"
cluster = { defaults = "short", fault_atlas = true }
topic = [{ name = "t", partitions = 3, replication = 3, min_insync = 2 }]
workload = [{ kind = "producer", topic = "t", rate = "50/s", for = "15s" }]
fault = [{ at = "2s", rolling_restart = { every = "4s", down = "2s" } }]""")
    page = opened(chromium, run(tmp_path, [str(tmp_path / "s.toml"), "--seed", "0"], 0))
    for time, states in [("1.999", []), ("2.000", ["stopping"]), ("3.000", ["stopped"]), ("5.000", [])]:
        page.get(f"{page.current_url.split('#')[0]}#t={time}")
        wait(lambda time=time: time_of(page) == time)
        text = page.find_element(By.ID, "cursor-state").text
        assert [state for state in ("stopping", "stopped") if f"{state} since" in text] == states, text


def test_a_link_restores_the_view(chromium: WebDriver, folders: dict[str, Path]) -> None:
    page = opened(chromium, folders["KIP-279"])
    page.find_element(By.CSS_SELECTOR, ".cause button").click()
    page.find_element(By.CSS_SELECTOR, "#lanes-partition option").click()
    page.find_element(By.ID, "lanes").send_keys("+")
    next(button for button in page.find_elements(By.CSS_SELECTOR, ".legend button") if button.is_displayed()).click()
    wait(lambda: "hide=" in page.current_url)
    view = "const { at, partition, now, hidden } = [...Zoomable.all][0].view; return [at, partition, now.map((n) => n.toFixed(4)), [...hidden]]"
    link, before = page.current_url, (page.execute_script(view), page.execute_script(ROWS))
    page.get("about:blank")
    page.get(link)
    assert (page.execute_script(view), page.execute_script(ROWS)) == before and before[0][:2] == [1000, "orders/0"]
    page.get(link.split("#")[0] + "#t=soon&partition=none&from=9&to=1")
    wait(lambda: time_of(page) == PLANTED["KIP-279"][0])
    assert page.get_log("browser") == []


def test_a_chart_is_saved(chromium: WebDriver, folders: dict[str, Path], tmp_path: Path) -> None:
    page = opened(chromium, folders["KIP-903"])
    page.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(tmp_path)})
    page.find_element(By.XPATH, "//button[text()='save']").click()
    wait((tmp_path / "lanes.png").exists)
    colours = Image.open(tmp_path / "lanes.png").convert("RGB").getcolors(1 << 20)
    assert colours and max(count for count, colour in colours if colour == (0, 114, 178)) > 10_000, "the leader's bar is blue"


def test_a_printed_page_has_its_charts_and_the_times_of_its_steps(chromium: WebDriver, folders: dict[str, Path]) -> None:
    page = opened(chromium, folders["KIP-903"])
    page.execute_cdp_cmd("Page.printToPDF", {})
    drawn = page.execute_script("""return [...document.querySelectorAll("canvas[id]")].map((canvas) => canvas.dataset.drawn)""")
    assert len(drawn) > 10 and all(drawn)
    page.execute_cdp_cmd("Emulation.setEmulatedMedia", {"media": "print"})
    shown = page.find_element(By.CSS_SELECTOR, ".cause button").is_displayed()
    page.execute_cdp_cmd("Emulation.setEmulatedMedia", {"media": ""})
    assert shown
