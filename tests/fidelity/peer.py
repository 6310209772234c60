"""One side of a TCP connection: peer.py client|server BEHAVIOUR HOST. It writes how and when its last call ends into a file."""

import errno
import socket
import struct
import sys
import time
from pathlib import Path

side, behaviour, host = sys.argv[1:]
began, is_restart = time.monotonic(), Path(f"{side}.started").exists()
Path(f"{side}.started").touch()
ACTS_AT = 2


def sleep_until(second):
    time.sleep(max(0, began + second - time.monotonic()))


def connection():
    if side == "server":
        return listener.accept()[0]
    sleep_until(ACTS_AT if behaviour in ("connect", "closed-port") else 0.7)
    return socket.create_connection((host, 7001 if behaviour == "closed-port" else 7000))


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
    sleep_until(999 if behaviour == "deaf" else ACTS_AT)
    if behaviour == "abort":
        peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    if behaviour in ("abort", "close", "connect", "echo"):
        return peer.close() or "done"
    if behaviour in ("request", "user-timeout"):
        peer.send(b"x")
    if behaviour == "shut-down":
        peer.shutdown(socket.SHUT_WR)
    return "data" if peer.recv(1) else "end"


listener = socket.create_server(("", 7000))
if not is_restart:
    try:
        result = act(connection())
    except OSError as error:
        result = errno.errorcode[error.errno]
    Path(f"{side}.result").write_text(f"{result} {time.monotonic() - began:.2f}")
time.sleep(999)
