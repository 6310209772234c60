"""Frameworks whose brokers stop and stall: Kafka Streams, Kafka Connect, and Spring for Apache Kafka; two clients of Go; and
the dead letters of Spring beside ours."""

import subprocess

import letters
from cluster import Failed, Tribunal, free_ports
from dock import replay
from places import HERE, INSTALLED, SHORT, TRIBUNAL, java

PATIENCE = 150


def run(what, command, folder):
    with open(folder / f"{what}.log", "wb") as log:
        code = subprocess.run(command, stdout=log, stderr=log, timeout=PATIENCE, check=False).returncode
    said = (folder / f"{what}.log").read_text()
    if code:
        raise Failed(f"{what} ended with {code}:\n{said[-3_000:]}")
    return said


def under_faults(name, scenario, command, folder):
    """Runs an application as a user does who breaks brokers under it. `command` gets the addresses. Prints its last word."""
    ports = free_ports(3)
    command = command(",".join(f"127.0.0.1:{port}" for port in ports))
    serve = [TRIBUNAL, "serve", "--scenario", HERE / "clients" / scenario, "--listen", f"127.0.0.1:{ports[0]}"]
    label = name.replace(" ", "-")
    recording = folder / f"{label}.recording"
    said = run(label, [*serve, "--record", recording, "--", *command], folder)
    replay(recording, "--no-report")
    print(f"{name}: " + next(line for line in said.splitlines() if line.startswith("each of")), flush=True)


def judge(folder):
    folder.mkdir(parents=True)
    under_faults("Kafka Streams", "java/streams.toml", lambda brokers: java("Streams", brokers, folder / "state"), folder)
    port = free_ports(1)[0]
    under_faults("Kafka Connect", "java/pipes.toml", lambda brokers: java("Pipes", brokers, folder / "pipes", port), folder)
    spring = ["java", *SHORT, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp",
              f"{INSTALLED / 'spring/classes'}:{INSTALLED / 'spring/libs'}/*"]
    under_faults("Spring", "spring/orders.toml", lambda _: [*spring, "Orders"], folder)
    with Tribunal(folder / "brokers", brokers=3) as cluster:
        print(run("others", [INSTALLED / "others", cluster.bootstrap.split(",")[0]], folder).strip(), flush=True)
        letters.judge(cluster, spring, folder)
