"""The driver of `tribunal bench serve`. It runs the same clients with our brokers and with Apache Kafka's, three brokers each,
one cluster after the other.

Prints a JSON object a line: {"name", "unit", "ours", "kafka"}, and its goals, if it has any: {"ours_goal", "ratio_goal"}, each of
which is {"at_least"} or {"at_most"}.
"""

import argparse
import contextlib
import functools
import json
import re
import subprocess
import tempfile
import time
from pathlib import Path

from cluster import Failed, Kafka, Tribunal, Tribunals, end_in_order
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType
from places import SERVER, java

PARTITIONS = "0,1,2"
# Records of a throughput figure, and their size in bytes.
RECORDS, SIZE = 500_000, 100
# Records a second, and for how many seconds, of the latency figures.
RATE, SECONDS = 2_000, 15
# The time from the first acknowledgement to the kill of the leader, and the duration of the load, in seconds.
KILL_AFTER, FAILOVER = 5, 30
PATIENCE = 300
# The partitions of a wide topic.
WIDE = 1_000
# The numbers of partitions to which each transaction writes, of the producers whose rates are added up, and of seconds.
WIDTHS, PRODUCERS, EACH = (1, 10, 1_000), 8, 5
# The groups that a new coordinator loads, and the offsets of each.
GROUPS, OFFSETS = 10_000, 100
# The log that is compacted: a GiB, four records for each key, in segments of a tenth of it.
KEYED, KEYS, KEYED_SIZE, SEGMENT = 1 << 22, 1 << 20, 256, 100 << 20
# A cleaning is over when the log's size has been the same for so many seconds. No segment takes as long.
QUIET = 10

# The settings of all brokers, ours and Kafka's. Kafka has the same defaults, except for the number of partitions of the internal
# topics, which is 50, and the cleaner's pause, which is 15 s and would count.
SETTINGS = {
    "broker.session.timeout.ms": 9_000,
    "offsets.topic.num.partitions": 1,
    "offsets.topic.replication.factor": 3,
    "transaction.state.log.num.partitions": 3,
    "transaction.state.log.replication.factor": 3,
    "transaction.state.log.min.isr": 2,
    "log.cleaner.backoff.ms": 100,
    "log.cleaner.dedupe.buffer.size": 128 << 20,
}


def create(bootstrap, topic, replicas, partitions=3, **config):
    admin = AdminClient({"bootstrap.servers": bootstrap})
    new = NewTopic(topic, partitions, replicas, config=config)
    admin.create_topics([new], operation_timeout=60)[topic].result(90)
    return admin


def client(command, bootstrap, topic, partitions=PARTITIONS, main="Interop", **options):
    line = java(main, command, "--bootstrap", bootstrap, "--topic", topic, "--partitions", partitions)
    for name, value in options.items():
        line += [f"--{name}", str(value)]
    return subprocess.Popen(line, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)


def result(process):
    out, _ = process.communicate(timeout=PATIENCE)
    if process.returncode:
        raise Failed(f"a client ended with {process.returncode}:\n{out}")
    return json.loads(out.splitlines()[-1])


def produce(bootstrap, topic, acks):
    """Records a second of Kafka's own ProducerPerformance, in its second run."""
    for _ in range(2):
        done = subprocess.run(
            java("org.apache.kafka.tools.ProducerPerformance", "--topic", topic, "--num-records", RECORDS,
                 "--record-size", SIZE, "--throughput", -1, "--producer-props", f"bootstrap.servers={bootstrap}",
                 f"acks={acks}", "enable.idempotence=false"),
            capture_output=True, text=True, timeout=PATIENCE, check=True)
    # The last line is about the whole run. A run of more than 5 s has others before it.
    return float(re.findall(r"([\d.]+) records/sec", done.stdout)[-1])


def controller_of(bootstrap):
    """The active controller. Metadata is no help, because it names any broker as controller."""
    done = subprocess.run(
        java("org.apache.kafka.tools.MetadataQuorumCommand", "--bootstrap-server", bootstrap, "describe", "--status"),
        capture_output=True, text=True, timeout=PATIENCE, check=True)
    return int(re.search(r"LeaderId:\s+(\d+)", done.stdout)[1])


def together(cluster, figures):
    """Figures of three brokers without faults."""
    begun = time.monotonic()
    with cluster:
        admin = create(cluster.bootstrap, "one", 1)
        figures["time to ready and a topic"] = (time.monotonic() - begun, "s")
        figures["memory at rest"] = (sum(cluster.memory()) / 3, "MiB a broker")
        create(cluster.bootstrap, "three", 3, **{"min.insync.replicas": "2"})
        figures["produce, acks=1, 1 replica"] = (produce(cluster.bootstrap, "one", 1), "records/s")
        figures["produce, acks=all, 3 replicas"] = (produce(cluster.bootstrap, "three", "all"), "records/s")
        read = result(client("read", cluster.bootstrap, "three", count=2 * RECORDS))
        figures["consume"] = (read["records"] / read["seconds"], "records/s")
        figures["memory after load"] = (sum(cluster.memory()) / 3, "MiB a broker")
        create(cluster.bootstrap, "paced", 3, **{"min.insync.replicas": "2"})
        paced = result(client("latency", cluster.bootstrap, "paced", rate=RATE, seconds=SECONDS))
        figures[f"acks=all at {RATE:,}/s, p50"] = (paced["p50_ms"], "ms")
        figures[f"acks=all at {RATE:,}/s, p99"] = (paced["p99_ms"], "ms")
        del admin


def wide(cluster, figures):
    """The throughput with many partitions, and in relation to that of the same brokers with three."""
    with cluster:
        rates = {}
        for partitions in (3, WIDE):
            one, three = f"one-{partitions}", f"three-{partitions}"
            create(cluster.bootstrap, one, 1, partitions)
            create(cluster.bootstrap, three, 3, partitions, **{"min.insync.replicas": "2"})
            produced = [produce(cluster.bootstrap, one, 1), produce(cluster.bootstrap, three, "all")]
            read = result(client("read", cluster.bootstrap, three, ",".join(map(str, range(partitions))), count=2 * RECORDS))
            rates[partitions] = [*produced, read["records"] / read["seconds"]]
        for name, few, many in zip(("produce, acks=1", "produce, acks=all", "consume"), rates[3], rates[WIDE], strict=True):
            figures[f"{WIDE:,} partitions, {name}"] = (many, "records/s")
            figures[f"{WIDE:,} partitions / 3, {name}"] = (many / few, "x")


def failover(cluster, figures, at_controller=False):
    """The silence after SIGKILL of a leader, with each broker in a process of its own. `at_controller` says whether
    the leader is the active controller too: then a new controller must be elected first, which starts every session anew."""
    with cluster:
        controller = controller_of(cluster.bootstrap)
        others = [broker for broker in (1, 2, 3) if broker != controller]
        replicas = [controller, *others] if at_controller else [*others, controller]
        # Only one partition, so that acknowledgements of others do not hide its silence.
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
        new = NewTopic("failover", 1, replica_assignment=[replicas], config={"min.insync.replicas": "2"})
        admin.create_topics([new], operation_timeout=60)["failover"].result(90)
        del admin
        load = client("latency", cluster.bootstrap, "failover", "0", rate=200, seconds=FAILOVER)
        if not load.stdout.readline():
            raise Failed("the load ended before anything was acknowledged")
        time.sleep(KILL_AFTER)
        cluster.kill(replicas[0])
        said = result(load)
        name = "SIGKILL of a leader that is the active controller, silence" if at_controller else "SIGKILL of a leader, silence"
        figures[name] = (said["longest_silence_s"], "s")


def transactions(cluster, figures):
    """Transactions that write a record to each of so many partitions, acks=all."""
    with cluster:
        for width in WIDTHS:
            topic = f"transactions-{width}"
            create(cluster.bootstrap, topic, 3, width, **{"min.insync.replicas": "2"})
            said = result(client("transactions", cluster.bootstrap, topic, width, "Figures", producers=PRODUCERS, seconds=EACH))
            name = f"transactions, {width:,} partition{'s' * (width > 1)} each"
            figures[f"{name}, {PRODUCERS} producers"] = (said["rate"], "transactions/s")
            figures[f"{name}, begin to commit"] = (said["commit_ms"], "ms")
            figures[f"{name}, begin to read_committed"] = (said["visible_ms"], "ms")


def reload(cluster, figures):
    """The time that a new coordinator needs until it tells the offsets of a group, after SIGKILL of the last one."""
    with cluster:
        admin = create(cluster.bootstrap, "orders", 1, OFFSETS)
        result(client("commit", cluster.bootstrap, "orders", OFFSETS, "Figures", groups=GROUPS))
        leader = admin.list_topics("__consumer_offsets", 30).topics["__consumer_offsets"].partitions[0].leader
        left = ",".join(cluster.bootstrap_of(node) for node in (1, 2, 3) if node != leader)
        waiting = client("reload", left, "orders", OFFSETS, "Figures", group=f"payments-{GROUPS - 1}", **{"from": leader})
        waiting.stdout.readline()
        del admin
        cluster.kill(leader)
        figures[f"load of {GROUPS:,} groups, {GROUPS * OFFSETS // 1_000_000} M offsets"] = (result(waiting)["seconds"], "s")


def compaction(cluster, figures):
    """The speed of the cleaner at a log that was never compacted. Its size on disk tells when it is over."""
    with cluster:
        admin = create(cluster.bootstrap, "keyed", 1, 1, **{"segment.bytes": str(SEGMENT), "cleanup.policy": "delete"})
        result(client("fill", cluster.bootstrap, "keyed", 1, "Figures", records=KEYED, keys=KEYS, size=KEYED_SIZE))
        [folder] = [file.parent for file in cluster.folder.glob("**/keyed-0/leader-epoch-checkpoint")]
        full = size_of(folder)
        entry = ConfigEntry("cleanup.policy", "compact", incremental_operation=AlterConfigOpType.SET)
        topic = ConfigResource(ResourceType.TOPIC, "keyed", incremental_configs=[entry])
        begun = time.monotonic()
        admin.incremental_alter_configs([topic])[topic].result(PATIENCE)
        size, changed = full, None
        while changed is None or time.monotonic() < changed + QUIET:
            if time.monotonic() > begun + PATIENCE:
                raise Failed(f"the log was not compacted within {PATIENCE} s: it has {size:,} of {full:,} bytes")
            time.sleep(0.01)
            if (now := size_of(folder)) != size:
                size, changed = now, time.monotonic()
        figures["compaction of 1 GiB, 1 M keys"] = (full / 1e6 / (changed - begun), "MB/s")
        figures["... size after it"] = (size / (1 << 20), "MiB")


def size_of(folder):
    """The bytes of a partition's segments, without those that are being written or deleted."""
    total = 0
    for file in folder.glob("*.log"):
        # It may be gone by now.
        with contextlib.suppress(FileNotFoundError):
            total += file.stat().st_size
    return total


def brokers(which, folder):
    """Ours and Kafka's with equal settings: one broker for compaction, else three, each in a process of its own if one will be
    killed."""
    count = 1 if which == "compaction" else 3
    settings = {name: min(value, count) if name.endswith(("factor", "isr")) else value for name, value in SETTINGS.items()}
    flags = [word for name, value in settings.items() for word in ("--config", f"{name}={value}")]
    ours = Tribunals if which in KILLS else Tribunal
    return (lambda: ours(folder / f"ours-{which}", count, flags=flags),
            lambda: Kafka(folder / f"kafka-{which}", count, settings, heap="1g", jvm=SERVER))


MEASURES = {
    "together": together,
    "wide": wide,
    "failover": failover,
    "controller-failover": functools.partial(failover, at_controller=True),
    "transactions": transactions,
    "reload": reload,
    "compaction": compaction,
}
# Those that kill a broker.
KILLS = ("failover", "controller-failover", "reload")
# The goals for our figures in relation to Kafka's.
RATIOS = {
    "produce, acks=1, 1 replica": {"at_least": 2},
    "produce, acks=all, 3 replicas": {"at_least": 3},
    "consume": {"at_least": 1.5},
    f"acks=all at {RATE:,}/s, p99": {"at_most": 0.1},
}


def goals(figure, unit):
    """The goals of a figure, as far as it has any."""
    if figure in RATIOS:
        return {"ratio_goal": RATIOS[figure]}
    if unit == "x":
        return {"ours_goal": {"at_least": 0.7}}
    if unit == "transactions/s":
        return {"ratio_goal": {"at_least": 2}}
    if figure.startswith("transactions"):
        return {"ratio_goal": {"at_most": 0.5}}
    return {"ours_goal": {"at_most": 2}} if figure.startswith("load of") else {}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("figures", nargs="*", choices=[[], *MEASURES], help="[default: all]")
    wanted = parser.parse_args().figures or list(MEASURES)
    end_in_order()
    for which in wanted:
        with tempfile.TemporaryDirectory(prefix="tribunal-bench-") as name:
            measured = []
            for make in brokers(which, Path(name)):
                measured.append({})
                MEASURES[which](make(), measured[-1])
            ours, kafka = measured
            for figure, (value, unit) in ours.items():
                pair = {"name": figure, "unit": unit, "ours": value, "kafka": kafka[figure][0]}
                print(json.dumps({**pair, **goals(figure, unit)}), flush=True)


if __name__ == "__main__":
    main()
