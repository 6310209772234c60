"""Databases keep what they have committed through disk faults and power losses: databases.py TRIBUNAL WORK [SERVER…].

With one argument, this is the program that writes. It notes its commits in the working folder, which no fault changes.
"""

import json
import os
import random
import shutil
import sqlite3
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/interop/runner"))

from rotation import todays

SEEDS, LAST_FAULT = range(50), 16
SERVERS = {
    "postgres": [],
    "mariadb": [],
    # By default Redis promises nothing about a write.
    "redis": ["appendonly=yes", "appendfsync=always"],
    "sqlite": None,
}
# After these lines a server restarts, and trusts a log of which a part is only in the page cache.
# docs/reference/accuracy.md has the details.
EXITS = {"mariadb": "InnoDB: fdatasync() returned 5", "redis": "Can't persist AOF for fsync error"}


def connect(server):
    """Functions that commit a row, read all rows, and make a checkpoint."""
    if server == "redis":
        import redis

        client = redis.Redis("db", socket_timeout=2, decode_responses=True)
        return lambda key, text: client.hset("t", key, text), lambda: client.hgetall("t").items(), client.bgrewriteaof
    if server == "postgres":
        import psycopg

        link, checkpoint = psycopg.connect(autocommit=True, connect_timeout=2, keepalives_idle=1, keepalives_interval=1), "CHECKPOINT"
    elif server == "mariadb":
        import pymysql

        link = pymysql.connect(host="db", user="root", database="app", autocommit=True, read_timeout=2, ssl_disabled=True)
        checkpoint = "SET GLOBAL innodb_max_dirty_pages_pct = 0"
    else:
        link, checkpoint = sqlite3.connect(os.environ["TMPDIR"] + "/db", isolation_level=None), "PRAGMA wal_checkpoint"
        # With FULL, a power loss can bring a deleted rollback journal back (SQLite's manual, "PRAGMA synchronous").
        link.executescript(f"PRAGMA synchronous = EXTRA; PRAGMA journal_mode = {os.environ['JOURNAL']}")
    rows = link.cursor()
    rows.execute("CREATE TABLE IF NOT EXISTS t (id BIGINT PRIMARY KEY, body TEXT)")
    return (
        lambda key, text: rows.execute(f"INSERT INTO t VALUES ({key}, '{text}')"),
        lambda: (rows.execute("SELECT * FROM t"), rows.fetchall())[1],
        lambda: rows.execute(checkpoint),
    )


def text_of(key):
    return random.Random(int(key)).randbytes(int(key) % 3000).hex()


def write(server):
    committed = Path("committed")
    if not (started := Path(os.environ["TMPDIR"], "started")).exists():
        # The further runs that explain a server's exit have a new database.
        time.sleep(999 * committed.exists())
        started.touch()
        os.sync()
    committed.touch()
    while True:
        try:
            commit, read, checkpoint = connect(server)
            whole = {str(key) for key, text in read() if text == text_of(key)}
            Path("result").write_text(f"{len(set(committed.read_text().split()) - whole)} lost")
            while not time.sleep(0.1):
                key = time.time_ns() // 1000
                commit(key, text_of(key))
                with committed.open("a") as file:
                    print(key, file=file)
                if random.random() < 0.1:
                    checkpoint()
        except Exception as error:
            Path("result").write_text(f"unavailable: {error}")
            commit = read = checkpoint = None
            time.sleep(0.5)


def scenario(server, seed):
    draws, target = random.Random(seed), 'broker = "app:writer"' if server == "sqlite" else 'broker = "app:db"'
    text = f'name = "{server}"\nduration = "{LAST_FAULT + 10}s"\ncluster = {{ defaults = "short", fault_atlas = true, brokers = 1 }}\n'
    if SERVERS[server] is not None:
        text += f'[[app]]\nname = "db"\nserver = "{server}"\nconfig = {json.dumps(SERVERS[server])}\n'
    text += f'[[app]]\nname = "writer"\ncommand = {json.dumps([sys.executable, str(Path(__file__).resolve()), server])}\nready = ["true"]\n'
    for start in range(2000, LAST_FAULT * 1000, 6000):
        failing = [f'disk = {{ {target}, fail = "{call}", once = true }}' for call in ("append", "create", "rename", "sync", "sync")]
        fault = draws.choice([*failing, f"full_disk = {{ {target} }}", f"stall_disk = {{ {target} }}", f"slow_disk = {{ {target}, factor = 500 }}"])
        text += f'[[fault]]\nat = "{start}ms"\nfor = "1s"\n{fault}\n'
        text += f'[[fault]]\nat = "{start + draws.randrange(2000)}ms"\nfor = "1s"\ncrash = {{ {target}, power = "lost" }}\n'
    return text


def run(tribunal, folder, text, seed):
    """What is wrong, if anything."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    (folder / "s.toml").write_text(text)
    command = [Path(tribunal).resolve(), "run", "s.toml", "--deterministic", "--seed", str(seed), "--no-report"]
    variables = os.environ | {"JOURNAL": ("DELETE", "WAL")[seed % 2]}
    done = subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, check=False)
    assert (folder / "result").exists(), done
    result, count = (folder / "result").read_text(), len((folder / "committed").read_text().split())
    return None if result == "0 lost" and count >= 20 else f"{folder}: {count} commits, {result}"


def main(tribunal, work, *servers):
    wrong, seeds = [], todays(SEEDS)
    for server in servers or SERVERS:
        explained = 0
        for seed in seeds:
            folder, text = Path(work, f"{server}-{seed}"), scenario(server, seed)
            why = run(tribunal, folder, text, seed)
            if why and server in EXITS and EXITS[server] in (folder / "target/tribunal/latest/output.jsonl").read_text():
                explained += 1
                why = run(tribunal, folder / "without-failed-sync", text.replace('"sync"', '"append"'), seed)
            wrong += [why] if why else []
        print(f"{server}: {explained} of {len(seeds)} runs fail after a restart from the pages of a failed sync", flush=True)
    return "\n".join(wrong) or None


sys.exit(write(sys.argv[1]) if len(sys.argv) == 2 else main(*sys.argv[1:]))
