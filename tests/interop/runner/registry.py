"""Clients of Confluent's registry against ours: they register, evolve, are refused, and read each other's records."""

import http.client
import json
import os
import re
import subprocess
import time

from cluster import Failed, Registry, free_ports
from places import DEBUG, HERE, INSTALLED, REPO

PATIENCE = 120
CLIENTS = {
    "confluent-kafka": [INSTALLED / "registry/python/bin/python", HERE / "clients/registry/confluent.py"],
    "kafka-avro": ["node", HERE / "clients/registry/kafka-avro/judge.js"],
    "kafkajs": ["node", HERE / "clients/registry/kafkajs.js"],
    "tribunal": [DEBUG / "serializers"],
}
JARS = INSTALLED / "registry/java"
JAVA = ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", f"{JARS}:{JARS}/*"]
# Clients of the registry alone. They encode and decode values, which confluent-kafka carries unchanged.
CODERS = {"franz-go": [INSTALLED / "registry/franz"], "java": [*JAVA, "Records"]}
# The clients that can have the id of a schema in a header.
WITH_HEADERS = ["confluent-kafka", "tribunal"]
FORMATS = ["avro", "json", "protobuf"]
AVRO_ONLY = ["kafka-avro", *CODERS]
# kafkajs's client leaves out the place of a Protobuf message, so that no other client can read what it writes.
READS_ONLY = {("kafkajs", "protobuf")}
# The pages with a program for a client, and the addresses in it.
PAGES = [REPO / "docs/reference/registry.md"]
BROKER, URL = "127.0.0.1:9092", "http://127.0.0.1:8081"


def run(command, text=""):
    """The lines that a program prints."""
    modules = [str(INSTALLED / folder / "node_modules") for folder in ["registry/js", "registry-avro"]]
    env = {**os.environ, "NODE_PATH": ":".join(modules)}
    try:
        done = subprocess.run([*map(str, command)], input=text, env=env, capture_output=True, text=True,
                              timeout=PATIENCE, check=False)
    except subprocess.TimeoutExpired:
        raise Failed(f"{command} did not end in {PATIENCE} s") from None
    if done.returncode:
        raise Failed(f"{command} ended with {done.returncode}:\n{done.stdout}{done.stderr[-3_000:]}")
    return done.stdout.splitlines()


def code(name, command, where, lines):
    """The lines, encoded or decoded by one of CODERS."""
    url, topic = (where[where.index(flag) + 1] for flag in ["--registry", "--topic"])
    return run([*CODERS[name], url, command, f"{topic}-value"], "\n".join(lines))


def write(name, where, orders):
    """Sends orders by a client."""
    lines = [*map(json.dumps, orders)]
    if name in CODERS:
        lines = code(name, "encode", where, lines)
        name, where = "confluent-kafka", [*where, "--hex"]
    run([*CLIENTS[name], "write", *where], "".join(f"{line}\n" for line in lines))


def read(name, where):
    """The orders that a client reads."""
    if name in CODERS:
        lines = code(name, "decode", where, run([*CLIENTS["confluent-kafka"], "read", *where, "--hex"]))
    else:
        lines = run([*CLIENTS[name], "read", *where])
    return [*map(json.loads, lines)]


def agree(writers, readers, where, flags=()):
    """The writers send orders, and every reader must read all of them."""
    wanted = []
    for number, name in enumerate(writers, 1):
        orders = [{"count": number * 10 + i, "item": f"{name} häuser {i}"} for i in range(1, 4)]
        write(name, [*where, *flags], orders)
        wanted += orders
    for name in readers:
        found = read(name, where)
        if found != wanted:
            raise Failed(f"{name} reads {found} by {' '.join(where)}, not {wanted}")


def judge(bootstrap, url):
    """Every client writes, in every format, and every client reads all of it."""
    for kind in FORMATS:
        readers = [name for name in [*CLIENTS, *CODERS] if kind == "avro" or name not in AVRO_ONLY]
        writers = [name for name in readers if (name, kind) not in READS_ONLY]
        where = ["--registry", url, "--bootstrap", bootstrap, "--format", kind]
        agree(writers, readers, [*where, "--topic", f"orders-{kind}"])
        agree(WITH_HEADERS, WITH_HEADERS, [*where, "--topic", f"headers-{kind}"], ["--id-in-header"])
        run([*CLIENTS["confluent-kafka"], "evolve", *where, "--topic", f"orders-{kind}"])
    run([INSTALLED / "registry/franz", url])
    run([*JAVA, "Judge", url])
    print(f"registry: {len(CLIENTS) + len(CODERS)} clients read each other's records, in up to {len(FORMATS)} formats")


def ask(url, method, path, body=None):
    """The status of an answer, and its body as a value."""
    connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=PATIENCE)
    try:
        connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
        answer = connection.getresponse()
        return answer.status, json.load(answer)
    finally:
        connection.close()


def share(writer, reader, subject):
    """A schema that one registry takes is there at once, and soon in the other one."""
    schema = json.dumps({"type": "fixed", "name": subject, "size": 1})
    status, taken = ask(writer, "POST", f"/subjects/{subject}/versions", {"schema": schema})
    if status != 200:
        raise Failed(f"{writer} refuses {subject}: {taken}")
    for url, deadline in [(writer, 0), (reader, time.monotonic() + PATIENCE)]:
        while (found := ask(url, "GET", f"/subjects/{subject}/versions/1")[1]).get("id") != taken["id"]:
            if time.monotonic() > deadline:
                raise Failed(f"{url} answers {found} for {subject}, which has id {taken['id']} in {writer}")
            time.sleep(0.02)


def pair(bootstrap, folder):
    """Two registries on a cluster. The second one passes changes on to the first, and the clients judge the second."""
    [port] = free_ports(1)
    # Another name than the one at which it listens, so that the log shows which of them is used.
    advertised, log = f"localhost:{port}", ["--log", "warn,tribunal_registry_server=debug"]
    with Registry(folder / "leader", bootstrap, port, ["--advertised", advertised, *log]) as leader:
        first = leader.registry
        # It has a member id now. The first member of a group stays its leader.
        leader.wait_for("changes are decided here")
        with Registry(folder / "follower", bootstrap, flags=log) as follower:
            second = follower.registry
            follower.wait_for(f"changes are passed on to the leader at {advertised}")
            share(first, second, "to_leader")
            share(second, first, "to_follower")
            follower.wait_for(f"the leader at {advertised} has answered a change")
            judge(bootstrap, second)
    print("registry: two registries share their changes, and one passes them on to the other")


def guide(bootstrap, url, folder):
    """Runs the program of the manual."""
    for page in PAGES:
        found = re.findall(r"^```js\n(.*?)^```", page.read_text(), re.MULTILINE | re.DOTALL)
        if len(found) != 1 or BROKER not in found[0] or URL not in found[0]:
            raise Failed(f"{page.name} has no program that connects to {BROKER} and {URL}")
        program = folder / f"{page.stem}.js"
        program.write_text(found[0].replace(BROKER, bootstrap.split(",")[0]).replace(URL, url))
        said = run(["node", program])
        if not said or "name: 'John Doe', age: 30" not in said[-1]:
            raise Failed(f"{page.name}'s program prints {said}")
