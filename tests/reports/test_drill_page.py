"""The page of a drill."""

from conftest import tribunal
from selenium.webdriver.common.by import By


def test_rows_fit_the_window_and_lead_to_their_reports(chromium, tmp_path):
    tribunal("drill", "tests/accuracy/clusters/two-zones.toml", "--only", "zone-loss", "--seeds", "0..1", "--out", tmp_path, code=100)
    chromium.get((tmp_path / "drill.html").as_uri())
    for width in (400, 1400):
        chromium.execute_cdp_cmd(
            "Emulation.setDeviceMetricsOverride", {"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": False})
        assert chromium.execute_script("return document.documentElement.scrollWidth") <= width
    chromium.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})
    assert chromium.find_element(By.ID, "verdict").text == "AT RISK"
    assert "spread over 3 zones" in chromium.find_element(By.CSS_SELECTOR, "ol .risk").text
    lost, survived = chromium.find_elements(By.CSS_SELECTOR, ".drill tbody")
    assert "2 of 3 controllers are in zone a" in lost.text
    assert [cell.text for cell in lost.find_elements(By.CSS_SELECTOR, ".bad")] == ["stops", "stops"]
    assert not survived.find_elements(By.CSS_SELECTOR, ".bad")
    assert len(lost.find_elements(By.CSS_SELECTOR, "svg polyline")) == 2
    assert "stops" not in lost.find_element(By.CSS_SELECTOR, ".sound").text
    run = chromium.find_element(By.LINK_TEXT, "the run that shows it")
    assert run.location["y"] > survived.location["y"]
    assert run.get_attribute("href") == lost.find_element(By.LINK_TEXT, "report").get_attribute("href")
    run.click()
    assert "zone-loss-1" in chromium.find_element(By.TAG_NAME, "h1").text


def test_error_budget_has_its_tables_and_chart(chromium, tmp_path):
    (tmp_path / "shop.toml").write_text("""
        name = "shop"
        topic = [{ name = "orders", partitions = 3, replication = 3, min_insync = 2 }, { name = "logs", replication = 1 }]
        budget = { availability = "99.998%", failures.broker-crash = { frequency = "4/month", for = "1m" } }
    """)
    out = tmp_path / "out"
    tribunal("drill", tmp_path / "shop.toml", "--only", "broker-crash", "--seeds", "0..1", "--no-remedies", "--out", out, code=100)
    chromium.get((out / "drill.html").as_uri())
    for width in (400, 1400):
        chromium.execute_cdp_cmd(
            "Emulation.setDeviceMetricsOverride", {"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": False})
        chromium.refresh()
        assert chromium.execute_script("return document.documentElement.scrollWidth") <= width
    chromium.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})
    assert chromium.find_element(By.ID, "verdict").text == "FAIL"
    budget = chromium.find_element(By.ID, "budget")
    worst, other = budget.find_element(By.TAG_NAME, "table").find_elements(By.CSS_SELECTOR, "tbody tr")
    assert worst.text.startswith("logs") and "missed" in worst.text and "broker-crash 100%" in worst.text
    assert other.text.startswith("orders") and "met" in other.text
    assert "failures do not overlap" in budget.text
    chart = budget.find_element(By.CSS_SELECTOR, "[data-panels]")
    assert "shop: the error budget of a month" in chart.text and chart.find_element(By.TAG_NAME, "canvas").is_displayed()
    files = [link.get_dom_attribute("href") for link in budget.find_elements(By.CSS_SELECTOR, "p a")]
    assert len(files) == 3 and all((out / file).is_file() for file in files)
