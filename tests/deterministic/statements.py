"""An app that runs a generated program for each record, and at last notes what its database holds: statements.py SERVER SEED.

A program is a random sequence of writes, errors and statements about transactions. It need not make sense: the server decides what is
stored. Each write of a record goes to another table, so that the table tells whether that write was kept.
"""

import contextlib
import json
import os
import random
import struct
import sys
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

TABLES, RECORDS = "abcd", 60
Identity = str | int | uuid.UUID


@dataclass
class Write:
    table: str
    # "row" adds the record, "empty" matches nothing, and "bad" is refused.
    intent: str


# Statements that are sent before any of their replies is read.
Group = list[Write | str]
SQL = ["BEGIN", "BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT s", "SAVEPOINT s", "SAVEPOINT t", "ROLLBACK TO SAVEPOINT s", "ROLLBACK TO t", "RELEASE SAVEPOINT s"]
SQL += ["COMMIT AND CHAIN", "ROLLBACK AND CHAIN", "SELECT ';' /* COMMIT; */", "SELECT * FROM missing", "/* a comment */ rollback", "START TRANSACTION"]
OTHERS = {
    "postgres": [*SQL, "END", "ABORT", "INSERT INTO deferred VALUES (1), (1)", "DO $x$ BEGIN NULL; END $x$"],
    "mariadb": [*SQL, "SET autocommit = 0", "SET autocommit = 1", "DROP TABLE IF EXISTS missing", "DROP TABLE missing", "CALL two_results()"],
    "redis": ["MULTI", "MULTI", "MULTI", "EXEC", "EXEC", "DISCARD", "WATCH watched", "INCR watched", "UNKNOWN", "GET text", "HGETALL missing"],
}


def identities(seed: int) -> list[Identity]:
    """The first record takes the usual path, and the last one ends the run."""
    draws = random.Random(seed)
    forms: list[Callable[[int], Identity]] = [
        lambda _: uuid.UUID(int=draws.getrandbits(128)),
        lambda number: draws.choice([1_000, 9_000_000, 5 << 40]) + number,
        lambda number: f"{draws.choice(['order', 'o`neil', 'köln', 'a;b'])}-{number}".replace("`", "'"),
    ]
    return [forms[seed % 3](number) for number in range(RECORDS)]


def program(server: str, draws: random.Random) -> list[Group]:
    steps: Group = [draws.choice(OTHERS[server]) for _ in range(draws.randrange(7))]
    for table in draws.sample(TABLES, draws.randint(1, len(TABLES))):
        steps.insert(draws.randint(0, len(steps)), Write(table, draws.choice(["row"] * 5 + ["empty", "bad"])))
    if draws.random() < 0.5:
        steps[:0] = ["MULTI"] if server == "redis" else ["BEGIN", "SAVEPOINT s"][draws.random() < 0.3 :]
    groups: list[Group] = []
    for step in steps:
        if not groups or draws.random() < 0.6:
            groups.append([])
        groups[-1].append(step)
    return groups


def schema(server: str, seed: int) -> str:
    if server == "redis":
        return "".join(f"SET {table}:text 1\n" for table in TABLES)
    column = [{"postgres": "uuid", "mariadb": "binary(16)"}[server], "bigint", "varchar(40)"][seed % 3]
    tables = "".join(f"CREATE TABLE {table} (id {column}, fine bool NOT NULL);\n" for table in TABLES)
    if server == "postgres":
        return tables + "CREATE TABLE deferred (id int UNIQUE DEFERRABLE INITIALLY DEFERRED);"
    return tables + "DELIMITER //\nCREATE PROCEDURE two_results() BEGIN SELECT 1; SELECT 2; END//"


def insert(write: Write, value: str) -> str:
    values = {"row": "true", "empty": "true FROM deferred WHERE false", "bad": "NULL"}[write.intent]
    return f"INSERT INTO {write.table} SELECT {value}, {values}"


class Postgres:
    def __init__(self, draws: random.Random) -> None:
        import psycopg

        self.draws, self.error, self.link = draws, psycopg.Error, psycopg.connect(autocommit=True, prepare_threshold=None)

    def run(self, group: Group, identity: Identity) -> None:
        from psycopg import pq, sql
        from psycopg.adapt import PyFormat, Transformer

        kind, first = {uuid.UUID: "uuid", int: "bigint", str: "varchar"}[type(identity)], group[0]
        way = self.draws.choice(["text", "pipeline", "pipeline", "copy"])
        if way == "text":
            literal = sql.Literal(identity).as_string(self.link)
            self.link.execute("; ".join(insert(one, literal) if isinstance(one, Write) else one for one in group))
        elif way == "copy" and len(group) == 1 and isinstance(first, Write) and first.intent != "empty":
            with self.link.cursor().copy(f"COPY {first.table} FROM STDIN (FORMAT {self.draws.choice(['text', 'binary'])})") as copy:
                copy.set_types([kind, "bool"])
                copy.write_row([identity, first.intent == "row" or None])
        else:
            # psycopg's own pipeline stops sending once it has read an error.
            raw = self.link.pgconn
            raw.enter_pipeline_mode()
            for one in group:
                if isinstance(one, Write):
                    value, parameter = self.draws.choice([(identity, f"$1::{kind}"), ([identity], f"unnest($1::{kind}[])")])
                    types = Transformer(self.link)
                    values = types.dump_sequence([value], [self.draws.choice([PyFormat.TEXT, PyFormat.BINARY])])
                    raw.send_query_params(insert(one, parameter).encode(), values, types.types, types.formats)
                else:
                    raw.send_query_params(one.encode(), None)
            raw.pipeline_sync()
            while not (result := raw.get_result()) or result.status != pq.ExecStatus.PIPELINE_SYNC:
                pass
            raw.exit_pipeline_mode()

    def held(self, table: str) -> list[Any]:
        return [row[0] for row in self.link.execute(f"SELECT id FROM {table}", binary=self.draws.random() < 0.5)]


class MariaDb:
    def __init__(self, draws: random.Random) -> None:
        import pymysql

        flags = pymysql.constants.CLIENT.MULTI_STATEMENTS
        self.draws, self.error = draws, pymysql.Error
        self.link = pymysql.connect(host="db", user="root", database="app", autocommit=draws.random() < 0.5, client_flag=flags)

    def run(self, group: Group, identity: Identity) -> None:
        value, first = identity.bytes if isinstance(identity, uuid.UUID) else identity, group[0]
        if len(group) == 1 and isinstance(first, Write) and self.draws.random() < 0.5:
            return self.prepared(insert(first, "?").replace("deferred", "DUAL"), value)
        with self.link.cursor() as cursor:
            literal = cursor.mogrify("%s", [value])
            cursor.execute("; ".join(insert(one, literal).replace("deferred", "DUAL") if isinstance(one, Write) else one for one in group))

    def prepared(self, statement: str, value: bytes | str | int) -> None:
        """PyMySQL has no binary protocol, so this sends COM_STMT_PREPARE and COM_STMT_EXECUTE by itself."""
        self.link._execute_command(22, statement)
        number, _parameter, _end = (self.link._read_packet().get_all_data() for _ in range(3))
        data = value.encode() if isinstance(value, str) else value
        parameter = b"\x08\0" + struct.pack("<q", data) if isinstance(data, int) else b"\xfc\0" + bytes([len(data)]) + data
        self.link._execute_command(23, number[1:5] + b"\0\1\0\0\0\0\1" + parameter)
        self.link._read_packet()

    def held(self, table: str) -> list[Any]:
        with self.link.cursor() as cursor:
            cursor.execute(f"SELECT id FROM {table}")
            return [uuid.UUID(bytes=one) if isinstance(one, bytes) else one for (one,) in cursor]


class Redis:
    def __init__(self, draws: random.Random) -> None:
        import redis

        self.error, self.link = redis.ResponseError, redis.Connection(host="db", protocol=draws.choice([2, 3]))
        self.link.close = self.link.disconnect

    def run(self, group: Group, identity: Identity) -> None:
        value = identity.bytes if isinstance(identity, uuid.UUID) else identity
        verbs = {"row": ("SADD", "all"), "empty": ("RPUSHX", "missing"), "bad": ("SADD", "text")}
        commands = [[verbs[one.intent][0], f"{one.table}:{verbs[one.intent][1]}", value] if isinstance(one, Write) else one.split() for one in group]
        self.link.send_packed_command(self.link.pack_commands(commands))
        for _ in group:
            with contextlib.suppress(self.error):
                self.link.read_response()

    def held(self, table: str) -> list[Any]:
        self.link.send_command("SMEMBERS", f"{table}:all")
        return list(self.link.read_response())


def main(server: str, seed: int) -> None:
    from confluent_kafka import Consumer

    settings = {"group.id": "g", "enable.auto.commit": False, "auto.offset.reset": "earliest", "fetch.wait.max.ms": 5000}
    consumer = Consumer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], **settings})
    consumer.subscribe(["in"])
    connect, every, draws = {"postgres": Postgres, "mariadb": MariaDb, "redis": Redis}[server], identities(seed), random.Random(seed)
    client, programs, ends = connect(draws), [], ["EXEC", "EXEC", "DISCARD"] if server == "redis" else ["COMMIT", "COMMIT", "ROLLBACK"]
    while len(programs) < RECORDS:
        if (record := consumer.poll(5)) is None or record.error():
            continue
        is_last, end = len(programs) == RECORDS - 1, draws.choice([*ends, *ends, None]) if programs else ends[0]
        groups = [] if is_last else program(server, draws) if programs else [[Write("a", "row")]]
        for group in groups + [[end]] * bool(end):
            with contextlib.suppress(client.error):
                client.run(group, every[record.offset()])
        if not end:
            client.link.close()
            client = connect(draws)
        programs.append([*groups, [end or "(close)"]])
        consumer.commit(record, asynchronous=False)
    held = {table: client.held(table) for table in TABLES}
    forms = [[one, one.bytes if isinstance(one, uuid.UUID) else str(one).encode()] for one in every]
    tables = [[table for table in TABLES if any(form in held[table] for form in own)] for own in forms]
    Path("held.part").write_text(json.dumps(list(zip(programs, tables, strict=True)), default=vars))
    # A replay may end at any time.
    os.replace("held.part", "held.json")
    while True:
        consumer.poll(60)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
