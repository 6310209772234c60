"""The log viewer with 100,000 lines. With -s, pytest prints how long it takes to open and to filter them."""

import json
import shutil

import pytest
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.by import By
from selenium.webdriver.support.select import Select

from conftest import tribunal
from test_page import chart, opened, wait

LINES = 100_000


@pytest.fixture(scope="module")
def folder(failed, tmp_path_factory):
    """A run in which two brokers take turns to log, and each hundredth line is an error."""
    copy = shutil.copytree(failed, tmp_path_factory.mktemp("log") / "run")
    end = json.loads((copy / "run.json").read_text())["end_s"]
    with (copy / "output.jsonl").open("w") as file:
        for n in range(LINES):
            text = f"{n} [main] {'INFO' if n % 100 else 'ERROR'} kafka.Log - <b>line {n}.</b> " + "word " * 25
            print(json.dumps({"time_s": n * end / LINES, "process": f"broker {n % 2 + 1}", "is_error": True, "text": text}), file=file)
    tribunal("report", copy)
    return copy


@pytest.fixture
def page(chromium, folder):
    yield opened(chromium, folder)
    assert not chromium.get_log("browser")


def visible(page):
    """The time and the text of each row that the box shows."""
    return page.execute_script("""const box = document.getElementById('log').getBoundingClientRect();
        return [...document.querySelectorAll('#log-rows tr')].filter((row) => {
          const own = row.getBoundingClientRect(); return own.bottom > box.top && own.top < box.bottom;
        }).map((row) => [parseFloat(row.cells[0].textContent), row.cells[2].textContent]);""")


def counted(page):
    return int(page.find_element(By.ID, "log-count").text.split()[0].replace(",", ""))


def test_it_opens_at_the_finding_and_goes_to_a_step(page, folder):
    steps = json.loads((folder / "answer.json").read_text())["findings"][0]["steps"]
    assert counted(page) == LINES
    assert visible(page)[0][0] == pytest.approx([step["time_s"] for step in steps if "line" in step][-1], abs=0.01)
    page.find_elements(By.CSS_SELECTOR, ".cause button")[len(steps) - 1].click()
    assert visible(page)[0][0] == pytest.approx(steps[-1]["time_s"], abs=0.01)


def test_filters_combine(page):
    took_ms = page.execute_script("""const field = document.getElementById('log-text'), began = performance.now();
        field.value = 'WORD'; field.dispatchEvent(new Event('input')); field.value = ''; return performance.now() - began;""")
    print(f"{LINES} lines: opened in {page.opened_s:.1f} s, filtered by text in {took_ms:.0f} ms")
    Select(page.find_element(By.ID, "log-host")).select_by_value("broker 1")
    assert counted(page) == LINES // 2
    Select(page.find_element(By.ID, "log-level")).select_by_visible_text("errors")
    assert counted(page) == LINES // 100
    page.find_element(By.ID, "log-text").send_keys("99900.")
    assert counted(page) == 1 and "<b>line 99900.</b>" in page.find_element(By.ID, "log-rows").text


def test_scrolling_goes_past_the_rows_that_are_drawn(page):
    for _ in range(4):
        before = visible(page)[-1][0]
        page.execute_async_script("document.getElementById('log').scrollTop += 1e6; requestAnimationFrame(() => requestAnimationFrame(arguments[0]))")
        assert visible(page)[0][0] > before
    assert len(page.find_elements(By.CSS_SELECTOR, "#log-rows tr")) < 1_000


def test_it_follows_a_range_in_a_chart(page):
    canvas = chart(page, "chart-main")
    ActionChains(page).move_to_element(canvas).click_and_hold().move_by_offset(100, 0).release().perform()
    wait(lambda: 0 < counted(page) < LINES // 5)
    ActionChains(page).double_click(canvas).perform()
    wait(lambda: counted(page) == LINES)


def test_no_chart_appears_twice(chromium, held, failed):
    for run in held, failed:
        titles = opened(chromium, run).execute_script("return [...document.querySelectorAll('figure h3')].map((title) => title.textContent)")
        assert len(set(titles)) == len(titles) > 5
