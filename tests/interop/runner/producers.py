"""Idempotent producers of every client, whose connections are cut again and again: each record is in its log once, in order."""

import contextlib

from clients import PRODUCERS
from cluster import Failed
from logs import contents, create
from program import Program, acknowledgements
from proxy import Proxy

PARTITIONS = 3
# Records a second of each client.
RATE = 150
# How long a client may take to end after its load, in seconds. By then its records are delivered or have failed.
DRAIN = 130


def judge(targets, folder, seconds, cuts):
    """Runs a load of each client for so many seconds, during which at least so many connections are cut. `targets` has the
    port that each broker advertises, where the proxy listens, and the port where the broker listens."""
    folder.mkdir(parents=True, exist_ok=True)
    ports, behind = zip(*targets, strict=True)
    with Proxy(ports, behind) as proxy, contextlib.ExitStack() as stack:
        through = ",".join(f"127.0.0.1:{port}" for port in ports)
        proxy.cutting = False
        for client in PRODUCERS:
            create(through, f"cut-{client.name}", PARTITIONS, len(targets))
        proxy.cutting = True
        running = []
        for client in PRODUCERS:
            running.append(Program(client, "load", folder, client.name, through, f"cut-{client.name}",
                                   partitions=",".join(map(str, range(PARTITIONS))), rate=RATE, seconds=seconds, prefix=""))
            stack.callback(running[-1].kill)
        for program in running:
            program.wait(seconds + DRAIN)
        proxy.cutting = False
        total = sum(compare(program, through, seconds * RATE) for program in running)
        if sum(proxy.cuts.values()) < cuts:
            raise Failed(f"only {proxy.cuts} connections were cut, which proves little")
    print(f"producers: {len(PRODUCERS)} idempotent clients, {sum(proxy.cuts.values())} connections reset in mid-flight "
          f"({proxy.cuts}): {total} records are in their logs once and in order", flush=True)


def compare(program, bootstrap, count):
    """Requires that the logs hold exactly what was sent, in the order of sending, at the acknowledged offsets."""
    name = program.client.name
    found = contents(bootstrap, f"cut-{name}", PARTITIONS)
    # kcat writes to one partition.
    partitions = 1 if name == "kcat" else PARTITIONS
    for partition in range(partitions):
        sent = [str(i) for i in range(partition, count, partitions)]
        values = [value for _, value in found[partition]]
        if values != sent:
            at = next((i for i, (a, b) in enumerate(zip(values, sent)) if a != b), min(len(values), len(sent)))
            raise Failed(f"{name}: partition {partition} has {len(values)} records of {len(sent)}; from record {at} on "
                         f"it has {values[at:at + 8]}, not {sent[at:at + 8]}")
    stored = {(partition, offset): value for partition, records in found.items() for offset, value in records}
    for partition, offset, value in acknowledgements(program.out):
        if offset is not None and stored.get((partition, offset)) != value:
            raise Failed(f"{name}: {value} was acknowledged at {partition}/{offset}, where {stored.get((partition, offset))} is")
    return len(stored)
