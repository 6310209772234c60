"""A server that syncs each request before it answers, and a client that prints each answer: store.py serve|ask SECONDS."""

import contextlib
import os
import socket
import socketserver
import sys
import time

SIZE = 1_000


class Store(socketserver.StreamRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError), open(os.environ["TMPDIR"] + "/requests", "ab", buffering=0) as file:
            while request := self.rfile.read(SIZE):
                file.write(request)
                os.fsync(file)
                self.wfile.write(b"y")


def ask(until):
    while time.monotonic() < until:
        with contextlib.suppress(OSError), socket.create_connection(("store", 7000), 5) as link:
            while time.monotonic() < until and link.send(bytes(SIZE)) and link.recv(1):
                print("acknowledged by", link.getpeername()[0], flush=True)
                time.sleep(0.2)
        time.sleep(2)


if sys.argv[1] == "serve":
    socketserver.ThreadingTCPServer(("0.0.0.0", 7000), Store).serve_forever()
ask(time.monotonic() + float(sys.argv[2]))
