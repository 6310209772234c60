"""Keeps the newest statement of each customer. Statements only grow, so the longer of two is the newer."""

import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from loyalty.store import BUG, redis

KEEP_NEWER = "if redis.call('HSTRLEN', KEYS[1], ARGV[1]) < #ARGV[2] then redis.call('HSET', KEYS[1], ARGV[1], ARGV[2]) end"


class Statements(BaseHTTPRequestHandler):
    def handle(self) -> None:
        with suppress(ConnectionError):
            super().handle()

    def do_PUT(self) -> None:
        self.send_response_only(self.store())
        self.end_headers()

    def store(self) -> int:
        customer, length = self.path.removeprefix("/statements/"), int(self.headers["Content-Length"])
        if len(body := self.rfile.read(length)) < length:
            return 400
        if int(self.headers["Authorization"].removeprefix("Bearer ")) < time.time():
            return 401
        if BUG == "older-overwrites-newer":
            redis.call("HSET", "crm:statements", customer, body.decode())
        else:
            redis.script(KEEP_NEWER, ["crm:statements"], customer, body.decode())
        redis.close()
        return 200


if __name__ == "__main__":
    ThreadingHTTPServer(("0.0.0.0", 8080), Statements).serve_forever()
