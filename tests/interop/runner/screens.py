"""kaskade, a user interface for Kafka in the terminal, is driven in tmux until it shows topics, groups, lag and records."""

import contextlib
import os
import re
import subprocess
import time

from cluster import Failed
from confluent_kafka import Consumer, Producer, TopicPartition
from places import INSTALLED

PATIENCE = 60


@contextlib.contextmanager
def kaskade(folder, *arguments):
    """Starts it. Gives a function that presses keys, and then waits until the screen matches."""
    def tmux(*words, check=True):
        command = ["tmux", "-u", "-S", folder / f"{arguments[0]}.socket", *words]
        return subprocess.run(command, env={**os.environ, "HOME": str(folder)}, capture_output=True, text=True, check=check).stdout

    def drawn():
        """The screen with its colours, after half a second."""
        time.sleep(0.5)
        return tmux("capture-pane", "-p", "-e")

    def shows(pattern, *keys):
        for key in keys:
            # A key may overtake the one before it, so each waits until the last one is drawn.
            before, deadline = drawn(), time.monotonic() + PATIENCE
            tmux("send-keys", key)
            while drawn() == before and time.monotonic() < deadline:
                pass
        deadline = time.monotonic() + PATIENCE
        while not re.search(pattern, screen := tmux("capture-pane", "-p")):
            if time.monotonic() > deadline:
                raise Failed(f"kaskade {arguments[0]} does not show `{pattern}`:\n{screen}")
            time.sleep(0.2)

    tmux("new-session", "-d", "-x", "180", "-y", "40", INSTALLED / "kaskade/bin/kaskade", *arguments)
    try:
        yield shows
    finally:
        tmux("kill-server", check=False)


def judge(bootstrap, folder):
    """The cluster has the topic `orders`, with one partition and three replicas."""
    producer = Producer({"bootstrap.servers": bootstrap})
    for number in range(17):
        producer.produce("orders", key=f"customer-{number}", value=f"order-{number}")
    producer.flush(PATIENCE)
    settings = {"bootstrap.servers": bootstrap, "group.id": "billing", "client.id": "clerk", "enable.auto.commit": False,
                "auto.offset.reset": "earliest"}
    with contextlib.closing(Consumer(settings)) as member:
        member.subscribe(["orders"])
        member.poll(PATIENCE)
        member.commit(offsets=[TopicPartition("orders", 0, 4)], asynchronous=False)
        with kaskade(folder, "admin", "-b", bootstrap) as shows:
            shows(r"orders +1 +3 +3 +1 .*17\D+13")
            shows("(?i)leader", "Down", "Enter")
            shows(r"(?i)billing.*stable.*13", "Right", "Right")
    with kaskade(folder, "consumer", "-b", bootstrap, "-t", "orders", "-k", "string", "-v", "string", "--earliest") as shows:
        shows(r"(?s)customer-3.*order-3")
    print("screens: kaskade shows the topic, the group with its lag, and the records", flush=True)
