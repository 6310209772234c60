#!/usr/bin/env python3
"""Tests of the path of a harmed record: its calls, the line of code, and a remedy only where the path shows the cause."""

import argparse
import csv
import json
import os
import re
import sys
from collections import Counter
from collections.abc import Iterator
from typing import Any

import statements
from hosts import HERE, INSTALLED, VIOLATED, lines, run, run_part

# It speaks enough of Redis's protocol, and keeps the results in a file.
STORE = """import os, socketserver
seen, queue = set(), []
class Client(socketserver.StreamRequestHandler):
    def handle(self):
        while count := self.rfile.readline():
            name, *words = [self.rfile.readline() and self.rfile.readline().strip() for _ in range(int(count[1:]))]
            reply = b":1"
            if name == b"CLIENT": reply = b"-ERR unknown feature"
            if name == b"SADD": reply = b":%d" % (words[1] not in seen); seen.add(words[1])
            if name == b"LPUSH": queue.append(words[1])
            if name == b"RPOP": reply = b"+" + queue.pop(0) if queue else b"$-1"
            if name == b"HSET":
                with open(os.environ["TMPDIR"] + "/results", "ab") as file: file.write(words[1] + b"\\n")
            self.wfile.write(reply + b"\\r\\n")
socketserver.ThreadingTCPServer(("", 6379), Client).serve_forever()
"""
SINK = """import json, os, socket, sys, time
from confluent_kafka import Consumer
mode = sys.argv[1]
def ask(*words):
    with socket.create_connection(("store", 6379)) as link:
        for request in [["CLIENT", "feature"], words]:
            link.sendall(f"*{len(request)}\\r\\n".encode() + "".join(f"${len(word)}\\r\\n{word}\\r\\n" for word in request).encode())
            reply = link.recv(99).decode().strip()
    return reply
while mode == "worker" and not time.sleep(0.2):
    if (job := ask("RPOP", "jobs"))[0] == "+": ask("HSET", "results", job[1:])  # pops
consumer = Consumer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "group.id": "g", "enable.auto.commit": False,
    "auto.offset.reset": "earliest", "session.timeout.ms": 6000})
consumer.subscribe(["in"])
while True:
    if (record := consumer.poll(1)) is None or record.error(): continue
    order = json.loads(record.value())["id"]
    if mode == "early": consumer.commit(record, asynchronous=False)  # early
    if mode == "queue": ask("LPUSH", "jobs", order)
    elif mode != "marks" or ask("SADD", "seen", order) == ":1":  # marks
        try: ask("HSET", "results", order)  # ignores
        except OSError as error: print("error: not stored:", error, file=sys.stderr)
    if mode != "early": consumer.commit(record, asynchronous=False)
"""
KILL = 'event = "kill", applied = false'
# For each mistake: the app that is hit, the fault, the mark of the line that the path must name, and the remedy.
MISTAKES = {
    "early": ("sink", KILL, "early", "commit only after the result is stored"),
    "ignores": ("sink", 'event = "reset", applied = false', "ignores", "retry until it succeeds"),
    "marks": ("sink", KILL, "marks", None),
    "queue": ("worker", KILL, "pops", None),
}


def mistakes(args):
    (args.work / "store.py").write_text(STORE)
    (args.work / "sink.py").write_text(SINK)
    for name in args.names or MISTAKES:
        app, fault, mark, remedy = MISTAKES[name]
        worker = '{ name = "worker", command = ["python3", "sink.py", "worker"], ready = ["true"], starts_after = ["store"] },' * (name == "queue")
        scenario = f"""name = "s"
cluster = {{ defaults = "short", fault_atlas = true, brokers = 1 }}
topic = [{{ name = "in", partitions = 1 }}]
app = [{{ name = "store", command = ["python3", "store.py"], ready = ["bash", "-c", ": </dev/tcp/store/6379"] }}, {worker}
    {{ name = "sink", command = ["python3", "sink.py", "{name}"] }}]
workload = [{{ kind = "producer", topic = "in", serializer = "json", rate = "2/s", for = "2s" }}]
delivery = [{{ from = "in", match = "json:id", to_command = ["cat", "${{TMPDIR}}/results"], within = "15s" }}]
fault = [{{ episode = 0, place = {{ of = "app:{app}", to = "store", text = "HSET", nth = 3, {fault} }} }},
    {{ episode = 1, input = {{ records = 1 }} }}, {{ episode = 2, input = {{ records = 1 }} }}]
"""
        said = run(args, scenario, codes=[VIOLATED])
        finding = said[said.index("FAIL") :].split("\n  replay:")[0]
        print(finding, flush=True)
        line = next(number for number, text in enumerate(SINK.splitlines(), 1) if text.endswith(f"# {mark}"))
        assert "p0-2, which is lost" in finding and f"sink.py:{line}" in finding and "\n  > " in finding
        assert remedy in finding if remedy else "remedy:" not in finding
        # Neither the end of the run nor an error of a healthy run belongs to the path.
        assert finding.count(" is killed") == (fault == KILL) and "unknown feature" not in finding
        assert "before episode 1, so it never injected the 2 faults" in finding


# It passes records from `in` through `stage` to `out`. Each mode does something else to the third record.
RELAY = """import os, sys, time
from confluent_kafka import OFFSET_BEGINNING, OFFSET_END, Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
mode, brokers = sys.argv[1], {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0}
reset = "latest" if mode == "late" and not time.sleep(1) else "earliest"
consumer = Consumer({**brokers, "group.id": "g", "auto.offset.reset": reset, "enable.auto.commit": False, "fetch.wait.max.ms": 2000})
producer, admin, is_first = Producer(brokers), AdminClient(brokers), True
def send(topic):
    errors = []
    producer.produce(topic, record.value(), on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    return not errors[0]
def delete(topic, below): [done.result() for done in admin.delete_records([TopicPartition(topic, 0, below)]).values()]
consumer.subscribe(["in", "stage"])
while True:
    if (record := consumer.poll(5)) is None or record.error(): continue
    topic, offset = record.topic(), record.offset()
    if mode == "deletes" and topic == "stage": delete("stage", offset + 1)
    if not send("stage" if topic == "in" else "out") and mode == "diverts": send("dead")
    consumer.commit(record, asynchronous=False)
    if (topic, offset, is_first) == ("in", 1, True) and mode in ("skips", "resets", "rewinds"):
        is_first = time.sleep(1.2)
        consumer.seek(TopicPartition("in", 0, {"skips": 3, "resets": OFFSET_END, "rewinds": OFFSET_BEGINNING}[mode]))
    if (topic, offset, mode) == ("in", 1, "purges"):
        consumer.unsubscribe()
        time.sleep(1.2)
        delete("in", OFFSET_END)
        consumer.subscribe(["in", "stage"])
"""
AT_OUT = 'at = "0s", request = { api = "Produce", topic = "out", nth = 3, '
# For each mode: its fault, steps of the path, and the remedy.
POSITIONS = {
    "deletes": (AT_OUT + 'event = "kill" }', ["deletes it from stage/0", "OFFSET_OUT_OF_RANGE", "past it, to the log start"], "delete only below"),
    "diverts": (AT_OUT + 'error = "INVALID_RECORD" }', ["sends it to dead/0: acknowledged"], None),
    "ignores": (AT_OUT + 'error = "INVALID_RECORD" }', ["sends it to out/0: INVALID_RECORD"], "wait for each send"),
    "late": (None, ["resets its position past it, to the end of in/0"], "auto.offset.reset=earliest"),
    "purges": (None, ["deletes it from in/0", "OFFSET_OUT_OF_RANGE"], "delete only below"),
    "resets": (None, ["looks up the end of in/0"], None),
    "rewinds": (None, ["resets its position before it, to the log start of in/0"], "do not go back"),
    "skips": (None, ["moves its position past it, to offset 3 of in/0"], None),
}


def positions(args: argparse.Namespace) -> None:
    """A path shows deletions and new positions, and a commit is blamed only if it has lost the record."""
    (args.work / "relay.py").write_text(RELAY)
    for name in args.names or POSITIONS:
        fault, steps, remedy = POSITIONS[name]
        # The app's start takes up to 3 s, which must not decide whether any input comes after its deletion.
        start = 5 if name == "purges" else 0
        scenario = f"""name = "s"
cluster = {{ defaults = "short", fault_atlas = true, brokers = 1 }}
topic = [{{ name = "in" }}, {{ name = "stage" }}, {{ name = "out" }}, {{ name = "dead" }}]
app = [{{ name = "relay", command = ["python3", "relay.py", "{name}"], ready = ["true"] }}]
workload = [{{ kind = "producer", topic = "in", serializer = "json", rate = "2/s", start = "{start}s", for = "3s" }}]
delivery = [{{ from = "in", to = "out", match = "json:id", guarantee = "exactly-once" }}]
fault = [{f"{{ {fault} }}" if fault else ""}]
"""
        said = run(args, scenario, codes=[VIOLATED])
        print(said[said.index("FAIL") :].split("\n  replay:")[0], flush=True)
        shown = "\n".join(row["harmed"]["text"] for row in lines(args, "paths.jsonl")[0]["rows"] if row["harmed"])
        assert all(step in shown for step in steps), name
        assert "remedy:" not in said if remedy is None else remedy in said and said.count("remedy:") <= 1, name


def claim(text: str) -> str:
    """What a reader learns from the step of a write."""
    result = text.split(": ", 1)[1] if ": " in text else ""
    if result.endswith(("later rolled back", "never committed")):
        return "undone"
    return {"1 row": "stored", "1": "stored", "no row": "empty", "0": "empty"}.get(result, "refused")


def untruths(path: dict[str, Any], program: list[list[Any]], held: list[str], claims: Counter[str]) -> Iterator[str]:
    """Compares the path of a record with its program, and with the tables that have the record in the end."""
    texts = [row["harmed"]["text"] for row in path["rows"] if row["harmed"]]
    for table, intent in ((one["table"], one["intent"]) for group in program for one in group if isinstance(one, dict)):
        own = [text for text in texts if re.match(f"sends (INSERT INTO|COPY|SADD|RPUSHX) {table} to db(?! without naming)", text)]
        # A client sends no rows for a COPY that the server refuses at once.
        own = own or [text for text in texts if text.startswith(f"sends COPY {table} to db without naming it: current transaction is aborted")]
        if len(own) != 1:
            yield f"{len(own)} steps write to {table}"
            continue
        claims[said := claim(own[0])] += 1
        # Any write is refused in a transaction that has failed, and Redis runs none of a discarded one.
        possible = {"row": ["stored", "undone", "refused"], "empty": ["empty", "refused"], "bad": ["refused"]}[intent]
        if (said == "stored") != (table in held) or said not in possible + ["undone"] * ("queued" in own[0]):
            yield f"the write to {table} is called {said}"
        if said == "undone" and "outside a transaction" in own[0]:
            yield f"the write to {table} is undone outside a transaction"
        # A later step is a rollback, or has an error.
        is_explained = any(re.search(r"^[^:]*: (?!\d|no row|queued)", text) for text in texts[texts.index(own[0]) + 1 :])
        if "rolled back" in own[0] and not is_explained:
            yield f"no step has rolled back the write to {table}"
    if (read := sorted(found[2] for text in texts if (found := re.match(r"sends (SELECT FROM|SMEMBERS) (\w) .*this record", text)))) != held:
        yield f"it is read from {read}"
    for row in path["rows"]:
        results = {row[side]["text"].partition(": ")[2] for side in ("harmed", "compared") if row[side]}
        if len(results) > 1 and not row["differs"]:
            yield f"{results} are called the same"


def databases(args: argparse.Namespace) -> None:
    """What a path says was stored, refused, empty or rolled back agrees with what the server holds. Names are SERVER:SEED."""
    # The date gives each night other seeds. Three in a row have all types of identity.
    first = int(os.environ.get("ROTATION", "0").split(":")[0]) * args.seeds
    names = args.names or [f"{server}:{seed}" for seed in range(first, first + args.seeds) for server in statements.OTHERS]
    python, wrong = INSTALLED / "suites/bin/python", 0
    for server, seed in ((name.split(":")[0], int(name.split(":")[1])) for name in names):
        identities = [one if isinstance(one, int) else str(one) for one in statements.identities(seed)]
        with (args.work / "in.csv").open("w") as file:
            rows = [["k", json.dumps({"id": one}), 1735689600000 + 10 * number] for number, one in enumerate(identities)]
            csv.writer(file).writerows([["key", "value", "timestamp"], *rows])
        (args.work / "schema").write_text(statements.schema(server, seed))
        (args.work / "held.json").unlink(missing_ok=True)
        # Only the first record counts as delivered, so each other one gets a path.
        scenario = f"""name = "s"
cluster = {{ defaults = "short", fault_atlas = true, brokers = 1 }}
topic = [{{ name = "in", partitions = 1 }}]
app = [{{ name = "db", server = "{server}", init = "schema" }},
    {{ name = "sink", command = {json.dumps([str(python), str(HERE / "statements.py"), server, str(seed)])} }}]
workload = [{{ kind = "producer", topic = "in", file = "in.csv" }}]
delivery = [{{ from = "in", match = "json:id", to_command = {json.dumps(["echo", str(identities[0])])}, within = "5s" }}]
"""
        run(args, scenario, codes=[VIOLATED])
        paths, claims = lines(args, "paths.jsonl"), Counter[str]()
        for path, (program, held) in zip(paths, json.loads((args.work / "held.json").read_text())[1:], strict=True):
            for untruth in untruths(path, program, held, claims):
                steps = [row["harmed"]["text"] for row in path["rows"] if row["harmed"]]
                print(f"{server}:{seed} {path['harmed']}: {untruth}", program, f"held in {held}", *steps, sep="\n    ", file=sys.stderr)
                wrong += 1
        print(f"{server}:{seed}: {len(paths)} programs, writes: {dict(sorted(claims.items()))}", flush=True)
        assert len(claims) == 4, "the programs reach each result"
    assert not wrong


if __name__ == "__main__":
    run_part([mistakes, positions, databases], __doc__)
