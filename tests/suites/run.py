#!/usr/bin/env python3
"""Runs unchanged Testcontainers suites and a Compose project without Docker: run.py TRIBUNAL WORK PART...

It needs PostgreSQL, and `tests/interop/install.sh suite_clients`. The part `images` also needs MariaDB and Redis.
"""

import json
import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "interop/runner"))

from checkpoints import require_same_trial  # noqa: E402

TRIBUNAL, WORK = (Path(word).resolve() for word in sys.argv[1:3])
STAND_IN = "--deterministic --containers stand-in"
# For each language: what installs and builds its suite, what runs it, and the test with the planted bug.
SUITES = {
    "go": ("go test -run=^$ ./...", "go test -count=1 ./...", "TestEveryOrderArrivesOnce"),
    "node": ("npm install --ignore-scripts --no-audit --no-fund", "node --test", "every order arrives once"),
    "python": ("true", "pytest", "test_every_order_arrives_once"),
    "spring": ("mvn -q test -Dgroups=none", "mvn -o test", "ShopTest"),
}


def call(line, code=0):
    words = [TRIBUNAL if word == "tribunal" else word for word in shlex.split(line)]
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert done.returncode == code, f"{line}: exit code {done.returncode}\n{done.stdout[-6000:]}"
    return done.stdout


def suite(prepare, command, test):
    call(prepare)
    # The first run fills the caches of the runner, which later ones then find.
    for _ in range(2):
        assert "is replaced by the installed PostgreSQL" in call(f"tribunal serve {STAND_IN} --no-report -- {command}")
    assert "identical" in call("tribunal replay target/tribunal/latest --no-report")
    print(call(f"tribunal hunt --fail-fast --out hunt.json -- {command}", 100))
    found = json.loads(Path("hunt.json").read_text())["findings"][0]
    assert test in found["detail"] and "Produce" in found["signature"], found
    assert any(line.startswith("call:") for line in found["next"]), found
    assert test in Path(found["scenario"]).read_text().split("\ncommand = ")[1].splitlines()[0]
    assert "at setup" not in call(found["replay"], 100)


def link_to_container():
    """A run whose written fault has met nothing would exit with 120."""
    fault = "{ at = '0s', slow_link = { between = ['clients', 'app:postgres-container'], latency = '5ms' }, for = '30s' }"
    Path("s.toml").write_text(f"name = 's'\nfault = [{fault}]\n")
    said = call(f"tribunal serve {STAND_IN} --scenario s.toml --no-report -- pytest")
    assert "matched no client" not in said, said


def images():
    # Without a scenario, each Kafka container in real time is a process. With three brokers, the run's own are a whole quorum.
    Path("s.toml").write_text("name = 's'\ncluster.brokers = 3\n")
    real_time = "--containers stand-in --listen 127.0.0.1:0"
    for flags in [STAND_IN, f"{STAND_IN} --scenario s.toml", real_time, f"{real_time} --scenario s.toml"]:
        said = call(f"tribunal serve {flags} -- pytest --tb=short")
        assert "mysql:8.4 is replaced by the installed MariaDB" in said, said


def records():
    def hunt(selected, code, flags=""):
        said = call(f"tribunal hunt --single-faults --budget 20m --no-report --out out {flags} -- pytest -q -k '{selected}'", code)
        return said, [found["signature"] for found in json.loads(Path("out/hunt.json").read_text())["findings"]]

    for selected, fault in [("swallow and not timeout", "INVALID_RECORD"), ("log", "INVALID_RECORD"), ("swallow_timeout", "NOT_ENOUGH_REPLICAS for 360 s")]:
        said, causes = hunt(selected, 100, "--fail-fast")
        assert causes == ["silent loss at Produce orders"] and fault in said and "call:   shop.py:15" in said, said
    assert "silent-loss" in call(said.split("replay: ")[1].splitlines()[0], 100)
    assert hunt("short_lived", 100, "--fail-fast")[1][0].startswith("silent loss at Produce")
    hunt("log", 0, "--requests-only --allow 'silent loss at Produce orders'")
    said, causes = hunt("divert or mail", 110, "--requests-only")
    assert not causes, said
    assert "test_mail is set aside" in said and "no mail server" in next(Path("out/logs").glob("*test_mail*")).read_text(), said
    assert "test_health got no faults, because no fault applies" in hunt("health", 120, "--requests-only")[0]
    said, causes = hunt("pass_on or own_reader", 0, "--requests-only")
    assert "The error reaches its caller" in said and "no fault is aimed at the test's own clients" in said, said
    # The hunt itself must make the database's folder.
    os.environ["TRIBUNAL_CACHE"] = str(WORK / "records/cache")
    hunt("outbox", 0, "--requests-only")
    said, causes = hunt("store", 100, "--fail-fast")
    assert causes[0] == "silent loss at INSERT INTO orders" and "compose.yml" in said, said
    # Its fault is at a call to the database, which must not cost a trial its checkpoint.
    saved = json.loads(Path("out/hunt.json").read_text())["findings"][0]["scenario"]
    require_same_trial(TRIBUNAL, Path.cwd(), saved, os.environ | {"POSTGRES_PASSWORD": "clerks-own"})
    assert "dashboards or monitoring: dashboard" in call("tribunal new shop --from compose.yml")


def embedded():
    call("mvn -q test -Dgroups=none")
    said = call("tribunal hunt --fail-fast -- mvn -o test", 100)
    assert "OrdersTest#needsAMailServer is set aside" in said and "silent loss at Produce orders" in said, said


def compose():
    assert "POSTGRES_PASSWORD" in call("tribunal new shop --from compose.yml")
    file = Path("services/shop.toml")
    assert "not-copied" not in file.read_text()
    assert "not filled in" in call(f"tribunal validate {file}", 96)
    file.write_text(file.read_text().replace('"FILL-IN"', '"psql", "-Atc", "SELECT value FROM orders"'))
    os.environ["POSTGRES_PASSWORD"] = "not-copied"
    call(f"tribunal validate shop.toml {file}")
    said = call(f"tribunal run {file} --seed 0")
    assert "stands for postgres:16" in said and "has failed" not in said, said
    worker = Path("worker/worker.py")
    worker.write_text(worker.read_text().replace("        db.", "        consumer.commit(asynchronous=False)\n        db."))
    said = call(f"tribunal hunt {file} --fail-fast --budget 20m", 100)
    print(said)
    # The path of the lost record names the line of the commit, and the statement that should have come first.
    for text in ["commits an offset past it", "worker.py:14", "INSERT INTO orders", "commit only after"]:
        assert text in said, text


os.environ["PATH"] = f"{HERE.parents[1]}/target/interop/suites/bin:{os.environ['PATH']}"
for part in sys.argv[3:]:
    shutil.rmtree(WORK / part, ignore_errors=True)
    # The suites share an init script.
    os.chdir(shutil.copytree(HERE, WORK / part) / part)
    suite(*SUITES[part]) if part in SUITES else {one.__name__: one for one in (compose, embedded, images, records)}[part]()
    if part == "python":
        link_to_container()
    print(f"PASS {part}", flush=True)
