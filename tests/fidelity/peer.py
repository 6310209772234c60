"""One side of a TCP connection: peer.py client|server BEHAVIOUR[,OPTION=VALUE…] HOST.

It writes how and when its last call ends into a file, and how many bytes fit into the connection. With READS_START,
its standard input gives the time from which it counts.
"""

import errno
import os
import socket
import struct
import sys
import time
from contextlib import suppress
from pathlib import Path

side, words, host = sys.argv[1:]
behaviour, *options = words.split(",")
is_restart = Path(f"{side}.started").exists()
Path(f"{side}.started").touch()
began = float(input()) if "READS_START" in os.environ and not is_restart else time.monotonic()
ACTS_AT = 2
written = []


def sleep_until(second):
    time.sleep(max(0, began + second - time.monotonic()))


def with_options(own: socket.socket) -> socket.socket:
    for name, value in (option.split("=") for option in options):
        level = socket.SOL_SOCKET if name.startswith("SO_") else socket.IPPROTO_TCP
        own.setsockopt(level, getattr(socket, name), struct.pack("ii", 1, int(value)) if name == "SO_LINGER" else int(value))
    return own


def connection():
    if side == "server":
        return listener.accept()[0]
    sleep_until(ACTS_AT if behaviour in ("connect", "closed-port") else 0.7)
    own = with_options(socket.socket())
    own.connect((host, 7001 if behaviour == "closed-port" else 7000))
    return own


def act(peer):
    if behaviour == "keep-alive":
        peer.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option, value in ((socket.TCP_KEEPIDLE, 2), (socket.TCP_KEEPINTVL, 1), (socket.TCP_KEEPCNT, 4)):
            peer.setsockopt(socket.IPPROTO_TCP, option, value)
    if behaviour == "user-timeout":
        peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 5000)
    while behaviour == "fill":
        peer.sendall(bytes(65536))
    while behaviour == "echo" and (data := peer.recv(1)):
        peer.send(data)
    # Linux does not count bytes that arrive before a read towards the low-water mark of its wait.
    sleep_until({"deaf": 999, "read-early": 0}.get(behaviour, ACTS_AT))
    if behaviour == "abort":
        peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    if behaviour == "count":
        peer.settimeout(1)
        with suppress(TimeoutError):
            while True:
                written.append(peer.send(bytes(1000)))
    if behaviour in ("send-close", "send-twice"):
        peer.send(b"x")
    if behaviour == "send-twice":
        sleep_until(ACTS_AT + 1)
        peer.send(b"x")
    if behaviour == "read-twice":
        peer.recv(1)
    if behaviour in ("abort", "close", "connect", "count", "echo", "send-close"):
        return peer.close() or "done"
    if behaviour in ("request", "user-timeout"):
        peer.send(b"x")
    if behaviour == "shut-down":
        peer.shutdown(socket.SHUT_WR)
    return "data" if peer.recv(9) else "end"


listener = with_options(socket.create_server(("", 7000)))
if not is_restart:
    try:
        result = act(connection())
    except OSError as error:
        result = errno.errorcode[error.errno]
    Path(f"{side}.result").write_text(f"{result} {time.monotonic() - began:.2f} {sum(written)}")
time.sleep(999)
