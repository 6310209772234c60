#!/usr/bin/env python3
"""Tests of the path of a harmed record: its calls, the line of code, and a remedy only where the path shows the cause."""

from hosts import VIOLATED, run, run_part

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
cluster = {{ brokers = 1 }}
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


if __name__ == "__main__":
    run_part([mistakes], __doc__)
