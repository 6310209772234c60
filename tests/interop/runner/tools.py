"""Kafka's command-line tools against a cluster: `tools.txt` has the commands, and what they say to Apache Kafka."""

import json
import re
import shlex
import subprocess
import threading
import time

from cluster import Failed
from places import HERE, java

TRANSCRIPT = HERE / "tools.txt"
# How long all commands may take, and a command that is repeated until it says what it should, in seconds.
PATIENCE, SOON = 240, 20
KAFKA = "org.apache.kafka.tools"
MAINS = {
    "kafka-broker-api-versions": f"{KAFKA}.BrokerApiVersionsCommand",
    "kafka-cluster": f"{KAFKA}.ClusterTool",
    "kafka-configs": "kafka.admin.ConfigCommand",
    "kafka-console-consumer": f"{KAFKA}.consumer.ConsoleConsumer",
    "kafka-console-producer": f"{KAFKA}.ConsoleProducer",
    "kafka-consumer-groups": f"{KAFKA}.consumer.group.ConsumerGroupCommand",
    "kafka-consumer-perf-test": f"{KAFKA}.ConsumerPerformance",
    "kafka-delete-records": f"{KAFKA}.DeleteRecordsCommand",
    "kafka-features": f"{KAFKA}.FeatureCommand",
    "kafka-get-offsets": f"{KAFKA}.GetOffsetShell",
    "kafka-groups": f"{KAFKA}.GroupsCommand",
    "kafka-leader-election": f"{KAFKA}.LeaderElectionCommand",
    "kafka-log-dirs": f"{KAFKA}.LogDirsCommand",
    "kafka-metadata-quorum": f"{KAFKA}.MetadataQuorumCommand",
    "kafka-producer-perf-test": f"{KAFKA}.ProducerPerformance",
    "kafka-reassign-partitions": f"{KAFKA}.reassign.ReassignPartitionsCommand",
    "kafka-topics": f"{KAFKA}.TopicCommand",
    "kafka-transactions": f"{KAFKA}.TransactionsCommand",
    "kafka-verifiable-consumer": f"{KAFKA}.VerifiableConsumer",
    "kafka-verifiable-producer": f"{KAFKA}.VerifiableProducer",
}
# The lines of a stack trace, but for the first.
TRACE = re.compile(r"\tat |\t\.\.\. |\s*Suppressed|Caused by")
# These write their last lines while their JVM ends, so they get one of their own.
ALONE = ["kafka-verifiable-producer"]


def with_sorted_keys(line):
    """The order of the keys that a tool prints depends on the JVM."""
    return json.dumps(json.loads(line[0]), sort_keys=True, separators=(",", ":"))


class Tools:
    """One JVM that runs the tools, in a folder for their files."""

    def __init__(self, bootstrap, folder):
        folder.mkdir(parents=True)
        self.bootstrap, self.folder = bootstrap, folder
        self.process = subprocess.Popen(java("Tools"), cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.timer = threading.Timer(PATIENCE, self.process.kill)

    def __enter__(self):
        self.timer.start()
        return self

    def __exit__(self, *_):
        self.timer.cancel()
        self.process.kill()
        self.process.wait()

    def run(self, command):
        """What a command prints, without stack traces, and its exit code in brackets if that is not 0."""
        words = shlex.split(command)
        if words[0] == "echo":
            (self.folder / words[3]).write_text(words[1])
            return ""
        text = ""
        if words[0] == "printf":
            text, words = words[1].encode().decode("unicode_escape"), words[3:]
        tool, *flags = [word.replace("$BROKERS", self.bootstrap) for word in words]
        if not any(self.bootstrap in flag for flag in flags):
            # Some tools want a subcommand first, and some want it last.
            place = 1 if tool == "kafka-cluster" else 0
            flags[place:place] = ["--bootstrap-server", self.bootstrap]
        if tool in ALONE:
            done = subprocess.run(java(MAINS[tool], *flags), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                  timeout=PATIENCE, check=False)
            said, code = re.sub(r"^\{.*\}$", with_sorted_keys, done.stdout, flags=re.MULTILINE), done.returncode
        else:
            self.process.stdin.write(json.dumps({"main": MAINS[tool], "args": flags, "in": text}) + "\n")
            self.process.stdin.flush()
            answer = self.process.stdout.readline()
            if not answer:
                raise Failed(f"the tools ended at `{command}`, or all took longer than {PATIENCE} s")
            said, code = json.loads(answer)["out"], json.loads(answer)["code"]
        lines = [line.rstrip() for line in said.splitlines() if line.strip() and not TRACE.match(line)]
        return "".join(f"{line}\n" for line in [*lines, *([f"[{code}]"] if code else [])])


def transcript():
    """The commands of the transcript: how each is run, the command, and what it must print."""
    text = re.sub(r"^#.*\n", "", TRANSCRIPT.read_text(), flags=re.MULTILINE)
    for how, command, said in re.findall(r"^([$?!]) (.*)\n((?:(?![$?!] ).*\n)*)", text, re.MULTILINE):
        yield how, command, "".join(f"{line}\n" for line in said.splitlines() if line)


def pattern(said):
    """A line `…` stands for any lines, and `…` in a line for any text."""
    return re.compile("".join("(?:.*\n)*" if line == "…\n" else ".*".join(map(re.escape, line.split("…")))
                              for line in said.splitlines(keepends=True)))


def judge(bootstrap, folder, ours):
    """Runs all commands. `!` marks those that our brokers refuse and Apache Kafka does not."""
    wrong, count = [], 0
    with Tools(bootstrap, folder) as tools:
        for how, command, wanted in transcript():
            if how == "!" and not ours:
                continue
            count += 1
            until = time.monotonic() + (SOON if how == "?" else 0)
            while not pattern(wanted).fullmatch(said := tools.run(command)) and time.monotonic() < until:
                time.sleep(0.2)
            if not pattern(wanted).fullmatch(said):
                wrong.append(f"$ {command}\n{said}-- and not:\n{wanted}")
    if wrong:
        raise Failed("\n".join([f"{len(wrong)} of {count} commands say something else:", *wrong]))
    print(f"tools: {count} commands of Kafka's tools say what {TRANSCRIPT.name} has")
