"""The figures of a run, computed from its history.jsonl by other methods than Tribunal's."""

import json
import math
from collections import Counter, defaultdict
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from runs import Table

PROMPT = 0.5


@dataclass
class Write:
    """A send, a record that was never sent, or a slow commit. Its record has entered a batch at `sent`."""

    event: str
    client: str
    partition: str
    due: float
    sent: float
    end: float
    record: int | None = None
    value: str | None = None
    offset: int | None = None
    has_failed: bool = False
    is_abandoned: bool = False
    is_committed: bool = True

    @property
    def took(self) -> float:
        return round(self.end - self.due, 9)

    @property
    def is_acknowledged(self) -> bool:
        return self.offset is not None

    @property
    def is_timed(self) -> bool:
        return self.is_acknowledged or self.took > PROMPT


def quantile(values: list[float], per_mille: int) -> float | None:
    return sorted(values)[-(-len(values) * per_mille // 1000) - 1] if values else None


class History:
    def __init__(self, folder: Path) -> None:
        run = json.loads((folder / "run.json").read_text())
        clients = {node["name"] for node in run["nodes"] if node["role"] in ("producer", "consumer")}
        lines: list[Table] = [json.loads(line) for line in (folder / "history.jsonl").read_text().splitlines()]
        self.lines = [line for line in lines if line["client"] in clients]
        self.final = [line for line in lines if (line["client"], line["event"]) == ("auditor", "polled")]
        self.writes: list[Write] = []
        self.end = run["end_s"]
        waiting: dict[tuple[str, int], Write] = {}
        transactions: dict[str, list[Write]] = {}
        for line in self.lines:
            event, client, time = line["event"], line["client"], line["time_s"]
            if event == "send":
                write = Write(event, client, line["partition"], line.get("due_s", time), time, line.get("abandoned_s", run["end_s"]))
                write.record, write.value, write.is_committed = line["record"], line.get("value"), client not in transactions
                write.is_abandoned = "abandoned_s" in line
                transactions.get(client, []).append(write)
                waiting[client, line["record"]] = write
                self.writes.append(write)
            elif event in ("acknowledged", "failed"):
                write = waiting.pop((client, line["record"]))
                write.end, write.offset, write.has_failed = min(time, write.end), line.get("offset"), event == "failed"
            elif event in ("unsent", "slow-commit"):
                self.writes.append(Write(event, client, line["partition"], line["due_s"], time, time))
            elif event == "transaction-begun":
                transactions[client] = []
            elif event == "transaction-committed":
                for write in transactions.get(client, []):
                    write.is_committed = True

    def latencies(self) -> list[float]:
        return [write.took for write in self.writes if write.is_timed]

    def prompt(self) -> int:
        return sum(write.is_acknowledged and write.took <= PROMPT for write in self.writes)

    def outage(self) -> float:
        """The longest wait of a partition for an acknowledgement, or of a producer to get a record into a batch."""
        waits = [0.0]
        for partition in {write.partition for write in self.writes if not write.partition.endswith("/-1")}:
            own = [write for write in self.writes if write.partition == partition and write.event == "send"]
            ends = {write.end for write in own if write.is_acknowledged or write.is_abandoned}
            for last, ack in pairwise([-math.inf, *sorted(ends), math.inf]):
                waiting = [write for write in own if write.end > last and write.sent <= ack]
                if waiting:
                    waits.append(min(ack, max(write.end for write in waiting)) - max(last, min(write.sent for write in waiting)))
        for client in {write.client for write in self.writes}:
            answered, unplaced_since = -math.inf, None
            for write in sorted((write for write in self.writes if write.client == client), key=lambda write: write.end):
                since = max(write.due, answered) if unplaced_since is None else unplaced_since
                is_blocked = write.due < write.sent and since < write.sent
                waits.append((write.end - since) * is_blocked)
                if write.event == "send":
                    answered, unplaced_since = write.end, since if is_blocked and write.partition.endswith("/-1") else None
        return max(waits)

    def figures(self) -> dict[str, float | None]:
        """By their names in JSON. A figure that the history does not show is None."""
        acknowledged = [write for write in self.writes if write.is_acknowledged and write.is_committed]
        copies = Counter({(line["partition"], line["offset"]): line.get("value") for line in self.final}.values())
        polls: dict[str, Counter[tuple[str, int]]] = defaultdict(Counter)
        for line in self.lines:
            if line["event"] == "polled":
                polls[line["client"].split(" of ")[-1]][line["partition"], line["offset"]] += 1
        has_readers = any(line["event"] in ("assigned", "polled") for line in self.lines)
        decided = [write for write in self.writes if write.end < self.end or write.is_timed or write.has_failed]
        return {
            "acknowledged": len(acknowledged),
            "lost": sum(write.value not in copies for write in acknowledged),
            "failed": sum(write.has_failed for write in self.writes),
            "unsent": sum(write.event == "unsent" for write in self.writes),
            "availability": self.prompt() / len(decided) if decided else None,
            "write_outage_s": self.outage() or None,
            "send_p50_s": quantile(self.latencies(), 500),
            "send_p99_s": quantile(self.latencies(), 990),
        } | ({} if has_readers else {"consumer_stall_s": None, "peak_lag": None})
