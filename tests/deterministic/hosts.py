#!/usr/bin/env python3
"""Tests of whole services with --deterministic: the faults of every kind of host, databases, and schemas.

They need Linux, and `tests/interop/install.sh python_clients registry_clients postgresql other_databases debezium`.
"""

import argparse
import csv
import itertools
import json
import os
import shutil
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/interop/runner"))

from checkpoints import require_same_trial
from measured import run_command
from rotation import todays

HERE = Path(__file__).resolve().parent
REPO = HERE.parents[1]
INSTALLED = Path(os.environ.get("INTEROP_HOME", REPO / "target/interop"))
REFUSED, VIOLATED = 96, 100
DETERMINISTIC = "--deterministic"
KAFKA = ["--world", "kafka:4.1.1"]
ENVIRONMENT = {
    **{name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")},
    "PATH": f"{INSTALLED}/python/bin:{os.environ['PATH']}",
    "PYTHONPATH": f"{INSTALLED}/psycopg",
    "CLASSPATH": f"{INSTALLED}/debezium/*",
}


def run(args, scenario, *flags, codes=(0,), seed=0, world=(DETERMINISTIC,)):
    """Runs the text of a scenario, and returns what Tribunal has printed."""
    (args.work / "s.toml").write_text(scenario)
    command = [args.tribunal, "run", "s.toml", *world, "--seed", str(seed), "--no-report", "--out", "runs", *flags]
    done = run_command(command, args.work, ENVIRONMENT)
    assert done.code in codes, f"exit code {done.code} for {args.work}/s.toml {flags}\n{done.text[-3000:]}"
    return done.text


def lines(args, name):
    return [json.loads(line) for line in (args.work / "runs/latest" / name).read_text().splitlines()]


# Each fault lasts 3 s, in a time slot of its own. HOST is its target, and PEER the host that talks to it.
SLOT = 15
# With each fault, a part of its row in the table of features. A fault without a row works in every world.
FAULTS = {
    "partition": ('partition = { groups = [[HOST], [PEER]] }, heal_after = "3s"', None),
    "slow link": ('slow_link = { between = [HOST, PEER], latency = "2s" }, for = "3s"', "`slow_link`"),
    "narrow link": ('slow_link = { between = [HOST, PEER], latency = "1ms", bandwidth = 500 }, for = "1s"', "`slow_link`"),
    "crash": ('crash = { broker = HOST }, restart_after = "3s"', None),
    "power loss": ('crash = { broker = HOST, power = "lost" }, restart_after = "3s"', "loses power"),
    "new address": ('crash = { broker = HOST, new_address = true }, restart_after = "3s"', "`new_address`"),
    "lossy link": ('process = { of = HOST, packet_loss = 90 }, for = "3s"', "`process`"),
    "slow processor": ('slow_cpu = { broker = HOST, event = "1s" }, for = "3s"', "`slow_cpu`"),
    "stalled disk": ('stall_disk = { broker = HOST }, for = "3s"', "`stall_disk`"),
    "slow disk": ('slow_disk = { broker = HOST, factor = 4000 }, for = "3s"', "`slow_disk`"),
    "full disk": ('full_disk = { broker = HOST, free = 0 }, for = "3s"', "`full_disk`"),
    "failing disk": ('disk = { broker = HOST, fail = "append", once = false }', "`disk`"),
}
PRODUCER = 'topic = [{ name = "t", partitions = 1 }]\nworkload = [{ kind = "producer", topic = "t", rate = "5/s", value_size = 1000 }]'
STORE = """app = [{ name = "store", command = ["python3", "store.py", "serve"], ready = ["true"] },
       { name = "user", command = ["python3", "store.py", "ask", "999"], ready = ["true"] }]"""
# A library has no files of its own, so this driver stores each report before it passes it on.
DRIVER = f"driver:python3 store.py report python3 {REPO}/scenarios/clusters/drivers/python/librdkafka_driver.py"
OURS = "The same with `--deterministic`"
# The target, its peer, the scenario's tables, the flags, and the column in the table of features.
HOSTS = {
    "simulator": ("broker 1", "clients", PRODUCER, [], "Tribunal's brokers, simulated time"),
    "ours": ("broker 1", "clients", PRODUCER, [DETERMINISTIC], OURS),
    "kafka": ("broker 1", "clients", PRODUCER, [DETERMINISTIC, *KAFKA], "Apache Kafka 4, simulated time"),
    "driver": ("producers", "broker 1", PRODUCER, [DETERMINISTIC, "--client", DRIVER], OURS),
    "app": ("app:store", "app:user", STORE, [DETERMINISTIC], OURS),
}


def is_promised(kind, feature):
    """Whether the table of features says that the world of this host has it."""
    head, *rows = (line.strip("| ").split(" | ") for line in (REPO / "docs/reference/worlds.md").read_text().splitlines() if line.startswith("| "))
    return feature is None or next(row for row in rows if feature in row[0])[head.index(HOSTS[kind][4])] == "yes"


def acknowledgements(args, kind, seconds, cluster, listed, code=0):
    """The times at which the host's peer has got an answer."""
    host, peer, tables, flags, _ = HOSTS[kind]
    listed = ",\n".join(listed).replace("HOST", f'"{host}"').replace("PEER", f'"{peer}"')
    cluster = f'cluster = {{ defaults = "short", behaviour = "safe", brokers = 1, fault_atlas = false, flush = "every-write", sync_latency = "500us"{cluster} }}'
    run(args, f'name = "s"\nduration = "{seconds}s"\n{cluster}\n{tables}\nfault = [{listed}]', world=flags, codes=[code])
    found = lines(args, "output.jsonl" if kind == "app" else "history.jsonl")
    return [line["time_s"] for line in found if line.get("event", line.get("text")).startswith("acknowledged")]


def faults(args):
    """Every machine fault holds up the peer of every kind of host, which works before it. Only what the table denies is refused."""
    shutil.copy(HERE / "store.py", args.work)
    for kind in args.names or HOSTS:
        promised = {name: text for name, (text, feature) in FAULTS.items() if is_promised(kind, feature)}
        if kind == "driver":
            # It would slow the workload that calls the library too, and so is refused.
            del promised["slow processor"]
        slots = {SLOT * number: fault for number, fault in enumerate(promised.items(), 1)}
        times = acknowledgements(args, kind, max(slots) + 5, "", [f'{{ at = "{at}s", {text} }}' for at, (_, text) in slots.items()])
        for at, (name, _) in slots.items():
            before, during = (
                max(b - a for a, b in itertools.pairwise([start, *(time for time in times if start < time < end), end]))
                for start, end in [(at - 1, at), (at, at + 5)]
            )
            print(f"{kind:<7} {name:<15} longest wait {before:.1f} s before, {during:.1f} s during", flush=True)
            assert before < 0.5 < 1 <= during, f"{name} of {kind}"
        if kind == "app":
            assert len({line["text"] for line in lines(args, "output.jsonl")}) == 2, "the store has had two addresses"
        for name in FAULTS.keys() - promised.keys():
            acknowledgements(args, kind, 8, "", [f'{{ at = "1s", {FAULTS[name][0]} }}'], REFUSED)
        assert is_promised(kind, "`machine_bandwidth`")
        # Each second, five requests of 1 kB are due.
        count = sum(time < 8 for time in acknowledgements(args, kind, 8, ', machine_bandwidth = "3kB/s"', []))
        print(f"{kind:<7} {'network card':<15} {count} answers in 8 s", flush=True)
        assert 0 < count <= 24, f"network card of {kind}"


def backoff(args: argparse.Namespace) -> None:
    """A request without a timeout gets its answer 21 s after a cut of 30 s has healed, and the default `within` of 10 s allows for that."""
    shutil.copy(HERE / "store.py", args.work)
    ask = "import socket, time; time.sleep(1); link = socket.create_connection(('store', 7000)); time.sleep(2); link.send(bytes(1000)); link.recv(1)"
    user = json.dumps(["sh", "-c", f'python3 -c "{ask}" && echo acknowledged && touch answered; sleep 999'])
    apps = STORE.replace('["python3", "store.py", "ask", "999"]', f'{user}, verify = ["test", "-e", "answered"]')
    cut = '{ at = "2s", partition = { groups = [["app:store"], ["app:user"]] }, heal_after = "30s" }'
    run(args, f'name = "s"\nduration = "5s"\ncluster = {{ defaults = "short", fault_atlas = true, brokers = 1 }}\n{PRODUCER}\n{apps}\nfault = [{cut}]')
    [answer] = lines(args, "output.jsonl")
    assert 54 < answer["time_s"] < 55, answer


TABLE = "CREATE TABLE t (id int);"
# For each server: its `init`, how to add a row and to count them, and settings that keep and that may lose a committed row.
SERVERS = {
    "postgres": (TABLE, "psql -Xqc 'INSERT INTO t VALUES (1)'", "psql -XAtc 'SELECT count(*) FROM t'", [], ["synchronous_commit=off"]),
    "mariadb": (TABLE, "mariadb -uroot app -e 'INSERT INTO t VALUES (1)'", "mariadb -uroot app -Ne 'SELECT count(*) FROM t'", [], ["innodb_flush_log_at_trx_commit=2"]),
    "redis": ("SET t 0", "redis-cli -u $REDIS_URL INCR t", "redis-cli -u $DB_URL GET t", ["appendonly=yes", "appendfsync=always", "requirepass=a@b"], []),
}


def databases(args):
    """A power loss takes committed rows only from a server that does not sync them."""
    for server in args.names or SERVERS:
        init, add, count, safe, unsafe = SERVERS[server]
        (args.work / "init").write_text(init + "\n")
        script = f'sleep 1.1; n=0; while timeout 0.5 {add}; do n=$((n + 1)); sleep 0.03; done; sleep 5; echo "rows: $({count}) $n"'
        for config in [safe, unsafe]:
            scenario = f"""name = "s"
                duration = "9s"
                cluster = {{ defaults = "short", fault_atlas = true, brokers = 1 }}
                app = [{{ name = "db", server = "{server}", init = "init", config = {json.dumps(config)} }},
                       {{ name = "user", command = ["sh", "-c", {json.dumps(script)}] }}]
                fault = [{{ at = "1520ms", crash = {{ broker = "app:db", power = "lost" }}, restart_after = "1s" }}]"""
            run(args, scenario, "--check-determinism")
            rows, committed = next(map(int, line["text"].split()[1:]) for line in lines(args, "output.jsonl") if line["text"].startswith("rows: "))
            print(f"{server:<9} keeps {rows} of {committed} committed rows with {config or 'its defaults'}", flush=True)
            assert committed > 0 and (rows >= committed) == (config is safe)


def checkpoints(args):
    """A server that continues from a checkpoint works, loses power and recovers as it does after a normal start. MariaDB gets none."""
    for server in args.names or ["postgres", "redis"]:
        init, add, count, safe, _ = SERVERS[server]
        (args.work / "init").write_text(init + "\n")
        (args.work / "s.toml").write_text(f"""name = "s"
            cluster = {{ defaults = "short", fault_atlas = true, brokers = 1 }}
            app = [{{ name = "db", server = "{server}", init = "init", config = {json.dumps(safe)} }},
                   {{ name = "user", command = ["sh", "-c", {json.dumps(f"for n in 1 2 3 4 5; do {add}; {count}; sleep 0.9; done")}], ready = ["true"] }}]
            fault = [{{ at = "1500ms", crash = {{ broker = "app:db", power = "lost" }}, restart_after = "1s" }}]""")
        require_same_trial(args.tribunal, args.work, "s.toml", ENVIRONMENT)


def parallel(args):
    """PostgreSQL's parallel workers, which wait for each other in memory, run and repeat."""
    (args.work / "init").write_text("CREATE TABLE t AS SELECT generate_series(1, 20000) AS id; CREATE INDEX ON t (id); DROP INDEX t_id_idx;\n")
    free = ["parallel_setup_cost=0", "parallel_tuple_cost=0", "min_parallel_table_scan_size=0"]
    query = ["psql", "-XAtc", "EXPLAIN ANALYZE SELECT * FROM t a JOIN t b USING (id) ORDER BY id"]
    apps = f'{{ name = "db", server = "postgres", init = "init", config = {json.dumps(free)} }}, {{ name = "user", command = {json.dumps(query)} }}'
    said = run(args, f'name = "s"\nduration = "1s"\ncluster = {{ defaults = "short", fault_atlas = true, brokers = 1 }}\napp = [{apps}]', "--check-determinism")
    assert "has computed" not in said and any("Workers Launched: 2" in line["text"] for line in lines(args, "output.jsonl")), said


def examples(args):
    """The shop and Debezium hold, and each seed repeats."""
    shutil.copytree(REPO / "scenarios/examples/shop", args.work, dirs_exist_ok=True)
    for seed, name in todays(itertools.product(range(args.seeds), args.names or ["shop", "debezium"])):
        said = run(args, (args.work / f"{name}.toml").read_text(), "--check-determinism", *(KAFKA if args.kafka else []), seed=seed)
        assert "app db lost power" in said, said
        print(next(line for line in said.splitlines() if line.startswith("PASS")), flush=True)


FIELDS = {
    "id": ("string", None),
    "amount": ("long", None),
    "price": ("double", -1.5),
    "note": (["null", "string"], "gr\u00fcn"),
    "state": ({"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}, "PAID"),
    "parts": ({"type": "map", "values": {"type": "array", "items": "int"}}, {"a": [-300, 0], "b": []}),
}


def schemas(args):
    """Other people's serializers read our input, and deliveries read their output."""
    shutil.copy(HERE / "typed_relay.py", args.work)
    fields = [{"name": name, "type": kind} for name, (kind, _) in FIELDS.items()]
    (args.work / "order.avsc").write_text(json.dumps({"type": "record", "name": "Order", "fields": fields}))
    (args.work / "text.proto").write_text('syntax = "proto3"; message Other {} message Text { string id = 1; }', encoding="utf-8-sig")
    orders = [{**{name: value for name, (_, value) in FIELDS.items()}, "id": f"o{n}", "amount": 5 * n} for n in range(4)]
    with open(args.work / "orders.csv", "w", newline="") as file:
        csv.writer(file).writerows([["key", "value", "timestamp"], *(["", json.dumps(order), "2025-01-01T00:00:00Z"] for order in orders)])

    def scenario(file, more, least=10):
        is_avro, has_registry = file.endswith(".avsc"), "registry" in more
        return f"""name = "s"
            cluster = {{ defaults = "short", fault_atlas = true, brokers = 1 }}
            topic = [{{ name = "in", partitions = 1 }}, {{ name = "out" }}]
            app = [{{ name = "relay", command = ["{INSTALLED}/registry/python/bin/python", "typed_relay.py", "{file}"] }}]
            workload = [{{ kind = "producer", topic = "in", serializer = "json", rate = "5/s", {'file = "orders.csv"' if is_avro else 'for = "1s"'} }}]
            {more}
            [[schema]]
            topic = "in"
            file = "{file}"
            {"" if is_avro else 'message = "Text"'}
            [[delivery]]
            from = "in"
            to = "out"
            match = "json:id"
            match_output = "json:{"value" if has_registry else "id"}"
            {f'filter = "json:amount >= {least}"' if is_avro else ""}"""

    of_output = '[[schema]]\ntopic = "out"\nfile = "text.proto"\nmessage = "Text"'
    run(args, scenario("order.avsc", of_output))
    assert [json.loads(line["text"]) for line in lines(args, "output.jsonl") if line["text"].startswith("{")] == orders[2:]
    assert "at-least-once" in run(args, scenario("order.avsc", of_output, least=5), codes=[VIOLATED])
    said = run(args, scenario("order.avsc", 'registry_outage = [{ nth = 1, for = "200ms" }]'), "--check-determinism")
    assert "no registry outage" not in said, said
    run(args, scenario("text.proto", "serve = { registry = true }"))


def run_part(functions, description):
    parts = {part.__name__: part for part in functions}
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("tribunal", type=lambda path: Path(path).resolve())
    parser.add_argument("work", type=lambda path: Path(path).resolve())
    parser.add_argument("part", choices=parts)
    parser.add_argument("names", nargs="*", help="the hosts, servers or examples; by default all")
    parser.add_argument("--seeds", type=int, default=10, help="for `examples`")
    parser.add_argument("--kafka", action="store_true", help="runs `examples` on Apache Kafka")
    args = parser.parse_args()
    args.work /= args.part
    shutil.rmtree(args.work, ignore_errors=True)
    args.work.mkdir(parents=True)
    parts[args.part](args)
    print(f"{args.part}: passed")


if __name__ == "__main__":
    run_part([faults, backoff, databases, checkpoints, parallel, examples, schemas], __doc__)
