"""A server that syncs each request before it answers, and a client that prints each answer: store.py serve|ask SECONDS.

`store.py report COMMAND` syncs each line of a command before it prints it.
"""

import contextlib
import os
import socket
import socketserver
import subprocess
import sys
import tempfile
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


def report(command):
    with subprocess.Popen(command, stdout=subprocess.PIPE) as child, tempfile.NamedTemporaryFile(buffering=0) as file:
        for line in child.stdout:
            while True:
                with contextlib.suppress(OSError):
                    file.write(line.ljust(SIZE))
                    os.fsync(file)
                    break
                time.sleep(0.1)
            os.write(1, line)


if sys.argv[1] == "serve":
    socketserver.ThreadingTCPServer(("0.0.0.0", 7000), Store).serve_forever()
elif sys.argv[1] == "report":
    report(sys.argv[2:])
else:
    ask(time.monotonic() + float(sys.argv[2]))
