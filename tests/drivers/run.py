"""Tests of the client drivers, which need the libraries' toolchains: run.py TRIBUNAL FOLDER PART [CLIENT…]"""

import os
import shlex
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/interop/runner"))

from measured import Ran, run_command
from rotation import todays

HERE = Path(__file__).resolve().parent
REPO = HERE.parents[1]
RELEASED_DRIVER = REPO / "tests/compatibility/9e9b0839/stored/driver/librdkafka_driver.py"
TRIBUNAL, FOLDER = (Path(path).resolve() for path in sys.argv[1:3])
CLIENTS = sys.argv[4:] or ["aiokafka", "franz-go", "java", "kafkajs", "librdkafka", "sarama"]

SMALL = """name = "small"
duration = "2s"
cluster = { defaults = "short", fault_atlas = true, brokers = 1, offsets_min_insync = 1 }
topic = [{ name = "orders", partitions = 1, replication = 1, min_insync = 1 }]
workload = [
    { kind = "producer", topic = "orders", rate = "10/s", headers = 1 },
    { kind = "consumer", topic = "orders", seek_every = "400ms" },
    { kind = "group", group = "billing", topics = ["orders"], members = 1 },
]
"""
# For each mistake of faulty.py: the exit code, and what the output says.
MISTAKES = {
    "loss": (100, "1 of 20 acknowledged records was lost", "no broker has stored"),
    "loss-without-offset": (100, "1 of 20 acknowledged records was lost", 'the first is "p0-4"'),
    "duplication": (100, "duplicated 1", "and again with sequence number 5"),
    "reordering": (100, "send-order"),
    "unordered-reordering": (0, "the order of sends is not checked"),
    "unordered-duplication": (100, "duplicated 1"),
    "false-failure": (100, "definitely failed"),
    "skipped-record": (100, "poll-skip"),
    "wrong-commit": (100, "as committed, but it has sent offset"),
    "dropped-commit": (100, "no coordinator has acknowledged it"),
    "dropped-headers": (100, "the record at offset 4 with other headers"),
    "changed-key": (100, "with another key"),
    "dropped-seek": (100, "consumer 0 seeks to offset"),
    "stuck-consumer": (100, "consumer 0 has read orders/0 only to offset 7 of 21"),
    "needless-end": (100, "replaced clients 1", "had to be replaced"),
    "slow-commit": (0, "blocked call", "(commit)"),
    "crash": (1, "of producer 0 has ended", "the driver's own bug"),
}
# The affected version, the fixed one, the seeds, and what a hunt says. All 400 seeds of a version take over ten minutes, so these are
# some around one that finds the bug. After a change to the generated scenarios, look for such a seed in 0..400 again.
KNOWN_BUGS = [
    ("aiokafka:0.12.0", "aiokafka:0.13.0", range(104, 120), "FAIL served-in-time"),
    ("franz-go:1.20.6", "franz-go:1.20.7", range(32), "FAIL lost-write: idempotent producer → REQUEST_TIMED_OUT"),
    ("java:3.2.1", "java:3.2.3", range(112, 136), "a clean rebalance repeats"),
    ("sarama:1.45.0", "sarama:1.45.1", range(240, 256), "keeps rebalancing"),
    ("sarama:1.60.0", "sarama:1.60.1", range(32), "FAIL served-in-time: idempotent producer"),
]
# The starts of the names of scenarios that need a certain order of threads, or whose group counts as stuck only after minutes.
SIMULATED_BUGS = ("franz-go", "java", "kafkajs-stops", "librdkafka-closes", "librdkafka-discards", "librdkafka-never", "sarama")
REBALANCE = """name = "rebalance"
duration = "4s"
cluster = { defaults = "short", fault_atlas = true, brokers = 1 }
topic = [{ name = "orders" }]
workload = [
    { kind = "producer", topic = "orders", rate = "10/s" },
    { kind = "group", group = "billing", topics = ["orders"], members = 2, start_apart = "2s", commit = "auto", client = "librdkafka" },
]
"""
SLOW_PROCESSING = 'commit = "auto", processing = "90ms", settings = { "auto.commit.interval.ms" = 100 }'
REFUSED_COMMITS = """[[fault]]
at = "0s"
request = { api = "OffsetCommit", client_id = "member 0 of billing", error = "REBALANCE_IN_PROGRESS", times = 9 }
"""
PIPELINE = """name = "pipeline"
duration = "2s"
cluster = { defaults = "short", fault_atlas = true, brokers = 1 }
topic = [{ name = "orders", partitions = 1 }, { name = "bills", partitions = 1 }]
workload = [
    { kind = "producer", topic = "orders", rate = "10/s" },
    { kind = "group", group = "billing", topics = ["orders"], members = 1, commit = "transaction", to = "bills", max_poll_records = 2 },
]
"""
TRANSACTIONS = """name = "transactions"
duration = "25s"
cluster = { defaults = "short", fault_atlas = true, brokers = 1 }
topic = [{ name = "orders", partitions = 1 }]
workload = [{ kind = "producer", topic = "orders", rate = "1/s", transactional_id = "shop", transaction_records = 1 }]
"""
MANY_IN_FLIGHT = """name = "in-flight"
cluster = { defaults = "short", fault_atlas = true }
duration = "2s"
topic = [{ name = "orders", partitions = 1, replication = 3 }]
workload = [{ kind = "producer", topic = "orders", rate = "100/s", acks = "all", idempotent = false }]
fault = [{ at = "500ms", pause = { broker = "follower:orders/0" }, for = "1s" }]
"""
HANGING_CONNECTS = """name = "connects"
duration = "40s"
cluster = { defaults = "short", fault_atlas = true, brokers = 1 }
topic = [{ name = "orders", partitions = 1 }]
workload = [{ kind = "producer", topic = "orders", rate = "1/s", request_timeout = "1s", delivery_timeout = "2s" }]
fault = [
    { at = "1s", process = { of = "client producer 0", connect_hangs = true }, for = "35s" },
    { at = "1s", reset = { between = ["client producer 0", "all"] } },
]
"""
DEPLOY = """name = "deploy"
duration = "8s"
cluster = { defaults = "short", fault_atlas = true, brokers = 1 }
topic = [{ name = "orders", partitions = 2 }]
workload = [
    { kind = "producer", topic = "orders", rate = "2/s" },
    { kind = "group", group = "billing", topics = ["orders"], members = 1, client = "librdkafka", KEYS },
]
fault = [{ at = "4s", rolling_restart = { of = "members:billing", every = "1s", down = "1s" } }]
"""
# The keys of a group, and the exit code if its member closes without leaving.
STAYING = {
    "classic": ('protocol = "classic"', 100),
    "consumer": ('protocol = "consumer"', 100),
    "static": ("static = true", 0),
}


def tribunal(name: str, *arguments: str | Path) -> Ran:
    command = [TRIBUNAL, *arguments, "--no-report", "--out", name.replace(":", "-")]
    return run_command(command, FOLDER)


def hunt(client: str, seeds: range, text: str, is_affected: bool) -> bool:
    done = tribunal(client, "hunt", "--client", client, "--deterministic", "--seeds", f"{seeds.start}..{seeds.stop}", "--no-shrink")
    is_right = f"{len(seeds)} seeds" in done.text and done.code != 1 and (text in done.text) == is_affected
    print(f"ok {client}" if is_right else f"WRONG {client}: `{text}` is expected: {is_affected}\n{done.text}", flush=True)
    return is_right


def hunts() -> Iterator[tuple[str, range, str, bool]]:
    for affected, fixed, seeds, text in todays(bug for bug in KNOWN_BUGS if bug[0].startswith(tuple(CLIENTS))):
        yield affected, seeds, text, True
        yield fixed, seeds, text, False


def check(name, arguments, code, *texts):
    done = tribunal(name, "run", *arguments, *(["--seed", "0"] if "--deterministic" in arguments else ["--repeats", "0"]))
    is_right = done.code == code and all(text in done.text for text in texts)
    print(f"ok {name}" if is_right else f"WRONG {name}: exit {done.code}, not {code} with {texts}\n{done.text}", flush=True)
    return is_right


def workloads():
    (FOLDER / "small.toml").write_text(SMALL)
    for client in CLIENTS:
        yield client, [HERE / "every-workload.toml", "--client", client], 0, "2 faults", "6 clients used"
        expected = (96, "does not support `seek_every`") if client in ("kafkajs", "sarama") else (0, "3 clients used")
        yield f"{client}-seeks", ["small.toml", "--client", client], *expected


def faulty(mistake):
    return "driver:" + shlex.join(["python3", str(HERE / "faulty.py"), mistake])


def system_calls(name: str, variable: str) -> bytes:
    """Those of a built-in driver, when the user's shell has this value in a variable."""
    os.environ["UNRELATED"] = variable
    assert check(name, [REPO / "scenarios/client-bugs/librdkafka-loses-first-batch.toml", "--deterministic"], 100)
    return (FOLDER / name / "latest/system-calls.txt.zst").read_bytes()


def mistakes():
    os.environ["TRIBUNAL_CACHE"] = str(FOLDER / "cache")
    (FOLDER / "small.toml").write_text(SMALL)
    assert check("sound", ["small.toml", "--client", "librdkafka"], 0, "acknowledged 20 · lost 0")
    assert system_calls("one-shell", "x" * 100_000) == system_calls("another-shell", ""), run_command(
        [TRIBUNAL, "diff", "one-shell/latest", "another-shell/latest"], FOLDER
    ).text
    os.environ["PYTHONPATH"] = str(max(FOLDER.glob("cache/client-librdkafka-*"), key=os.path.getmtime))
    # The driver of a release stands for one that a user has written for its protocol.
    released = "driver:" + shlex.join(["python3", "-B", str(RELEASED_DRIVER)])
    yield "protocol-1", [HERE / "every-workload.toml", "--client", released], 0, "2 faults", "6 clients used"
    yield "protocol-1-seeks", ["small.toml", "--client", released], 0, "acknowledged 20 · lost 0", "3 clients used"
    for mistake, expected in MISTAKES.items():
        yield mistake, ["small.toml", "--client", faulty(mistake)], *expected
    (FOLDER / "rebalance.toml").write_text(REBALANCE)
    (FOLDER / "refused.toml").write_text(REBALANCE + REFUSED_COMMITS)
    yield "lagging-auto-commit", ["rebalance.toml", "--client", faulty("lagging-auto-commit")], 100, "a clean rebalance repeats"
    (FOLDER / "slow.toml").write_text(REBALANCE.replace('commit = "auto"', SLOW_PROCESSING))
    yield "early-auto-commit", ["slow.toml", "--client", faulty("early-auto-commit")], 100, "before its application has processed"
    yield "slow-processing", ["slow.toml", "--client", released], 0, "lost 0"
    yield "refused-auto-commit", ["refused.toml", "--client", released, "--deterministic"], 0, "1 fault"
    (FOLDER / "pipeline.toml").write_text(PIPELINE)
    (FOLDER / "connects.toml").write_text(HANGING_CONNECTS)
    yield "empty-polls", ["pipeline.toml", "--client", faulty("empty-polls"), "--deterministic"], 0, "acknowledged 4"
    yield "hanging-connects", ["connects.toml", "--client", "librdkafka", "--deterministic"], 0, "2 faults"
    (FOLDER / "in-flight.toml").write_text(MANY_IN_FLIGHT)
    yield "many-in-flight", ["in-flight.toml", "--client", "librdkafka", "--deterministic"], 0, "acknowledged 200 · lost 0 · duplicated 0"
    yield "hanging-commit", ["small.toml", "--client", faulty("hanging-commit"), "--deterministic"], 100, "not returned from `commit`"
    (FOLDER / "transactions.toml").write_text(TRANSACTIONS)
    blocked = ["transactions.toml", "--client", faulty("blocked-transaction"), "--deterministic"]
    yield "blocked-transaction", blocked, 100, "blocked in `commit_transaction` for 20.0 s"
    for name, (keys, code) in STAYING.items():
        (FOLDER / f"{name}.toml").write_text(DEPLOY.replace("KEYS", keys))
        text = "closed without leaving" if code else "1 fault"
        yield f"staying-{name}", [f"{name}.toml", "--client", faulty("staying"), "--deterministic"], code, text
        yield f"leaving-{name}", [f"{name}.toml", "--deterministic"], 0, "1 fault"
    aborts = REPO / "scenarios/client-bugs/librdkafka-aborts-before-beginning.toml"
    yield "own-error", [aborts, "--deterministic"], 100, "which it caused by ending a transaction"
    yield "unknown-version", ["small.toml", "--client", "librdkafka:0.0.99"], 1, "cannot be installed: check the version"


def catalog():
    """Every library passes the scenarios of catalog.txt, except that KafkaJS fails one by bug 4 of docs/found-bugs.md."""
    for name in (HERE / "catalog.txt").read_text().split():
        for client in CLIENTS:
            if (client, name) != ("kafkajs", "pipeline-reads-parts-of-transactions"):
                yield f"{client}-{name}", [name, "--client", client], 0


def bugs():
    """Each file says in its first line what it violates."""
    for file in sorted((REPO / "scenarios/client-bugs").glob("*.toml")):
        violated = file.read_text().splitlines()[0].split("`")[1]
        if file.name.startswith(tuple(CLIENTS)):
            is_simulated = file.name.startswith(SIMULATED_BUGS)
            how = ["kafka:4.4.0", "--deterministic"] if is_simulated else ["kafka:4.1.1", "--seeds", "0..3"]
            only_on_ours = file.stem == "franz-go-skips-revocation-callback"
            yield file.stem, [file, *(["--deterministic"] if only_on_ours else ["--world", *how])], 100, violated


FOLDER.mkdir(parents=True, exist_ok=True)
parts = {
    "workloads": (workloads, 1),
    "mistakes": (mistakes, 4),
    "catalog": (catalog, 3),
    "bugs": (bugs, 1),
    "hunts": (hunts, 1),
}
part, jobs = parts[sys.argv[3]]
with ThreadPoolExecutor(jobs) as pool:
    results = list(pool.map(lambda case: hunt(*case), part()) if part is hunts else pool.map(lambda case: check(*case), todays(part())))
sys.exit(not results or not all(results))
