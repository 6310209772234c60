"""A store with a primary and a backup: replica.py primary|backup. A client sends a line, and gets `ok` once both have it."""

import os
import socket
import sys
from pathlib import Path

PORT = 7000


def store(role: str, line: bytes) -> None:
    with Path(os.environ["TMPDIR"], f"{role}.log").open("ab") as log:
        log.write(line)


def replicate(line: bytes) -> None:
    with socket.create_connection(("backup", PORT), timeout=5) as backup:
        backup.sendall(line)
        if backup.recv(3) != b"ok\n":
            raise ConnectionError("the backup has not confirmed the line")


def handle(role: str, client: socket.socket) -> None:
    line = client.makefile("rb").readline()
    if not line.endswith(b"\n"):
        return
    store(role, line)
    client.sendall(b"ok\n")  # The mistake: this belongs at the end.
    if role == "primary":
        replicate(line)


def main(role: str) -> None:
    server = socket.create_server(("", PORT))
    while True:
        client, _ = server.accept()
        with client:
            try:
                handle(role, client)
            except OSError as error:
                print(error, flush=True)


if __name__ == "__main__":
    main(sys.argv[1])
