"""kcat with the command line of the other clients. It cannot set timestamps, and its headers apply to all records of an
invocation, so each record needs its own. It does not print offsets, so the log end is looked up before each record."""

import os
import re
import subprocess
import time

import line

# Lengths come first, -1 for null. Headers are name=value,name=value; names and values here contain neither sign.
FORMAT = "%p %o %T %K %S\n%k%s%h\x1e\n"
# Separators of records and keys on standard input, which occur in none of them.
RECORD, KEY = "\x01\x1e", "\x02\x1e"


def kcat(args, *more):
    return ["kcat", "-b", args.bootstrap, "-X", f"message.max.bytes={line.MAX_REQUEST}", *more]


def end_of(args, partition):
    """The log end offset."""
    out = subprocess.run(kcat(args, "-Q", "-t", f"{args.topic}:{partition}:-1"),
                         check=True, capture_output=True, text=True, timeout=line.PATIENCE).stdout
    return int(out.rsplit(" ", 1)[1])


def produce(args):
    offset = end_of(args, args.partition)
    for key, value, headers, timestamp in line.records(args.input):
        if timestamp is not None:
            line.fail("kcat cannot set timestamps")
        command = kcat(args, "-P", "-q", "-t", args.topic, "-p", str(args.partition), "-X", "enable.idempotence=true",
                       "-z", args.compression, "-D", RECORD)
        for name, content in headers:
            command += ["-H", name if content is None else f"{name}={content.decode()}"]
        if key is not None:
            command += ["-K", KEY]
        if value is None:
            command += ["-Z"]
        data = (value or b"") if key is None else key + KEY.encode() + (value or b"")
        subprocess.run(command, check=True, input=data, timeout=line.PATIENCE)
        line.say(partition=args.partition, offset=offset)
        offset += 1
    if end_of(args, args.partition) != offset:
        line.fail(f"the log ends at {end_of(args, args.partition)}, after {offset} records")


def start(args, partition, where, *more):
    """A kcat process that consumes one partition. It can read one or all."""
    command = kcat(args, "-C", "-u", "-t", args.topic, "-p", str(partition), "-o", where, "-f", FORMAT, *more)
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def say_next(out):
    """Prints the next record; False at the end."""
    head = out.readline()
    if not head:
        return False
    partition, offset, timestamp, key_len, value_len = map(int, head.split())
    key = out.read(key_len) if key_len >= 0 else None
    value = out.read(value_len) if value_len >= 0 else None
    tail = out.readline()
    while not tail.endswith(b"\x1e\n"):
        tail += out.readline()
    headers = []
    for header in filter(None, tail[:-2].split(b",")):
        name, _, content = header.partition(b"=")
        headers.append((name.decode(), None if content == b"NULL" else content))
    line.say_record(partition, offset, timestamp, key, value, headers)
    return True


def consume(args):
    left = args.count
    if args.start != "end":
        where = "beginning" if args.start == "start" else f"s@{args.timestamp}"
        for partition in args.partitions:
            process = start(args, partition, where, "-q", "-e")
            while say_next(process.stdout):
                left -= 1
            if process.wait(line.PATIENCE):
                line.fail(process.stderr.read().decode())
    else:
        processes = [start(args, partition, "end") for partition in args.partitions]
        for process in processes:
            while not re.search(rb"Reached end of topic", said := process.stderr.readline()):
                if not said:
                    line.fail("kcat did not reach the end")
        line.say(ready=True)
        for process in processes:
            for _ in range(args.count // len(processes)):
                left -= say_next(process.stdout)
        for process in processes:
            process.kill()
    if left:
        line.fail(f"{left} records did not come")


def load(args):
    """kcat does not say what is acknowledged, but ends with an error if anything is not."""
    command = ["kcat", "-b", args.bootstrap, "-P", "-t", args.topic, "-p", str(args.partitions[0]),
               "-X", "enable.idempotence=true", "-X", f"message.timeout.ms={line.DELIVERY * 1000}",
               "-X", "request.timeout.ms=5000", "-X", "reconnect.backoff.max.ms=200", "-X", "linger.ms=5"]
    process = subprocess.Popen(command, stdin=subprocess.PIPE, text=True)
    for wait, _, value in line.paced(args):
        time.sleep(wait)
        process.stdin.write(f"{value}\n")
        process.stdin.flush()
    process.stdin.close()
    if process.wait(line.DELIVERY):
        line.fail("kcat did not deliver everything")


def member(args):
    """Becomes kcat, which prints records on standard output, and rebalances on standard error."""
    os.execvp("kcat", [
        "kcat", "-b", args.bootstrap, "-u", "-G", args.group, "-f", "%p %o\n",
        "-X", "auto.offset.reset=earliest", "-X", f"session.timeout.ms={line.SESSION_MS}",
        "-X", f"heartbeat.interval.ms={line.HEARTBEAT_MS}", "-X", "auto.commit.interval.ms=500",
        "-X", "reconnect.backoff.max.ms=500", args.topic,
    ])


if __name__ == "__main__":
    arguments = line.arguments()
    {"produce": produce, "consume": consume, "load": load, "member": member}[arguments.command](arguments)
