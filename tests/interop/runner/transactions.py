"""Transactions of every client that has them: each reads, transforms and writes with its offsets in the transaction, while brokers
and the clients themselves are killed. A read_committed reader sees each result once, in order, and nothing that was aborted."""

import contextlib
import subprocess
import time

from clients import BY_NAME, Client, python_program
from cluster import Failed
from confluent_kafka import Consumer, TopicPartition
from logs import contents, create
from places import java
from program import Program, acknowledgements

CLIENTS = ["kafka-clients", "confluent-kafka", "aiokafka", "kafkajs", "franz-go"]
PARTITIONS = 3
# Records a second of the input, which all clients read.
RATE = 100
# How long a broker is down, and how long all are up between two kills, in seconds.
DOWN, UP = 2.0, 3.0
# How long the clients may take to transform the rest of the input once no broker is killed any more, in seconds.
REST = 90
INPUT = "input"
# Clients that can stop for good by their own fault, and where that is reported. As an operator would, the judge starts them
# again once they have ended no transaction for so many seconds. What they have committed is judged all the same.
# librdkafka waits for a group coordinator that has left the metadata, and does not look for the next one.
HANGS = {"confluent-kafka": "https://github.com/confluentinc/librdkafka/issues/5511"}
HUNG = 20


class Worker:
    """A client that transforms the input. It is started again whenever it ends."""

    def __init__(self, name, bootstrap, folder):
        self.name, self.bootstrap, self.folder = name, bootstrap, folder
        self.programs = []
        self.hangs = 0
        self.start()

    def start(self):
        self.seen, self.since = 0, time.monotonic()
        self.programs.append(Program(
            BY_NAME[self.name], "transact", self.folder, f"{self.name}-{len(self.programs)}", self.bootstrap, INPUT,
            to=f"output-{self.name}", group=f"transform-{self.name}", id=f"transform-{self.name}"))

    def watch(self):
        """Starts the client again if it has ended, or hangs as it is known to."""
        if self.programs[-1].process.poll() is not None:
            self.start()
        elif self.name in HANGS and time.monotonic() > self.since + HUNG:
            seen = len(self.programs[-1].read())
            if seen > self.seen:
                self.seen, self.since = seen, time.monotonic()
                return
            self.hangs += 1
            self.kill()
            self.start()

    def kill(self):
        self.programs[-1].kill()

    def outcomes(self):
        """The number of transactions with each outcome."""
        told = {}
        for program in self.programs:
            for event in program.read():
                told[event["outcome"]] = told.get(event["outcome"], 0) + 1
        return told


def judge(cluster, nodes, folder, seconds, level):
    """Runs every client for so many seconds while the broker processes `nodes` are killed in turn. `level` is the cluster's
    `transaction.version`."""
    folder.mkdir(parents=True, exist_ok=True)
    create(cluster.bootstrap, INPUT, PARTITIONS, len(nodes))
    for name in CLIENTS:
        create(cluster.bootstrap, f"output-{name}", PARTITIONS, len(nodes))
    with contextlib.ExitStack() as stack:
        load = Program(BY_NAME["confluent-kafka"], "load", folder, "load", cluster.bootstrap, INPUT,
                       partitions=",".join(map(str, range(PARTITIONS))), rate=RATE, seconds=seconds, prefix="")
        stack.callback(load.kill)
        workers = []
        for name in CLIENTS:
            workers.append(Worker(name, cluster.bootstrap, folder))
            stack.callback(workers[-1].kill)
        kills = torment(cluster, nodes, workers, seconds)
        load.wait(REST)
        acknowledged = dict.fromkeys(range(PARTITIONS), 0)
        for partition, offset, _ in acknowledgements(load.out):
            if offset is not None:
                acknowledged[partition] = max(acknowledged[partition], offset + 1)
        ends = {p: len(records) for p, records in at_least(cluster.bootstrap, INPUT, acknowledged).items()}
        await_committed(cluster.bootstrap, workers, ends)
        for worker in workers:
            worker.kill()
            check(worker, cluster.bootstrap, ends)
        epochs = administer(cluster.bootstrap)
        check_protocol(workers[0], epochs[workers[0].name], level)
    for worker in workers:
        if worker.hangs:
            print(f"transactions: {worker.name} ended no transaction for {HUNG} s and was started again, "
                  f"{worker.hangs} times: {HANGS[worker.name]}", flush=True)
    print(f"transactions: {kills} brokers and {len(CLIENTS)} clients were killed; each of {len(CLIENTS)} clients has "
          f"transformed {sum(ends.values())} records exactly once, in order: "
          f"{', '.join(f'{worker.name} {worker.outcomes()}' for worker in workers)}", flush=True)


def torment(cluster, nodes, workers, seconds):
    """Kills the brokers in turn, and each client once. Returns how many brokers were killed."""
    end, kills = time.monotonic() + seconds, 0

    def watch(until):
        while time.monotonic() < until:
            for worker in workers:
                worker.watch()
            time.sleep(0.1)

    while time.monotonic() < end:
        watch(time.monotonic() + UP)
        node = nodes[kills % len(nodes)]
        cluster.kill(node)
        if kills < len(workers):
            workers[kills].kill()
        kills += 1
        watch(time.monotonic() + DOWN)
        cluster.start_node(node)
    return kills


def await_committed(bootstrap, workers, ends):
    """Waits until every group has committed the end of the input."""
    deadline = time.monotonic() + REST
    for worker in workers:
        group = f"transform-{worker.name}"
        consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "isolation.level": "read_committed"})
        while True:
            worker.watch()
            with contextlib.suppress(Exception):
                asked = [TopicPartition(INPUT, partition) for partition in ends]
                committed = {place.partition: place.offset for place in consumer.committed(asked, timeout=5)}
                if committed == ends:
                    break
            if time.monotonic() > deadline:
                raise Failed(f"{group} has committed {committed} of {ends}: {worker.outcomes()}, "
                             f"{worker.programs[-1].complaint()}")
            time.sleep(0.2)
        consumer.close()


def at_least(bootstrap, topic, counts, *isolation):
    """The records of each partition, once there are that many or the time is over. A new leader's high watermark may be
    behind, and so may the markers of a transaction whose offsets are already committed."""
    deadline = time.monotonic() + REST
    while True:
        found = contents(bootstrap, topic, PARTITIONS, *isolation)
        if all(len(found[p]) >= count for p, count in counts.items()) or time.monotonic() > deadline:
            return found


def check(worker, bootstrap, ends):
    """Requires that the output is the function of the input, no more and no less."""
    topic = f"output-{worker.name}"
    for partition, records in at_least(bootstrap, topic, ends, "read_committed").items():
        values = [value for _, value in records]
        wanted = [f"{partition}:{offset}" for offset in range(ends[partition])]
        if values != wanted:
            at = next((i for i, pair in enumerate(zip(values, wanted)) if pair[0] != pair[1]), min(len(values), len(wanted)))
            raise Failed(f"{worker.name}: partition {partition} has {len(values)} committed results of {len(wanted)}; from "
                         f"result {at} on it has {values[at:at + 8]}, not {wanted[at:at + 8]}")
    done = worker.outcomes()
    if not done.get("committed") or not done.get("aborted"):
        raise Failed(f"{worker.name}: transactions ended as {done}, which proves nothing")


def command(bootstrap, *flags):
    """The rows of the table that Kafka's TransactionsCommand prints, by column. Some commands print none."""
    line = java("org.apache.kafka.tools.TransactionsCommand", "--bootstrap-server", bootstrap, *flags, heap="256m")
    done = subprocess.run(line, capture_output=True, text=True, timeout=120, check=False)
    if done.returncode:
        raise Failed(f"TransactionsCommand {' '.join(flags)}: {done.stdout}{done.stderr[-2_000:]}")
    rows = [[cell.strip() for cell in text.split("\t")] for text in done.stdout.splitlines() if text.strip()]
    return [dict(zip(rows[0], row, strict=True)) for row in rows[1:]]


def administer(bootstrap):
    """Kafka's command lists and describes the transactional ids. Returns the producer epoch of each client."""
    epochs = {}
    listed = {row["TransactionalId"]: row["TransactionState"] for row in command(bootstrap, "list")}
    for name in CLIENTS:
        state = listed.get(f"transform-{name}")
        if state is None:
            raise Failed(f"TransactionsCommand lists {listed}, without transform-{name}")
        [described] = command(bootstrap, "describe", "--transactional-id", f"transform-{name}")
        if described["TransactionState"] != state:
            raise Failed(f"TransactionsCommand lists transform-{name} as {state}, and describes {described}")
        epochs[name] = int(described["ProducerEpoch"])
    return epochs


def check_protocol(worker, epoch, level):
    """Requires that a client which knows both protocols has used the cluster's: only version 2 has an epoch for each transaction."""
    committed = worker.outcomes()["committed"]
    if (epoch >= committed) != (level >= 2):
        raise Failed(f"{worker.name} has epoch {epoch} after {committed} commits, with transaction.version {level}")


def hang(bootstrap):
    """Kafka's command finds and aborts a transaction that its coordinator does not know."""
    create(bootstrap, "hanging", 1, 1)
    here = ["--topic", "hanging", "--partition", "0"]
    [sent] = Client("kafka-python", python_program("hang.py")).run("hang", bootstrap, "hanging", id="hanging")
    offset = sent["offset"]
    producers = command(bootstrap, "describe-producers", *here)
    search = ["find-hanging", *here, "--max-transaction-timeout", "0"]
    found = command(bootstrap, *search)
    for rows, column in ((producers, "CurrentTransactionStartOffset"), (found, "StartOffset")):
        if [row[column] for row in rows] != [str(offset)]:
            raise Failed(f"a transaction hangs from offset {offset} on, but TransactionsCommand finds {rows}")
    command(bootstrap, "abort", *here, "--start-offset", str(offset))
    left = command(bootstrap, *search)
    read = contents(bootstrap, "hanging", 1, "read_committed")
    if left or read != {0: []}:
        raise Failed(f"the hanging transaction is aborted, but {left} hangs and {read} is committed")
    print("TransactionsCommand finds and aborts a transaction that hangs", flush=True)
