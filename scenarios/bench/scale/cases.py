"""The scenarios of the benchmark: large ones of a fixed size, and small ones that can grow."""

import re
from dataclasses import dataclass, replace
from pathlib import Path

from costs import Case

ROOT = Path(__file__).resolve().parents[3]
# What may grow, as fields of `Size`.
AXES = ("brokers", "partitions", "members", "groups", "rate", "duration")

ZONE_LOSES_RECORDS = """name = "zone-loses-records"
duration = "120s"
cluster = { brokers = 9, racks = ["a", "b", "c"], dedicated_controllers = 3, defaults = "kafka", fault_atlas = false }
topic = [
  { name = "orders", partitions = 24, replication = 3, min_insync = 2 },
  { name = "clicks", partitions = 24, replication = 3, min_insync = 2 },
]
workload = [
  { kind = "producer", topic = "orders", rate = "100/s" },
  { kind = "producer", topic = "clicks", acks = "1", rate = "200/s" },
  { kind = "group", group = "billing", topics = ["orders"], members = 4 },
]
fault = [
  { at = "20s", partition = { isolate = "rack:b" }, heal_after = "25s" },
  { at = "70s", crash = { broker = "leader:orders/0" }, restart_after = "15s" },
]
"""


@dataclass(frozen=True)
class Size:
    """The size of a scenario with one topic and one producer. The default is the base from which each axis grows."""

    brokers: int = 3
    partitions: int = 10
    # The members of each group.
    members: int = 3
    groups: int = 1
    # Records per second.
    rate: int = 100
    # Seconds.
    duration: int = 30

    def tenfold(self, axis: str) -> Size:
        return replace(self, **{axis: 10 * getattr(self, axis)})


@dataclass(frozen=True)
class Workload:
    """The keys that make one kind of scenario, each as TOML."""

    producer: str = 'acks = "all"'
    group: str = 'commit = "auto"'
    fault: str = 'crash = { broker = "broker 1" }, restart_after = "4s"'
    cluster: str = 'defaults = "kafka", fault_atlas = false'
    expect: str = ""


WORKLOADS = {
    "classic": Workload(),
    "consumer-protocol": Workload(group='commit = "auto", protocol = "consumer"'),
    "transactions": Workload(producer='transactional_id = "writer"', group='commit = "auto", isolation = "read-committed"'),
    # Its runs fail, so that they are explained and can be shrunk. Only a short session ends within its fault.
    "loss": Workload(
        producer="acks = 1",
        fault='partition = { isolate = "leader:t/0" }, heal_after = "5s"',
        cluster='defaults = "short", fault_atlas = false',
        expect='expect = { also_never = ["lost-write"] }',
    ),
}


def sized(name: str, workload: Workload, size: Size) -> Case:
    """A scenario of this size, with one fault in its middle."""
    groups = "".join(
        f'  {{ kind = "group", group = "g{number}", topics = ["t"], members = {size.members}, {workload.group} }},\n'
        for number in range(size.groups)
    )
    text = f"""name = "{name}"
seeds = "0..1"
duration = "{size.duration}s"
cluster = {{ brokers = {size.brokers}, {workload.cluster} }}
topic = [{{ name = "t", partitions = {size.partitions}, replication = 3, min_insync = 2 }}]
workload = [
  {{ kind = "producer", topic = "t", rate = "{size.rate}/s", value_size = 100, {workload.producer} }},
{groups}]
fault = [{{ at = "{size.duration // 2}s", {workload.fault} }}]
{workload.expect}
"""
    return Case(name, text)


def production(name: str, duration_s: int, rate: str, has_crash: bool) -> Case:
    """Twelve brokers with 20 topics of 100 partitions. Each topic has a group, and a producer of keyed records at this rate."""
    text = f'name = "{name}"\nseeds = "0..1"\nduration = "{duration_s}s"\n'
    text += 'cluster = { defaults = "kafka", brokers = 12, dedicated_controllers = 3, racks = ["a", "b", "c"] }\n'
    if has_crash:
        text += f'fault = [{{ at = "{duration_s // 2}s", crash = {{ broker = "broker 1" }}, restart_after = "2s" }}]\n'
    for number in range(20):
        text += f'[[topic]]\nname = "t{number}"\npartitions = 100\nreplication = 3\nmin_insync = 2\n'
        text += f'[[workload]]\nkind = "producer"\ntopic = "t{number}"\nrate = "{rate}"\nkeys = 10000\npartitioner = "key"\n'
        text += f'[[workload]]\nkind = "group"\ngroup = "g{number}"\ntopics = ["t{number}"]\ncommit = "auto"\n'
    return Case(name, text)


def readme_scenario() -> str:
    return str(re.findall(r"^# failover\.toml\n(.*?)^```", (ROOT / "README.md").read_text(), re.MULTILINE | re.DOTALL)[0])


def built_in() -> dict[str, Case]:
    """The cases of a fixed size by their names, the quickest first."""
    cases = [
        Case("standard", (ROOT / "scenarios/bench/standard.toml").read_text(), ["run"], ["--seeds", "0..20"]),
        Case("readme", readme_scenario(), ["check"]),
        Case("hunt", "", ["hunt"], ["--seeds", "0..500"]),
        Case("zone-loses-records", ZONE_LOSES_RECORDS),
        sized("loss-in-1000-partitions", WORKLOADS["loss"], Size(partitions=1000)),
        production("production-idle", duration_s=300, rate="1/min", has_crash=True),
        production("production-15-s", duration_s=15, rate="1000/s", has_crash=False),
        production("production", duration_s=600, rate="1000/s", has_crash=True),
    ]
    return {case.name: case for case in cases}
