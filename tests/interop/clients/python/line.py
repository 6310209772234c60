"""The command line of every client program, and the lines that it reads and prints.

    produce --bootstrap B --topic T --partition P --compression C --input FILE
        Sends the records of FILE (a JSON object a line: key, value, headers, timestamp) in order, acks=all, and prints
        {"partition", "offset"} for each, in order, as it was acknowledged.
    consume --bootstrap B --topic T --partitions P,P… --from start|timestamp|end --count N [--timestamp MS]
        Reads by assigned partition until it has N records and prints each as a JSON object a line: partition, offset,
        timestamp, key, value, headers. From the end it prints {"ready": true} first, once it knows where the end is.
    load --bootstrap B --topic T --partitions P,P… --rate R --seconds S --prefix X
        Sends R records a second, acks=all and idempotent: record i has the value Xi and goes to the i-th partition, modulo
        their number, in order. Prints "partition offset value" for each that is acknowledged.
    member --bootstrap B --topic T --group G [--protocol classic|consumer]
        Joins the group and commits what it has read after each poll, until SIGTERM; then it leaves. Prints events.
    transact --bootstrap B --topic FROM --to TO --group G --id ID
        Reads FROM as a member of the group, and writes the value "partition:offset" for each record to the same partition of
        TO, with the read offsets in the same transaction. It aborts every fifth transaction, whose values begin with "x".
        Prints events, and runs until it is killed.

Keys, values and header values are base64, or null. Timestamps are milliseconds; null leaves them to the client.

An event is a JSON object a line: {"at", "event", …}. `at` is in seconds since the epoch. The events are
    assigned, revoked, lost   {"partitions": […]}: only the partitions that are gained or given up. A library that does not
                              notice the end of its session adds "heard", the time of its last answered heartbeat
    read                      {"partition", "first", "last"}: offsets of records that follow each other
    commit                    {"offsets": {partition: offset}}: the request is about to be sent
    committed, failed         the outcome of the last commit; failed has "why"
    leaving                   the member reads no more, and is about to leave the group
    transaction               {"outcome": "committed" | "aborted" | "failed", "why"}
"""

import argparse
import base64
import json
import signal
import sys
import time

# The timeout of a request, in seconds. The runner's broker is on this machine.
PATIENCE = 60
# Larger than the 5 MB record in base64, and than any broker's limit here.
MAX_REQUEST = 8_000_000
# The session timeout of a member is the shortest that brokers allow by default. Both are in milliseconds.
SESSION_MS, HEARTBEAT_MS = 6_000, 1_000
# How long a record of a load may take to be delivered, in seconds, which is longer than the cluster is down.
DELIVERY = 120
# The timeout of a transaction, in milliseconds, after which another program with its id need not wait for it.
TRANSACTION_MS = 10_000
# The most records of a transaction, and how many of them are aborted on purpose: one in so many.
TRANSACTION_RECORDS, ABORTED = 50, 5


def arguments():
    """The parsed command line."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(dest="command", required=True)
    produce = commands.add_parser("produce")
    produce.add_argument("--partition", type=int, required=True)
    produce.add_argument("--compression", choices=["none", "gzip", "snappy", "lz4", "zstd"], required=True)
    produce.add_argument("--input", required=True)
    consume = commands.add_parser("consume")
    consume.add_argument("--partitions", type=lambda text: [int(p) for p in text.split(",")], required=True)
    consume.add_argument("--from", dest="start", choices=["start", "timestamp", "end"], required=True)
    consume.add_argument("--timestamp", type=int)
    consume.add_argument("--count", type=int, required=True)
    load = commands.add_parser("load")
    load.add_argument("--partitions", type=lambda text: [int(p) for p in text.split(",")], required=True)
    load.add_argument("--rate", type=int, required=True)
    load.add_argument("--seconds", type=int, required=True)
    load.add_argument("--prefix", required=True)
    load.add_argument("--one-batch", action="store_true", help="confluent.py: one batch of a partition at a time")
    member = commands.add_parser("member")
    member.add_argument("--protocol", choices=["classic", "consumer"], default="classic")
    transact = commands.add_parser("transact")
    transact.add_argument("--to", required=True)
    transact.add_argument("--id", required=True)
    for command in (member, transact):
        command.add_argument("--group", required=True)
    for command in (produce, consume, load, member, transact):
        command.add_argument("--bootstrap", required=True)
        command.add_argument("--topic", required=True)
    return parser.parse_args()


def decode(text):
    """Bytes of a field, or None."""
    return None if text is None else base64.b64decode(text)


def encode(data):
    """A field of bytes, or None."""
    return None if data is None else base64.b64encode(data).decode()


def records(path):
    """The records of a file: key, value, headers as pairs, timestamp."""
    with open(path, encoding="utf-8") as file:
        for line in file:
            record = json.loads(line)
            headers = [(name, decode(value)) for name, value in record["headers"]]
            yield decode(record["key"]), decode(record["value"]), headers, record["timestamp"]


def say(**fields):
    """Prints a line without buffering, because the runner waits for it."""
    print(json.dumps(fields), flush=True)


def say_record(partition, offset, timestamp, key, value, headers):
    """Prints a consumed record."""
    print(json.dumps({
        "partition": partition, "offset": offset, "timestamp": timestamp, "key": encode(key), "value": encode(value),
        "headers": [[name, encode(value)] for name, value in headers],
    }))


def fail(why):
    """Ends the program with an error message."""
    sys.exit(f"{sys.argv[0]}: {why}")


def event(kind, **fields):
    """Prints an event."""
    say(at=time.time(), event=kind, **fields)


def until_terminated():
    """A function that says whether the program may go on. SIGTERM ends it."""
    ended = []
    signal.signal(signal.SIGTERM, lambda *_: ended.append(True))
    return lambda: not ended


class Read:
    """Records that a member has read and not committed."""

    def __init__(self):
        self.offsets = {}

    def add(self, partition, offset):
        self.offsets.setdefault(partition, []).append(offset)

    def count(self):
        return sum(map(len, self.offsets.values()))

    def take(self):
        """Prints what was read. Returns the next offset of each partition."""
        taken, self.offsets = self.offsets, {}
        for partition, offsets in taken.items():
            first = last = offsets[0]
            for offset in offsets[1:]:
                if offset != last + 1:
                    event("read", partition=partition, first=first, last=last)
                    first = offset
                last = offset
            event("read", partition=partition, first=first, last=last)
        return {partition: offsets[-1] + 1 for partition, offsets in taken.items()}


def committing(offsets, commit):
    """Commits offsets by the function `commit`, and prints what becomes of them."""
    if offsets:
        event("commit", offsets=offsets)
        try:
            commit()
        except Exception as error:  # Whatever a library raises is the outcome.
            event("failed", why=f"{type(error).__name__}: {error}")
        else:
            event("committed")


def paced(args):
    """The partition and value of each record of a load, when it is due."""
    start = time.monotonic()
    for i in range(args.rate * args.seconds):
        wait = start + i / args.rate - time.monotonic()
        yield max(wait, 0), args.partitions[i % len(args.partitions)], f"{args.prefix}{i}"


def acknowledged(partition, offset, value):
    """Prints an acknowledged record of a load."""
    print(partition, offset, value, flush=True)
