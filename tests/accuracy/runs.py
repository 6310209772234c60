"""Runs generated scenarios of one producer, for figures.py and phases.py."""

import json
import subprocess
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

ON_KAFKA = ["--world", "kafka:4.1.1", "--deterministic"]
WITH_JAVA = ["--client", "java", "--deterministic"]
Table = dict[str, Any]


def toml(value: object) -> str:
    if isinstance(value, dict):
        return "{ " + ", ".join(f'"{key}" = {toml(inner)}' for key, inner in value.items()) + " }"
    if isinstance(value, list):
        return "[" + ", ".join(map(toml, value)) + "]"
    return json.dumps(value)


@dataclass
class Scenario:
    """The topic is `t`. Broker 1 leads its first partition, and no fault hits the dedicated controller."""

    seconds: int
    brokers: int
    producer: Table
    faults: list[Table] = field(default_factory=list)
    partitions: int = 1
    topic: Table = field(default_factory=dict)
    cluster: Table = field(default_factory=dict)
    others: list[Table] = field(default_factory=list)
    expect: Table = field(default_factory=dict)

    def text(self) -> str:
        replicas = [[(first + n) % self.brokers + 1 for n in range(self.brokers)] for first in range(self.partitions)]
        cluster = {"brokers": self.brokers, "dedicated_controllers": 1, "offsets_partitions": 1}
        tables = {
            "name": "generated",
            "duration": f"{self.seconds}s",
            "cluster": cluster | {"assignment": {"t": replicas}} | self.cluster,
            "topic": [{"name": "t", "partitions": self.partitions, "replication": self.brokers, "min_insync": 1} | self.topic],
            "workload": [{"kind": "producer", "topic": "t"} | self.producer, *self.others],
            "fault": self.faults,
            "expect": self.expect,
        }
        return "".join(f"{key} = {toml(value)}\n" for key, value in tables.items())


def run(tribunal: Path, scenario: Scenario, file: Path, flags: list[str]) -> Table:
    """The verdict of one run."""
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(scenario.text())
    command = [str(tribunal), "run", str(file), "--seed", "0", "--no-report", "--out", str(file.with_suffix("")), *flags]
    done = subprocess.run([*command, "--message-format", "json"], capture_output=True, text=True, check=False)
    verdicts: list[Table] = [one for one in map(json.loads, done.stdout.splitlines()) if one["type"] == "run"]
    if not verdicts:
        raise SystemExit(f"{' '.join(command)} gave no verdict:\n{done.stdout}{done.stderr}")
    return verdicts[0]


def seeds(text: str) -> range:
    """A..B, without B."""
    first, end = text.split("..")
    return range(int(first), int(end))
