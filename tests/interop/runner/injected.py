"""Real clients read the errors of request faults, for every API that can have one.

A client process reads lines of `OPERATION NAME`. It runs each with a new client whose id, group and transactional id are
NAME, and prints one line: `ok`, or what the library reported. An admin operation is named after its API. `rounds` writes to
partitions 0 and 1 of the topic NAME four times, and prints `+` or `-` for each record.
"""

import concurrent.futures
import contextlib
import http.client
import json
import re
import select
import subprocess
import sys

from cluster import Failed, Tribunal
from places import HERE, INSTALLED, java

TOPIC, GROUP, CLUSTER, TRANSACTION = (f"{what}_AUTHORIZATION_FAILED" for what in ("TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID"))
NOT_LEADER, LOADING = "NOT_LEADER_OR_FOLLOWER", "COORDINATOR_LOAD_IN_PROGRESS"

# The API, an operation that sends it, an error that must reach the application, and one that the client must survive.
CASES = [
    ("Produce", "produce", TOPIC, "NOT_ENOUGH_REPLICAS"),
    ("Metadata", "produce", None, "LEADER_NOT_AVAILABLE"),
    ("Fetch", "consume", TOPIC, NOT_LEADER),
    ("ListOffsets", "consume", None, NOT_LEADER),
    ("OffsetForLeaderEpoch", "resume", None, NOT_LEADER),
    ("FindCoordinator", "consume", GROUP, "COORDINATOR_NOT_AVAILABLE"),
    ("JoinGroup", "consume", GROUP, LOADING),
    ("SyncGroup", "consume", None, "REBALANCE_IN_PROGRESS"),
    ("Heartbeat", "consume", None, "COORDINATOR_NOT_AVAILABLE"),
    ("LeaveGroup", "consume", None, "UNKNOWN_MEMBER_ID"),
    ("OffsetFetch", "consume", None, "UNSTABLE_OFFSET_COMMIT"),
    ("OffsetCommit", "consume", GROUP, None),
    ("ConsumerGroupHeartbeat", "consume-848", GROUP, LOADING),
    ("InitProducerId", "transact", TRANSACTION, LOADING),
    ("AddPartitionsToTxn", "transact", TRANSACTION, "CONCURRENT_TRANSACTIONS"),
    ("AddOffsetsToTxn", "transact", GROUP, LOADING),
    ("TxnOffsetCommit", "transact", GROUP, LOADING),
    ("EndTxn", "transact", TRANSACTION, LOADING),
    *((api, api, error, None) for error, apis in {
        TOPIC: "AlterConfigs CreatePartitions CreateTopics DeleteRecords DeleteTopics DescribeConfigs DescribeProducers "
               "DescribeTopicPartitions IncrementalAlterConfigs ListOffsets Metadata",
        GROUP: "ConsumerGroupDescribe DeleteGroups DescribeGroups ListGroups OffsetDelete OffsetFetch",
        CLUSTER: "AlterPartitionReassignments DescribeCluster ElectLeaders ListPartitionReassignments ListTransactions",
        TRANSACTION: "DescribeTransactions",
    }.items() for api in apis.split()),
]
# For each topic: the share of requests in which partition 1 fails, what the client sees, and each partition's log end.
PARTIAL = {"always": (100, "+-+-+-+-", [4, 0]), "half": (50, "+-+++-++", [4, 2])}
# Each client's command, and the APIs for which it has no call.
CLIENTS = {
    "librdkafka": ([sys.executable, HERE / "clients/python/operations.py"],
                   "AlterPartitionReassignments DescribeCluster DescribeProducers DescribeTopicPartitions DescribeTransactions "
                   "ListPartitionReassignments ListTransactions OffsetDelete"),
    "java": (java("Operations"), "AlterConfigs"),
    "franz-go": ([INSTALLED / "franz", "operations", "--bootstrap"], "DescribeCluster DescribeTopicPartitions"),
}
# Clients also retry after a response that they cannot parse, and only their logs tell.
UNPARSED = re.compile(r".*(PROTOERR|PROTOUFLOW|SchemaException|Error reading|did not contain enough data).*")
# At transaction version 0 every client sends AddPartitionsToTxn and AddOffsetsToTxn.
FLAGS = ["--console=127.0.0.1:0", "--config=group.initial.rebalance.delay.ms=0", "--config=transaction.version=0",
         "--create=in:1:1", "--create=out:1:1", *(f"--create={topic}:2:1" for topic in PARTIAL)]


class Session:
    """A client process, and the console of its broker."""

    def __init__(self, process, console):
        self.process, self.console = process, console

    def call(self, method, path, body=None):
        with contextlib.closing(http.client.HTTPConnection(self.console, timeout=30)) as connection:
            connection.request(method, path, body)
            response = connection.getresponse()
            if response.status != 200:
                raise Failed(f"{method} {path} {body}: {response.read().decode()}")
            return json.load(response)

    def errors(self, api, error):
        return sum(row["errors"].get(error, 0) for row in self.call("GET", "/state")["requests"] if row["api"] == api)

    def run(self, operation, name):
        print(operation, name, file=self.process.stdin, flush=True)
        if not select.select([self.process.stdout], [], [], 90)[0] or not (line := self.process.stdout.readline()):
            raise Failed(f"{self.process.args[0]} gave no result for `{operation} {name}`")
        return line.strip()

    def inject(self, operation, name, api, error, **keys):
        before = self.errors(api, error)
        self.call("POST", "/faults", json.dumps({"request": {"api": api, "error": error, "client_id": name, **keys}}))
        result = self.run(operation, name)
        self.call("DELETE", "/faults")
        return result if self.errors(api, error) > before else f"the error was never sent: {result[:60]}"

    def problems(self, cases):
        # This creates the internal topics, whose loading has errors of its own.
        for operation in ("consume", "transact"):
            if (result := self.run(operation, operation)) != "ok":
                yield f"{operation} without faults: {result}"
        for number, (api, operation, fatal, transient) in enumerate(cases):
            if fatal:
                result = self.inject(operation, f"fatal-{number}", api, fatal, times=0)
                if not re.search(fatal.removesuffix("_FAILED").replace("_", ".?"), result, re.IGNORECASE):
                    yield f"{api}: {fatal} did not reach the application: {result}"
            if transient and (result := self.inject(operation, f"transient-{number}", api, transient, times=1)) != "ok":
                yield f"{api}: {transient} was not survived: {result}"
        for topic, (percent, *expected) in PARTIAL.items():
            marks = self.inject("rounds", topic, "Produce", "INVALID_RECORD", topic=topic, partition=1, partial=True,
                                percent=percent, times=0)
            topics = {one["name"]: one["partitions"] for one in self.call("GET", "/state")["topics"]}
            found = [marks, [partition["log_end"] for partition in topics[topic]]]
            if found != expected:
                yield f"partition 1 fails in {percent}% of requests: expected {expected}, found {found}"


def check_client(folder, client):
    command, lacks = CLIENTS[client]
    cases = [case for case in CASES if case[0] not in lacks.split()]
    with Tribunal(folder / client, 1, FLAGS) as cluster, open(folder / client / "client.log", "w+") as log:
        subprocess.run(["kcat", "-P", "-b", cluster.bootstrap, "-t", "in"], input=b"a\nb\n", check=True, timeout=30)
        console = re.search(r"console=http://([^/]+)", cluster.log_of("serve"))[1]
        with subprocess.Popen([*command, cluster.bootstrap], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
                              text=True) as process:
            try:
                problems = list(Session(process, console).problems(cases))
            finally:
                process.kill()
        log.seek(0)
        problems += [line.strip() for line in log if UNPARSED.match(line)][:3]
    print(f"injected errors: {client}: {len({case[0] for case in cases})} APIs, {len(problems)} problems", flush=True)
    return [f"{client}: {problem}" for problem in problems]


def check(folder):
    with concurrent.futures.ThreadPoolExecutor(len(CLIENTS)) as pool:
        problems = sum(pool.map(lambda client: check_client(folder, client), CLIENTS), [])
    if problems:
        raise Failed("\n".join(problems))
