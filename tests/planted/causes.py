"""For each excuse, additions to a plan that give its cause. excuses.py draws from them."""

from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


@dataclass(frozen=True)
class Cause:
    """Tables that are added to a plan.

    T0 to T5 stand for the cause's start and the five seconds after it, TOPIC for the topic that it concerns, and OUTBOX for the
    plan's first outbox. Everything that a cause does has ended at T5.
    """

    text: str
    # "kafka" or "tribunal", if only those brokers have the cause.
    brokers: str | None = None
    # Whether it can remove the earlier records of its topic, so that the final read says nothing about them.
    removes_records: bool = False
    # Whether it applies to all topics, or changes the run from its start.
    is_global: bool = False
    # Flags that its run needs.
    flags: tuple[str, ...] = ()


def faults(*lines: str) -> str:
    return "fault = [" + ", ".join(f"{{ {line} }}" for line in lines) + "]\n"


def workloads(*lines: str) -> str:
    return "workload = [" + ", ".join(f"{{ {line} }}" for line in lines) + "]\n"


def accepted(row: str) -> str:
    return f'excuse = ["{row}"]\n'


def writer(keys: str = "") -> str:
    return f'kind = "producer", topic = "TOPIC", rate = "5/s", start = "T0", for = "3s"{keys}'


def program(action: str) -> Cause:
    return Cause(f'program = ["{action}", "TOPIC", "T0"]', is_global=True, flags=("--deterministic",))


WEAK_WRITER = writer(", acks = 1, idempotent = false")
ABORTER = writer(', transactional_id = "added", transaction_records = 2, abort_percent = 50')
GROUP = 'kind = "group", group = "added", topics = ["TOPIC"], members = 2, start = "T0"'
UNPROTECTED = "cluster = { fault_atlas = false }\n"
# The followers miss a second of records, and one of them is elected while the leader is away.
LAGGING_ELECTION = faults(
    'at = "T0", shutdown = { broker = "followers:TOPIC/0" }, restart_after = "2s"',
    'at = "T1", crash = { broker = "leader:TOPIC/0" }, restart_after = "3500ms"',
    'at = "T4", elect = { partition = "TOPIC/0", kind = "unclean" }',
)
BLACKOUT = faults('at = "T2", crash = { broker = "all", power = "lost" }, restart_after = "500ms"')
DELETION = 'at = "T3", delete_records = { partition = "TOPIC/0" }'
DATED_RECORDS = ROOT / "scenarios/kafka-bugs/max-timestamp-inside-batch.csv"


def loss(row: str, *writers: str) -> Cause:
    return Cause(accepted(row) + UNPROTECTED + workloads(*writers) + LAGGING_ELECTION, removes_records=True, is_global=True)


def altered(*steps: str, removes_records: bool = False) -> Cause:
    lines = (f'at = "T{second}", alter_topic = {{ topic = "TOPIC", {keys} }}' for second, keys in enumerate(steps))
    return Cause(faults(*lines), removes_records=removes_records)


UNCLEAN = loss("unclean-election", writer())
LOST_TRANSACTIONS = loss("unclean-election", ABORTER)
LOST_EVERYWHERE = Cause(UNPROTECTED + workloads(ABORTER) + BLACKOUT, removes_records=True, is_global=True)
IDLE_ELECTION = Cause(accepted("unclean-election") + faults('at = "T0", elect = { partition = "TOPIC/0", kind = "unclean" }'))
DELETED = Cause(workloads(writer()) + faults(DELETION), removes_records=True)
NOTHING_DELETED = Cause(faults('at = "T0", delete_records = { partition = "TOPIC/0", before = 0 }'))
RECREATED = Cause(faults('at = "T0", recreate_topic = { topic = "TOPIC" }'), removes_records=True)
PAUSE = Cause(faults('at = "T0", pause = { broker = "broker 1" }, for = "250ms"'))
POLLED = Cause("", "tribunal", is_global=True, flags=("--world", "processes", "--deterministic"))

ROWS: dict[str, list[Cause]] = {
    "unreplicated-write": [loss("unreplicated-write", WEAK_WRITER), Cause(accepted("unreplicated-write") + workloads(WEAK_WRITER))],
    "unclean-election": [UNCLEAN, IDLE_ELECTION],
    "raised-min-insync": [Cause(accepted("raised-min-insync") + altered("min_insync = REPLICAS", "min_insync = MIN_INSYNC").text)],
    "late-request": [
        Cause(accepted("late-request") + workloads(ABORTER) + faults('at = "T1", request = { api = "EndTxn", late = "1s" }'))
    ],
    "missed-tombstone": [Cause(accepted("missed-tombstone") + workloads(writer(", keys = 2, null_every = 2")))],
    "superseded-member-id": [Cause(accepted("superseded-member-id") + workloads(GROUP + ", static = true"))],
    "skipped-assignment": [
        Cause(
            accepted("skipped-assignment")
            + workloads(GROUP + ", static = true")
            + faults('at = "T2", crash = { broker = "member 0 of added" }, restart_after = "100ms"')
        )
    ],
    "oversized-dead-letter": [Cause(accepted("oversized-dead-letter"))],
    "deleted-unread": [Cause(accepted("deleted-unread") + workloads(writer(), GROUP) + faults(DELETION), removes_records=True)],
    "reset-to-end": [Cause(accepted("reset-to-end") + workloads(writer(), GROUP + ', from = "latest"'))],
    "commit-before-processing": [Cause(accepted("commit-before-processing") + workloads(writer(), GROUP + ', commit = "before"'))],
    "abandoned-commit": [Cause(workloads(writer(), GROUP) + faults('at = "T1", request = { api = "OffsetCommit", group = "added", late = "2s" }'))],
    "position-reset": [Cause(workloads(writer(), GROUP) + faults(DELETION), removes_records=True)],
    "expired-offsets": [
        Cause(
            'cluster = { offsets_retention = "60s" }\n'
            + workloads(writer(), GROUP)
            + faults('at = "T3", shutdown = { broker = "members:added" }, restart_after = "1s"'),
            is_global=True,
        )
    ],
    "unconfirmed-commit": [Cause(workloads(ABORTER) + faults('at = "T1", request = { api = "EndTxn", close = true, applied = true }'))],
    "forgotten-producer": [DELETED],
    "recreated-topic": [RECREATED],
    "truncated-log": [UNCLEAN],
    "lost-records": [UNCLEAN],
    "lost-transaction-records": [LOST_TRANSACTIONS],
    "lost-decision": [LOST_EVERYWHERE],
    "lost-pipeline-records": [LOST_TRANSACTIONS, LOST_EVERYWHERE],
    "lost-listener-records": [UNCLEAN],
    "added-partitions": [altered("partitions = MORE_PARTITIONS")],
    "old-transaction-protocol": [
        Cause(
            "cluster = { transaction_version = 0 }\n" + workloads(ABORTER) + faults('at = "T1", request = { api = "EndTxn", late = "1s" }'),
            is_global=True,
        )
    ],
    "deleted-topic": [RECREATED],
    "recreated-topic-order": [RECREATED],
    "saturated-link": [
        Cause(faults('at = "T0", slow_link = { between = ["broker 1", "clients"], latency = "1ms", bandwidth = 1000 }, for = "300ms"'))
    ],
    "early-shutdown": [
        Cause(
            faults(
                'at = "T0", crash = { broker = "broker 1" }, restart_after = "500ms"',
                'at = "T0", after = "510ms", shutdown = { broker = "broker 1" }, restart_after = "1s"',
            ),
            is_global=True,
        )
    ],
    "program-weak-acks": [program("write-weakly")],
    "refused-commit": [Cause(faults('at = "T0", request = { api = "OffsetCommit", error = "COORDINATOR_LOAD_IN_PROGRESS" }, for = "1s"'))],
    "cooperative-rebalance": [
        Cause(
            workloads(writer(), GROUP + ', assignor = "cooperative-sticky"')
            + faults('at = "T2", shutdown = { broker = "member 0 of added" }, restart_after = "1s"')
        )
    ],
    "silent-host": [PAUSE],
    "hidden-timestamp": [DELETED, NOTHING_DELETED],
    "deleted-abort": [Cause(workloads(ABORTER) + faults(DELETION), removes_records=True)],
    "renumbered-batches": [
        Cause(workloads(writer()) + faults('at = "T1", request = { api = "Produce", topic = "TOPIC", error = "OUT_OF_ORDER_SEQUENCE_NUMBER" }, for = "1s"'))
    ],
    "early-reassignment": [Cause(faults('at = "T0", reassign = { partition = "TOPIC/0", replicas = FIRST_BROKERS }'))],
    "harmed-disk": [Cause(faults('at = "T0", full_disk = { broker = "all", free = 1000000000000 }, for = "1ms"'))],
    "moved-clock": [Cause(faults('at = "T0", clock = { broker = "all", offset = "1ms" }'))],
    "file-timestamps": [Cause(workloads(f'kind = "producer", topic = "spare", rate = "10/s", start = "T0", file = "{DATED_RECORDS}"'))],
    "paused-poller": [Cause(faults('at = "T0", pause = { broker = "app:OUTBOX" }, for = "1ms"'))],
    "several-pollers": [Cause("pollers = 2 # of OUTBOX", is_global=True)],
    "zombie-replica": [Cause(faults('at = "T0", crash = { broker = "broker 1", disk = "wiped", zombie = true }, restart_after = "1s"'), "tribunal", is_global=True)],
    "lasting-fault": [
        Cause(faults('at = "T0", alter_broker = { settings = { "max.connections" = 999 } }, for = "300ms"'), "kafka"),
        Cause(faults('at = "T0", quota = { of = "clients", producer_byte_rate = 1000000000 }'), "kafka"),
    ],
    "fuzzed-topic": [Cause("cluster = { fuzz_clients = 1 }", "tribunal", is_global=True)],
    "polled-bound": [POLLED],
    "possible-loss": [UNCLEAN, IDLE_ELECTION],
    "asked-deletion": [DELETED, NOTHING_DELETED],
    "unknown-segments": [altered("retention_bytes = 1", "retention_bytes = 1000000000", removes_records=True)],
    "program-settings": [program("alter")],
    "program-administration": [program("elect")],
    "program-compaction": [program("write-elsewhere")],
    "program-records": [program("write")],
    "deleted-dead-letter": [DELETED],
    "disturbed-client": [PAUSE],
    "last-known-leader": [Cause(accepted("last-known-leader") + UNPROTECTED + workloads(writer()) + BLACKOUT, removes_records=True, is_global=True)],
}

# A changed setting has no row, because it excuses nothing: it applies from its change on.
SETTINGS = [
    altered("retention_ms = 100", "retention_ms = RETENTION", removes_records=True),
    altered("min_insync = 1", "min_insync = MIN_INSYNC"),
]
