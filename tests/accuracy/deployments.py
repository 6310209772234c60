"""Generates deployments for `tribunal check`, each from a seed."""

import json
import random
from dataclasses import dataclass

ZONES = ["east", "west", "north", "south"]


@dataclass(frozen=True)
class Deployment:
    """A scenario without name, duration and faults, and what a search needs to know to aim at its nodes."""

    text: str
    brokers: int
    # The target and the zone of each broker, and then of each dedicated controller.
    nodes: list[tuple[str, str | None]]
    ephemeral: list[int]
    # How many times as long as the short ones its timeouts are.
    pace: int


def table(keys: dict[str, object]) -> str:
    def value(own: object) -> str:
        return table(own) if isinstance(own, dict) else json.dumps(own)

    return "{ " + ", ".join(f"{json.dumps(key)} = {value(own)}" for key, own in keys.items() if own is not None) + " }"


def replica_lists(draw: random.Random, brokers: int, replicas: int, partitions: int) -> list[list[int]]:
    """Lists as reassignments leave them: blind to zones, and sometimes shorter."""
    sizes = [replicas] + [replicas if draw.random() < 0.85 else draw.randint(1, replicas) for _ in range(partitions - 1)]
    return [draw.sample(range(1, brokers + 1), size) for size in sizes]


def clients(draw: random.Random, topic: str, pace: int) -> list[dict[str, object]]:
    unusual: list[dict[str, object]] = [{"acks": 1}, {"idempotent": False}, {"transactional_id": f"to-{topic}", "transaction_records": 2}]
    own = draw.choice(unusual) if draw.random() < 0.3 else {}
    # A group that begins at the log end skips what is written before it has formed.
    producer: dict[str, object] = {"kind": "producer", "topic": topic, "rate": "8/s", "start": f"{2 * pace}s", **own}
    group: dict[str, object] = {"kind": "group", "group": f"of-{topic}", "topics": [topic], "members": draw.randint(1, 2)}
    group |= {"commit": draw.choice(["after", "after", "auto", "before"]), "from": draw.choice(["earliest", "latest"])}
    group |= {"protocol": draw.choice(["classic", "classic", "consumer"])}
    return [producer, group | {"isolation": "read-committed" if "transactional_id" in own else None}]


def generate(seed: int) -> Deployment:
    """Most settings are sound, because one bad setting hides the others."""
    draw = random.Random(seed)
    brokers = draw.choice([2, 3, 3, 3, 4, 4, 5, 6, 6])
    names = ZONES[:min(brokers, draw.choice([0, 0, 2, 3, 3, 3, 4]))]
    racks = [names[at % len(names)] if at < len(names) or draw.random() < 0.8 else names[0] for at in range(brokers)] if names else []
    dedicated = draw.choice([0, 0, 0, 1, 3, 3, 5])
    combined = 0 if dedicated else min(brokers, draw.choice([1, 2, 3, 3, 3, 3, 3, 5]))
    of_controllers = [*names, "witness"] if len(names) == 2 and draw.random() < 0.7 else names
    controller_racks = [of_controllers[at % len(of_controllers)] for at in range(dedicated)] if names else []
    offsets, states = (min(brokers, draw.choice([1, 2, 3, 3, 3, 3, 4])) for _ in range(2))
    ephemeral = sorted(draw.sample(range(1, brokers + 1), draw.choice([1, brokers]))) if draw.random() < 0.12 else []
    pace = 10 if draw.random() < 0.15 else 1
    assignment: dict[str, object] = {}
    topics, workloads = [], []
    for name in ["orders", "refunds"][:draw.choice([1, 1, 2])]:
        replicas, partitions = min(brokers, draw.choice([2, 3, 3, 3, 3, 4])), draw.randint(1, 4)
        if draw.random() < 0.3:
            assignment[name] = replica_lists(draw, brokers, replicas, partitions)
        topic: dict[str, object] = {"name": name, "partitions": partitions, "replication": replicas}
        topic |= {"min_insync": min(replicas, draw.choice([1, 2, 2, 2, 2, 3])), "unclean_election": draw.random() < 0.1}
        topics.append(topic | {"flush": "every-write" if draw.random() < 0.1 else None})
        workloads += clients(draw, name, pace)
    if draw.random() < 0.15:
        assignment["__consumer_offsets"] = replica_lists(draw, brokers, offsets, 3)
    settings = {"offsets.topic.replication.factor": offsets, "transaction.state.log.replication.factor": states,
                "transaction.state.log.min.isr": min(states, draw.choice([1, 2, 2])), "offsets.topic.num.partitions": 3,
                "unclean.leader.election.enable": draw.random() < 0.1}
    # `check` takes the short session for Kafka's, which outlasts a controller's failover. One that the file states counts as it is.
    sessions = {"session_timeout": draw.choice(["6s"] * 5 + ["2100ms"])} if pace == 1 else {}
    cluster = {
        **sessions,
        "defaults": "kafka" if pace > 1 else "short", "behaviour": "safe", "fault_atlas": False, "brokers": brokers, "controllers": combined,
        "dedicated_controllers": dedicated or None, "racks": racks or None, "controller_racks": controller_racks or None,
        "offsets_min_insync": min(offsets, draw.choice([1, 2, 2])), "settings": settings, "assignment": assignment or None,
        "features": {"eligible.leader.replicas.version": 0} if draw.random() < 0.25 else None,
        "deployment": {"ephemeral_brokers": ephemeral} if ephemeral else None,
    }
    lists = [f"{key} = [\n" + "".join(f"    {table(own)},\n" for own in tables) + "]\n" for key, tables in [("topic", topics), ("workload", workloads)]]
    nodes: list[tuple[str, str | None]] = [(f"broker {at + 1}", racks[at] if racks else None) for at in range(brokers)]
    nodes += [(f"controller {at + 1}", controller_racks[at] if racks else None) for at in range(dedicated)]
    return Deployment(f"cluster = {table(cluster)}\n" + "".join(lists), brokers, nodes, ephemeral, pace)


def large() -> str:
    """12 brokers in three zones, and 500 topics with their own replica lists, settings and producers."""
    draw, topics, assignment = random.Random(0), [], {}
    for number in range(500):
        replicas = draw.choice([1, 2, 3, 3, 3, 3, 3, 3, 3, 4])
        lists = []
        for _ in range(draw.choice([1, 3, 6, 12, 24])):
            zones = draw.sample(range(3), 3) * 2
            spread = list(dict.fromkeys(zone + 1 + 3 * draw.randrange(4) for zone in zones))[:replicas]
            lists.append(spread if len(spread) == replicas and draw.random() < 0.99 else draw.sample(range(1, 13), replicas))
        assignment[f"topic-{number}"] = lists
        topics.append({"name": f"topic-{number}", "min_insync": min(replicas, draw.choice([1, 2, 2, 2])),
                       "unclean_election": draw.random() < 0.05, "retention_ms": 3_600_000 * draw.randint(1, 200)})
    cluster = {"defaults": "kafka", "brokers": 12, "racks": ZONES[:3], "settings": {"min.insync.replicas": 2}, "assignment": assignment}
    producers = [{"kind": "producer", "topic": "topic-0", **own} for own in [{}, {"transactional_id": "t"}]]
    tables = [f"{key} = [\n" + "".join(f"{table(dict(own))},\n" for own in every) + "]\n" for key, every in [("topic", topics), ("workload", producers)]]
    return f"name = 'large'\ncluster = {table(dict(cluster))}\n" + "".join(tables)
