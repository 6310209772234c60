#!/usr/bin/env python3
"""Tests of the way from a finding to its fix: stacks, files, the causes of listed bugs, local builds and the search over releases.

`stacks` needs Python, Node, Go and a JDK. The other parts need what hosts.py and on_kafka.py need.
"""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from hosts import ENVIRONMENT, KAFKA, REPO, VIOLATED, run, run_part
from rotation import todays

CACHE = Path(os.environ.get("TRIBUNAL_CACHE", Path.home() / ".cache/tribunal"))
# Each program writes a file in `store`, again and again if it has the argument "write". Otherwise it then stands in `reserve`.
PROGRAMS = {
    "p.py": """import os, sys, threading, time
def store():
    with open(os.environ["TMPDIR"] + "/out", "a") as file: file.write("x")
def reserve():
    if sys.argv[1] == "spin":
        while True: pass
    threading.Semaphore(0).acquire()
while sys.argv[1] == "write":
    time.sleep(1); worker = threading.Thread(target=store); worker.start(); worker.join()
reserve()""",
    "a.py": """import asyncio
async def reserve(): await asyncio.Semaphore(0).acquire()
async def handle(): await reserve()
asyncio.run(handle())""",
    "p.js": """const waiting = [], mode = process.argv[2];
function store() { require("fs").appendFileSync(process.env.TMPDIR + "/out", "x"); }
async function reserve() { while (mode === "spin"); await new Promise((go) => waiting.push(go)); }
setInterval(() => mode === "write" ? store() : waiting.length, 1000);
if (mode !== "write") reserve();""",
    "p.go": """package main
import ("os"; "time")
func store() { os.WriteFile(os.TempDir()+"/out", []byte("x"), 0o600) }
//go:noinline
func reserve() { if os.Args[1] == "spin" { for {} }; time.Sleep(time.Hour) }
func main() { for os.Args[1] == "write" { time.Sleep(time.Second); store() }; reserve() }""",
    "P.java": """class P {
static void store() throws Exception { java.nio.file.Files.writeString(java.nio.file.Path.of(System.getenv("TMPDIR"), "out"), "x"); }
static void reserve() throws Exception { new java.util.concurrent.Semaphore(0).acquire(); }
public static void main(String[] mode) throws Exception { while (mode[0].equals("write")) { Thread.sleep(1000); store(); } reserve(); } }""",
}
COMMANDS = {
    "python": ("python3 p.py", None, "wait write spin"),
    "asyncio": ("python3 a.py", None, "wait"),
    "node": ("node p.js", None, "wait write spin"),
    "go": ("./p", "go build p.go", "wait write spin"),
    "jvm": ("java -cp . P", "javac P.java", "wait write"),
}
# For each listed defect of Kafka, its release and what leads to its cause.
CAUSES = {
    "recovery-empties-segment": ("4.4.0", "gets ENOSPC from", "LogLoader"),
    "rolled-time-index-is-not-synced": ("4.4.0", ".timeindex", "largestRecordTimestamp=0", "lost 3"),
    "single-controller-commits-early": ("4.4.0", "bytes of __cluster_metadata-0/", "The leader requested truncation"),
    "raised-min-insync": ("4.1.1", "Fetch requests are delayed", "orders: min.insync.replicas=2", "Shrinking ISR"),
    "empty-segment-hides-timestamps": ("4.4.0", "size=0"),
    "read-error-stops-follower": ("4.4.0", "gets EIO from `pread64`", "marked as failed"),
    "restart-forgets-batches": ("4.4.0", "OutOfOrderSequenceException"),
    "marker-skips-offline-partition": ("4.4.0", "Couldn't find leader endpoint"),
}


def call(args, *words, code=0, **options):
    done = subprocess.run(words, **{"cwd": args.work, **options}, env=ENVIRONMENT, capture_output=True, text=True, check=False)
    assert done.returncode == code, f"{words}: {done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout


def stacks(args):
    """A hang and a kill at a place show the function, also behind a shell that sends the output elsewhere."""
    for name, text in PROGRAMS.items():
        (args.work / name).write_text(text)
    for name in args.names or COMMANDS:
        start, build, modes = COMMANDS[name]
        if build:
            call(args, *build.split())
        for mode in modes.split():
            command = ["sh", "-c", f"{start} {mode} >/dev/null 2>&1; true"]
            hangs = f"serve = {{ command = {command}, timeout = '2s' }}\nfault = [{{ at = '0s', pause = {{ broker = 'broker 1' }}, for = '1ms' }}]"
            is_killed = f"""app = [{{ name = 'a', command = {command}, ready = ['true'] }}]
serve = {{ command = ['sh', '-c', 'sleep 4; false'] }}
fault = [{{ at = '500ms', place = {{ of = 'app:a', call = 'write', to = 'out', event = 'kill' }} }}]"""
            said = run(args, "name = 's'\ncluster = { defaults = 'short', fault_atlas = true }\n" + (is_killed if mode == "write" else hangs), codes=[VIOLATED])
            print(said, flush=True)
            function, other = ("store", "reserve") if mode == "write" else ("reserve", "store")
            assert function in said and other not in said


def files(args):
    """Kafka's dump tool and PostgreSQL read the state of the chosen time, and every host has its threads listed."""
    script = "psql -c 'create table t as select 41 as n'; sleep 3; psql -c 'update t set n = 42'; : </dev/tcp/b1/9092"
    run(args, f"""name = 's'\nduration = '4s'\ncluster = {{ defaults = "short", fault_atlas = true, brokers = 1 }}\ntopic = [{{ name = 't', partitions = 1 }}]
workload = [{{ kind = 'producer', topic = 't', at = ['500ms', '3s'] }}]
app = [{{ name = 'db', server = 'postgres' }}]\nserve = {{ command = {["bash", "-c", script]} }}""", *KAFKA)
    with tempfile.TemporaryDirectory() as state:
        said = call(args, args.tribunal, "replay", "runs/latest", "--until", "2s", "--files", state, "--stacks")
        assert "KafkaRequestHandler" in said and "threads of app db/0" in said, said
        assert "node.id=1" in Path(state, "broker-1/server.properties").read_text()
        segment = f"{state}/broker-1/data/t-0/{0:020}.log"
        assert call(args, "java", "-cp", f"{CACHE}/kafka-4.1.1/libs/*", "kafka.tools.DumpLogSegments", "--files", segment).count("baseOffset") == 1
        user = "nobody" if os.getuid() == 0 else None
        if user:
            call(args, "chown", "-R", user, state)
        Path(state, "apps/db/postmaster.pid").unlink()
        server = shutil.which("postgres") or max(Path("/usr/lib/postgresql").glob("*/bin/postgres"))
        assert 'n = "41"' in call(args, server, "--single", "-D", "apps/db", "postgres", input="select n from t\n", user=user, cwd=state)


def causes(args):
    for name in args.names or todays(CAUSES):
        release, *texts = CAUSES[name]
        said = run(args, (REPO / f"scenarios/kafka-bugs/{name}.toml").read_text(), "--world", f"kafka:{release}", codes=[VIOLATED])
        print(said, flush=True)
        assert all(text in said for text in texts), texts


def libraries(args):
    """Each listed bug of a library is named with its own number."""
    lines = (REPO / "scenarios/client-bugs/README.md").read_text().splitlines()
    commands = [line.split()[1:] for line in lines if line.startswith("tribunal run ")]
    assert commands
    # Bug 13 has no scenario.
    numbers = [number for number in range(1, len(commands) + 2) if number != 13]
    for number in map(int, args.names or todays(numbers)):
        said = call(args, args.tribunal, *commands[numbers.index(number)], "--no-report", "--out", args.work, code=VIOLATED, cwd=REPO)
        assert f"library bug {number} " in said, said


def kafka_releases(args):
    scenario = REPO / "scenarios/kafka-bugs/recovery-empties-segment.toml"
    said = call(args, args.tribunal, "bisect", scenario, "kafka:3.9.1..4.1.1", "--seeds", "0..2")
    assert "the first release that fails is kafka:4.0.0" in said, said
    print(said)


def client_releases(args):
    scenario = REPO / "scenarios/client-bugs/java-commits-ahead-of-application.toml"
    said = call(args, args.tribunal, "bisect", scenario, "java:4.1.1..4.4.0")
    assert "the first release that fails is java:4.2.0" in said, said
    print(said)
    # A jar that is replaced in place is noticed. The search has put these two releases in the cache.
    for release, code in [("4.4.0", VIOLATED), ("4.1.2", 0)]:
        shutil.copy(next(CACHE.glob(f"client-java-{release}-*/kafka-clients-*.jar")), args.work / "mine.jar")
        run(args, scenario.read_text(), "--client", "java:./mine.jar", codes=[code])


if __name__ == "__main__":
    run_part([stacks, files, causes, libraries, kafka_releases, client_releases], __doc__)
