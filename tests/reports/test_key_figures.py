"""The key figures and the consumer plots of generated scenarios are recomputed from history.jsonl by independent code."""

import json
import math
import random
import subprocess
from collections import Counter, defaultdict
from itertools import pairwise

import pytest
from conftest import TRIBUNAL, tribunal
from test_figures import history, near, quantile, rows, sends, workload

GROUPS = ['assignor = "range"', 'assignor = "cooperative-sticky"', 'protocol = "consumer"', "static = true"]
PRODUCERS = ['acks = "all"', "acks = 1", "idempotent = false"]
BROKER_FAULTS = [
    'crash = { broker = "leader:orders/0" }, restart_after = "5s"',
    'partition = { isolate = "leader:orders/0" }, heal_after = "7s"',
    'request = { api = "Produce", close = true, applied = true, times = 3 }',
    'rolling_restart = { every = "3s", down = "1s" }',
    'pause = { broker = "follower:orders/1" }, for = "5s"',
]
COUNT = 20


def scenario(number):
    draw = random.Random(number)
    stops = [
        f'{{ at = "{at + draw.randrange(2000)}ms", {draw.choice(["crash", "shutdown"])} = {{ broker = "member {draw.randrange(2)} of g" }}, '
        f'restart_after = "{draw.choice([2, 8])}s" }},'
        for at in (3000, 15000)
    ]
    return f"""name = "generated"
cluster = {{ defaults = "short", fault_atlas = true }}
duration = "45s"
topic = [{{ name = "orders", partitions = {draw.randint(3, 5)}, replication = 3, min_insync = 2 }}]
workload = [
  {{ kind = "producer", topic = "orders", rate = "{draw.randint(20, 40)}/s", keys = 50, {PRODUCERS[number % 3]} }},
  {{ kind = "group", group = "g", topics = ["orders"], members = {draw.randint(2, 3)}, commit = "auto", {GROUPS[number % 4]} }},
  {{ kind = "consumer", topic = "orders" }},
]
fault = [{" ".join(stops)} {{ at = "28s", {BROKER_FAULTS[number % 5]} }}]
"""


@pytest.fixture(scope="module")
def generated(tmp_path_factory):
    folders = []
    for number in range(COUNT):
        out = tmp_path_factory.mktemp("generated")
        (out / "s.toml").write_text(scenario(number))
        done = subprocess.run([TRIBUNAL, "run", "s.toml", "--seed", "0", "--out", "."], cwd=out, capture_output=True, text=True, check=False)
        assert done.returncode in (0, 100), done.stderr
        folders.append(out / "generated/0x0")
    return folders


@pytest.fixture(params=range(COUNT))
def folder(generated, request):
    return generated[request.param]


def figures(folder):
    return json.loads((folder / "verdict.json").read_text())["figures"]


def readings(folder):
    """The positions and polls of each reader and partition. The members of the group are one reader."""
    found, clients = defaultdict(list), workload(folder)
    for line in history(folder):
        if line["client"] in clients and line["event"] in ("assigned", "reset", "polled"):
            found[line["client"].split(" of ")[-1], line["partition"]].append(line)
    return found


def records(folder):
    """The acknowledged records of the producer: partition, offset and value."""
    lines = [line for line in history(folder) if line["client"] == "producer 0"]
    values = {line["record"]: line["value"] for line in lines if line["event"] == "send"}
    return [(line["partition"], line["offset"], values[line["record"]]) for line in lines if line["event"] == "acknowledged"]


def test_the_scenarios_lose_duplicate_and_redeliver(generated):
    for name in ("lost", "duplicated", "redelivered"):
        assert any(figures(folder)[name] for folder in generated), name


def test_records_are_counted(folder):
    final = {(line["partition"], line["offset"]): line["value"] for line in history(folder)
             if (line["client"], line["event"]) == ("auditor", "polled")}
    copies, acknowledged, found = Counter(final.values()), records(folder), figures(folder)
    assert found["acknowledged"] == len(acknowledged)
    assert found["lost"] == sum(value not in copies for _, _, value in acknowledged)
    assert found["duplicated"] == sum(max(0, copies[value] - 1) for _, _, value in acknowledged)
    assert found["failed"] == sum(send[3] != "ok" for send in sends(folder))
    polls = [Counter((line["partition"], line["offset"], line.get("value")) for line in lines) for lines in readings(folder).values()]
    assert found["redelivered"] == sum(polled[record] > 1 for polled in polls for record in acknowledged)


def test_sends_are_timed(folder):
    all_sends, found = sends(folder), figures(folder)
    times = [end - due for _, due, end, _, _ in all_sends]
    near(found["send_p50_s"], quantile(times, 0.5), 0, 1e-6)
    near(found["send_p99_s"], quantile(times, 0.99), 0, 1e-6)
    outages = []
    for partition in {send[0] for send in all_sends}:
        own = [(due, end) for of, due, end, _, _ in all_sends if of == partition]
        for last, ack in pairwise([-math.inf, *sorted({end for _, end in own})]):
            outages.append(ack - max(last, min(due for due, end in own if end > last)))
    near(found["write_outage"]["length_s"], max(outages), 0, 1e-6)
    prompt = sum(time <= 0.5 for time in times)
    assert sum(int(row["available"]) for row in rows(folder, "availability.csv") if row["of"] == "all") == prompt
    shown = (folder / "report.html").read_text().split("%</strong> of the sends")[0].rsplit(">", 1)[1]
    assert 0 <= 100 * prompt / len(times) - float(shown) + 1e-6 < 0.1


def test_the_stall_is_the_longest_wait_for_a_sent_record(folder):
    sent = [line for line in history(folder) if (line["client"], line["event"]) == ("producer 0", "send")]
    sent_at, stalls = {line["value"]: line["time_s"] for line in sent}, []
    for (_, partition), lines in readings(folder).items():
        times = [line["time_s"] for line in sent if line["partition"] == partition]
        for last, poll in pairwise([lines[0], *(line for line in lines if line["event"] == "polled")]):
            waiting = min(sent_at.get(poll["value"], math.inf), next((time for time in times if time > last["time_s"]), math.inf))
            stalls.append(poll["time_s"] - max(last["time_s"], waiting))
    near(figures(folder)["consumer_stall"]["length_s"], max(stalls), 0, 1e-6)


def test_a_delivery_lasts_from_its_own_send_to_its_first_poll(folder):
    sent_at = {line["value"]: line["time_s"] for line in history(folder) if (line["client"], line["event"]) == ("producer 0", "send")}
    acknowledged = set(records(folder))
    assigned = min(line["time_s"] for line in map(json.loads, (folder / "groups.jsonl").open()) if line["event"] == "assigned")
    fault = json.loads((folder / "faults.jsonl").open().readline())["began_s"]
    times = []
    for (reader, _), lines in readings(folder).items():
        first = {line["offset"]: line for line in reversed(lines) if line["event"] == "polled"}
        times += [(line["time_s"] - max(sent_at[line["value"]], min(assigned, fault) if reader == "g" else 0)) * 1e3
                  for line in first.values() if (line["partition"], line["offset"], line["value"]) in acknowledged]
    row = (folder / "report.html").read_text().split("<td>delivery</td>")[1].split("</tr>")[0]
    count, mean, *_, longest = (float(cell.split("<")[0].split()[0].replace(",", "")) for cell in row.split('<td class="n">')[1:])
    assert count == len(times)
    near(mean, sum(times) / len(times), 0.006)
    near(longest, max(times), 0.006)


def peak_lags(folder):
    """The peak lag of each reader in each topic, and with the topic None in all of them."""
    clients, positions, unpolled, peaks = workload(folder), defaultdict(dict), defaultdict(set), Counter()
    for line in (line for line in history(folder) if line["client"] in clients):
        partition = line["partition"]
        if line["event"] == "acknowledged":
            for reader, position in positions[partition].items():
                own = unpolled[reader, partition]
                if line["offset"] in own:
                    own -= {offset for offset in own if offset > line["offset"]}
                elif position <= line["offset"]:
                    own.add(line["offset"])
                for topic in (None, partition.split("/")[0]):
                    lag = sum(len(offsets) for (of, name), offsets in unpolled.items() if of == reader and topic in (None, name.split("/")[0]))
                    peaks[reader, topic] = max(peaks[reader, topic], lag)
        elif line["event"] in ("assigned", "reset", "polled"):
            reader, position = line["client"].split(" of ")[-1], line["offset"] + (line["event"] == "polled")
            positions[partition][reader] = position if line["event"] == "reset" else max(position, positions[partition].get(reader, 0))
            unpolled[reader, partition] = {offset for offset in unpolled[reader, partition] if offset >= position}
    return peaks


def test_the_peak_lag_counts_the_acknowledged_records_that_a_reader_has_not_polled(folder):
    assert figures(folder)["peak_lag"] == max(peak_lags(folder).values())
    assert figures(folder)["peak_lag"] == max(int(row["lag_records"]) for row in rows(folder, "reader_lag.csv"))


def test_the_lag_plot_follows_the_owner_of_each_partition(folder):
    all_sends, lines, plotted = sends(folder), readings(folder), Counter()
    for row in rows(folder, "lag.csv"):
        plotted[float(row["end_s"]), row["consumer"].split(" of ")[-1], row["partition"]] += int(row["lag_records"])
    width = min(b - a for a, b in pairwise(sorted({time for time, _, _ in plotted})))

    def position(reader, partition, time):
        return max((line["offset"] + (line["event"] == "polled") for line in lines[reader, partition] if line["time_s"] < time), default=0)

    # Until the broker's fault, offsets count the acknowledged records. The highest lag of a bin is at least that at its end.
    for (time, reader, partition), lag in plotted.items():
        if time < 28:
            acknowledged = sum(send[0] == partition and send[2] < time for send in all_sends)
            least, most = (acknowledged - position(reader, partition, moment) for moment in (time, time - width))
            assert least <= lag <= max(most, 0), (time, reader, partition)
    assert max(lag for (time, _, _), lag in plotted.items() if time > 44) <= 2


def test_a_rebalance_lasts_no_longer_than_a_partition_was_unread(folder):
    gaps = [(last["time_s"], poll["time_s"]) for (reader, _), lines in readings(folder).items() if reader == "g"
            for last, poll in pairwise(line for line in lines if line["event"] == "polled")]
    table = rows(folder, "rebalances.csv")
    assert table
    for row in table:
        began, ended = float(row["began_s"]), float(row["ended_s"])
        unread = max([0, *(min(ended, to) - max(began, since) for since, to in gaps)])
        # With KIP-848 a member reads on until a heartbeat tells it of the change.
        assert ended - began <= unread + 1, row


def test_a_sweep_gives_the_median_and_range_of_the_same_figures(tmp_path):
    (tmp_path / "s.toml").write_text(scenario(0) + 'sweep = { knob = "workload.assignor", values = ["range", "sticky"] }')
    said = [json.loads(line) for command in ("run", "sweep")
            for line in tribunal(command, tmp_path / "s.toml", "--seeds", "0..3", "--out", tmp_path, "--message-format", "json").splitlines()]
    runs = [line["figures"] for line in said if line["type"] == "run"]
    point = next(line["figures"] for line in said if line["type"] == "sweep-point")
    for name, values in [("consumer_stall_s", [run["consumer_stall"]["length_s"] for run in runs]), ("peak_lag", [run["peak_lag"] for run in runs])]:
        assert [point[name][key] for key in ("min", "median", "max")] == pytest.approx(sorted(values))
