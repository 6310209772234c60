"""A small Redis client. It repeats a command until that succeeds, so every command must be idempotent."""

from __future__ import annotations

import os
import socket
import threading
import time
from typing import Any

BUG = os.environ.get("BUG", "")
DIGESTS: dict[str, str] = {}


class Refused(Exception):
    """An error reply."""


class Redis(threading.local):
    def __init__(self) -> None:
        self.link: socket.socket | None = None
        self.unread = b""

    def line(self, link: socket.socket, at_least: int = 0) -> str:
        while (end := self.unread.find(b"\r\n", at_least)) < 0:
            if not (received := link.recv(65536)):
                raise ConnectionError("closed by the server")
            self.unread += received
        line, self.unread = self.unread[:end], self.unread[end + 2 :]
        return line.decode()

    def reply(self, link: socket.socket) -> Any:
        line = self.line(link)
        kind, rest = line[0], line[1:]
        if kind == "-":
            raise Refused(rest)
        if kind == "*":
            return [self.reply(link) for _ in range(int(rest))]
        if kind == "$":
            return None if rest == "-1" else self.line(link, int(rest))
        return int(rest) if kind == ":" else rest

    def close(self) -> None:
        if self.link:
            self.link.close()
        self.link, self.unread = None, b""

    def call(self, *words: object) -> Any:
        request = f"*{len(words)}\r\n" + "".join(f"${len(str(word).encode())}\r\n{word}\r\n" for word in words)
        while True:
            try:
                self.link = self.link or socket.create_connection(("redis", 6379), timeout=5)
                self.link.sendall(request.encode())
                return self.reply(self.link)
            except (OSError, Refused) as error:
                if str(error).startswith("NOSCRIPT") and BUG != "script-loaded-once":
                    raise
                print(f"{words[0]} failed: {error}", flush=True)
                if not (isinstance(error, socket.timeout) and BUG == "late-reply"):
                    self.close()
                time.sleep(1)

    def script(self, source: str, keys: list[str], *arguments: object) -> None:
        if source not in DIGESTS:
            DIGESTS[source] = self.call("SCRIPT", "LOAD", source)
        try:
            self.call("EVALSHA", DIGESTS[source], len(keys), *keys, *arguments)
        except Refused:
            self.call("EVAL", source, len(keys), *keys, *arguments)


redis = Redis()
