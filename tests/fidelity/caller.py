"""Makes the system calls that each seed draws, and writes their results into a file: caller.py KIND RESULTS SEED…

`calls.py` runs it on Linux and in the simulator. On Linux, FAULT is a command that begins the fault. In the simulator, each seed
has a round of its own, in whose middle the scenario has the fault.
"""

import ctypes
import errno
import fcntl
import mmap
import os
import select
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from random import Random

BLOCK = 4096
# The seconds of a round, and those after which its fault begins.
ROUND, FAULT_AT = 10, 2
# A call that takes so many seconds has waited for the device.
WAITED = 0.4
RWF_DSYNC, RWF_SYNC, RWF_APPEND = 2, 4, 16
LIBC = ctypes.CDLL(None, use_errno=True)
Begin = Callable[[], object]


def result(call: Callable[..., object], *arguments: object) -> object:
    try:
        return call(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno or 0]


def c_call(name: str, *arguments: int) -> int:
    returned: int = getattr(LIBC, name)(*map(ctypes.c_long, arguments))
    if returned < 0:
        raise OSError(ctypes.get_errno(), name)
    return returned


# A Python that was built for an old C library, as those of conda-forge are, lacks the next two calls.
def pwritev2(fd: int, parts: list[memoryview], at: int, flags: int) -> int:
    # Direct writes need memory that is aligned to a page.
    copies = [mmap.mmap(-1, len(part) + 1) for part in parts]
    vector = [field for copy, part in zip(copies, parts, strict=True) for field in (address_of(copy), copy.write(part))]
    array = (ctypes.c_long * len(vector))(*vector)
    return c_call("pwritev2", fd, ctypes.addressof(array), len(parts), at, flags)


def copy_file_range(source: int, fd: int, length: int, at: int) -> int:
    start, target = ctypes.c_long(0), ctypes.c_long(at)
    return c_call("copy_file_range", source, ctypes.addressof(start), fd, ctypes.addressof(target), length, 0)


def address_of(mapping: mmap.mmap) -> int:
    return ctypes.addressof(ctypes.c_char.from_buffer(mapping))


def free_blocks(kind: str, seed: int) -> int:
    return Random(seed).choice([0, 1, 2, 3, 5, 8]) if kind == "space" else 0


def writes(fd: int, source: int, data: memoryview, at: int) -> dict[str, Callable[[], int]]:
    """Every form of a write. Those without a position use that of the descriptor."""
    middle = len(data) // 1024 * 512
    parts = [data[:middle], data[middle:]]
    return {
        "write": partial(os.write, fd, data),
        "writev": partial(os.writev, fd, parts),
        "pwrite": partial(os.pwrite, fd, data, at),
        "pwritev": partial(os.pwritev, fd, parts, at),
        "RWF_APPEND": partial(pwritev2, fd, parts, -1, RWF_APPEND),
        "RWF_DSYNC": partial(pwritev2, fd, parts, -1, RWF_DSYNC),
        "RWF_SYNC": partial(pwritev2, fd, parts, at, RWF_SYNC),
        "sendfile": partial(os.sendfile, fd, source, 0, len(data)),
        "copy_file_range": partial(copy_file_range, source, fd, len(data), at),
    }


def state(fd: int) -> str:
    return f"position {os.lseek(fd, 0, os.SEEK_CUR)}, length {os.fstat(fd).st_size}"


def space(seed: int, begin: Begin, stays_full: bool = False) -> Iterator[str]:
    """Writes, holes, links and removals, before and on a full disk.

    ext4 also spends blocks on its own structures, so its counts can be compared only while no block is free.
    File systems differ past the end of a file. On ext4 a failed write releases the blocks that are reserved there, and a hole
    that reaches the end frees the last block. So only the comparison with tmpfs has KEEP_SIZE and such holes.
    """
    draws, files = Random(seed), list[int]()
    Path("source").write_bytes(b"s" * 5 * BLOCK)
    source = os.open("source", os.O_RDONLY)
    for step in range(60):
        if step == 15:
            begin()
        frees = not stays_full or step < 15
        name, other, unit = draws.choice("abc"), draws.choice("abc"), draws.choice([1, 512, BLOCK])
        at, length = draws.randrange(6 * BLOCK) // unit * unit, draws.randrange(4 * BLOCK) // unit * unit
        if not files or draws.random() < 0.15:
            flags = draws.choice([0, 0, os.O_APPEND, os.O_TRUNC * frees, os.O_DSYNC, os.O_TMPFILE])
            name, flags = (".", flags) if flags == os.O_TMPFILE else (name, flags | os.O_CREAT)
            files.append(os.open(name, os.O_RDWR | flags))
            yield f"open {name} {flags:o} as file {len(files) - 1}"
            continue
        index = draws.randrange(len(files))
        fd = files[index]
        modes = {"fallocate": 0} if stays_full else {"fallocate": 0, "fallocate KEEP_SIZE": 1}
        calls: dict[str, Callable[[], object]] = {
            **writes(fd, source, memoryview(bytes([step + 1]) * length), at),
            **{call: partial(c_call, "fallocate", fd, mode, at, length) for call, mode in modes.items()},
            f"link {name} {other}": partial(os.link, name, other),
        }
        hole = max(0, min(length, os.fstat(fd).st_size - at - 1)) if stays_full else length
        freeing: dict[str, Callable[[], object]] = {
            "fallocate PUNCH_HOLE": partial(c_call, "fallocate", fd, 3, at, hole),
            "ftruncate": partial(os.ftruncate, fd, at),
            "close": partial(os.close, fd),
            f"truncate {name}": partial(os.truncate, name, at),
            f"unlink {name}": partial(os.unlink, name),
            f"rename {name} {other}": partial(os.rename, name, other),
        }
        calls |= freeing if frees else {"mkdir": partial(os.mkdir, name * 2), "grow": partial(os.ftruncate, fd, os.fstat(fd).st_size + 1 + at)}
        call = draws.choice(list(calls))
        got = result(calls[call])
        if call == "close":
            files.pop(index)
            fd = source
        elif call in modes and got == "ENOSPC" and stays_full:
            # File systems differ in how much of a failed allocation they keep.
            yield f"{call} with file {index}, {length} bytes at {at}: {got}"
            break
        # When two extents merge, ext4 may free a block of its own.
        if not frees and "FAULT" in os.environ and os.statvfs(".").f_bavail:
            begin()
        free = [os.statvfs(place).f_bavail for place in (".", fd)] if step >= 15 else ""
        contents = sum(os.pread(fd, 1 << 20, 0))
        yield f"{call} with file {index}, {length} bytes at {at}: {got}, {state(fd)}, sum {contents}, free {free}"
    for fd in [source, *files]:
        os.close(fd)


FLAGS = {"none": 0, "O_DSYNC": os.O_DSYNC, "O_SYNC": os.O_SYNC, "O_DIRECT": os.O_DIRECT, "O_DIRECT O_DSYNC": os.O_DIRECT | os.O_DSYNC}
SYNCS = ["fsync", "fdatasync", "syncfs", "MS_SYNC", "MS_ASYNC", "sync_file_range 2", "sync_file_range 6", "sync_file_range 7"]


def sync_case(seed: int) -> tuple[str, str, str, str]:
    """The fault, the flags of the file, the way by which the caller gets its descriptor, and the call."""
    draws = Random(seed)
    fault, route = draws.choice(["fail", "slow", "stall"]), draws.choice(["open", "dup", "fork", "exec", "SCM_RIGHTS", "F_SETFL", "/dev/fd"])
    if draws.random() < 0.35:
        return fault, "none", route.replace("exec", "fork"), draws.choice(SYNCS)
    flags, call = draws.choice(list(FLAGS)), draws.choice(list(writes(0, 0, memoryview(b""), 0)))
    return (fault, flags.removeprefix("O_DIRECT ").replace("O_DIRECT", "O_SYNC"), route, "write") if route == "exec" else (fault, flags, route, call)


def syncs(seed: int, begin: Begin) -> Iterator[str]:
    """One call on a disk whose device is slow, stalled or broken."""
    fault, flags, route, call = sync_case(seed)
    for name in ("source", "file"):
        Path(name).write_bytes(b"s" * 4 * BLOCK)
    source, fd = os.open("source", os.O_RDONLY), os.open("file", os.O_RDWR | (0 if route in ("F_SETFL", "/dev/fd") else FLAGS[flags]))
    c_call("syncfs", fd)
    if route == "dup":
        fd = os.dup(fd)
    elif route == "/dev/fd":
        fd = os.open(f"/dev/fd/{fd}", os.O_RDWR | FLAGS[flags])
    elif route == "F_SETFL":
        fcntl.fcntl(fd, fcntl.F_SETFL, FLAGS[flags])
    elif route == "SCM_RIGHTS":
        sender, receiver = socket.socketpair()
        socket.send_fds(sender, [b"x"], [fd])
        fd = socket.recv_fds(receiver, 1, 1)[1][0]
    address = address_of(mapping := mmap.mmap(fd, BLOCK)) if call.startswith("MS_") else 0
    calls: dict[str, Callable[[], object]] = {
        # `O_DIRECT` needs a buffer that begins at a page.
        **writes(fd, source, memoryview(mmap.mmap(-1, BLOCK)), BLOCK),
        **{name: partial(c_call, name, fd) for name in SYNCS[:3]},
        **{f"sync_file_range {how}": partial(c_call, "sync_file_range", fd, 0, 0, how) for how in (2, 6, 7)},
        "MS_ASYNC": partial(c_call, "msync", address, BLOCK, 1),
        "MS_SYNC": partial(c_call, "msync", address, BLOCK, 4),
    }
    begin()
    if address:
        mapping[0] = 1
    elif call in SYNCS:
        os.write(fd, b"x")
    began = time.monotonic()
    if route == "exec":
        got: object = subprocess.run(["sh", "-c", "printf x"], stdout=fd, stderr=subprocess.DEVNULL, check=False).returncode
    elif route == "fork":
        reader, writer = os.pipe()
        if not os.fork():
            os._exit(os.write(writer, str(result(calls[call])).encode()))
        os.wait()
        got = os.read(reader, 99).decode()
    else:
        got = result(calls[call])
    yield f"{fault}, flags {flags}, {route}, {call}: {got}, {'waits' if time.monotonic() - began > WAITED else 'at once'}, {state(fd)}"


SO_PEEK_OFF = 42
NUMBERS = [-1, 0, 1, 2, 100, 127, 128, 5000, 32_767, 32_768, 100_000]
NAMES = """SO_ACCEPTCONN SO_BROADCAST SO_DOMAIN SO_DONTROUTE SO_ERROR SO_KEEPALIVE SO_LINGER SO_OOBINLINE SO_PROTOCOL SO_RCVBUF SO_RCVLOWAT
    SO_RCVTIMEO SO_REUSEADDR SO_SNDBUF SO_SNDLOWAT SO_SNDTIMEO SO_TYPE TCP_CORK TCP_DEFER_ACCEPT TCP_KEEPCNT TCP_KEEPIDLE TCP_KEEPINTVL TCP_NODELAY TCP_SYNCNT
    TCP_USER_TIMEOUT IP_TTL SO_UNKNOWN TCP_UNKNOWN IP_UNKNOWN""".split()


def options(seed: int, _: Begin) -> Iterator[str]:
    """Sets and reads options, also through a listener, and then tries a low-water mark, an offset for peeks or a lingering close."""
    draws = Random(seed)
    kind = draws.choice(["tcp", "tcp", "udp", "unix"])
    own = socket.socket(socket.AF_UNIX if kind == "unix" else socket.AF_INET, socket.SOCK_DGRAM if kind == "udp" else socket.SOCK_STREAM)
    # The sizes of a new socket are settings of the computer.
    for size in (socket.SO_RCVBUF, socket.SO_SNDBUF):
        own.setsockopt(socket.SOL_SOCKET, size, 100_000)
    for step in range(40):
        if step == 30 and kind == "tcp":
            own.bind(("127.0.0.1", 0))
            own.listen()
            client = socket.create_connection(own.getsockname())
            yield f"a connection without bytes can be accepted: {bool(select.select([own], [], [], 0.05)[0])}"
            client.send(b"x")
            own = own.accept()[0]
        name, number = draws.choice(NAMES), draws.choice(NUMBERS)
        option = {"SO": socket.SOL_SOCKET, "TCP": socket.SOL_TCP, "IP": socket.SOL_IP}[name.split("_")[0]], getattr(socket, name, 999)
        value = struct.pack("i", number)
        if name.endswith("TIMEO"):
            value = struct.pack("qq", number, draws.choice([0, 500_000, 1_000_000]))
        elif name == "SO_LINGER":
            value = struct.pack("ii", number or 1, draws.choice([0, 5]))
        elif name.endswith("BUF"):
            value = struct.pack("i", abs(number))
        elif name == "SO_RCVLOWAT":
            value = struct.pack("i", abs(number) % 1000)
        if draws.random() < 0.6:
            value = value[:2] if draws.random() < 0.1 and not name.startswith("IP") else value
            yield f"{kind} set {name} {value!r}: {result(own.setsockopt, *option, value)}"
        yield f"{kind} get {name}: {result(own.getsockopt, *option, 64)!r}"
    if kind == "tcp":
        own.setblocking(False)
        own.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, mark := draws.randrange(1, 200))
        sent = client.send(bytes(draws.randrange(1, 200)))
        yield f"{sent} bytes with a mark of {mark}: readable {bool(select.select([own], [], [], 0.05)[0])}, {len(own.recv(999))} read"
    if kind == "unix":
        sender, own = socket.socketpair()
        own.setsockopt(socket.SOL_SOCKET, SO_PEEK_OFF, draws.randrange(4))
        sender.send(bytes(range(20)))
        for flags in draws.choices([0, socket.MSG_PEEK], k=8):
            yield f"read with flags {flags} and SO_PEEK_OFF: {result(own.recv, draws.randint(1, 5), flags | socket.MSG_DONTWAIT)!r}"
    if kind == "udp":
        listener = socket.create_server(("127.0.0.1", 0))
        own, fills = socket.create_connection(listener.getsockname()), draws.random() < 0.3
        own.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 1))
        own.setsockopt(socket.SOL_TCP, socket.TCP_USER_TIMEOUT, limit := draws.choice([0, 0, 200]))
        own.send(bytes(1 << 24 if fills else 99), socket.MSG_DONTWAIT)
        time.sleep(limit * fills / 200)
        yield f"with a TCP_USER_TIMEOUT of {limit}, the error is {own.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)}"
        began = time.monotonic()
        own.close()
        yield f"a close with SO_LINGER on the same host, {'with' if fills else 'without'} unsent bytes, waits: {time.monotonic() - began > 0.5}"


def main() -> None:
    kind, results, *seeds = sys.argv[1:]
    kinds: dict[str, Callable[[int, Begin], Iterator[str]]] = {"options": options, "space": space, "full": partial(space, stays_full=True), "syncs": syncs}
    began, folder = time.monotonic(), Path(os.environ["TMPDIR"])

    def begin(index: int) -> None:
        if command := os.environ.get("FAULT"):
            subprocess.run(["sh", "-ec", command], check=True)
        else:
            time.sleep(began + index * ROUND + FAULT_AT + 0.5 - time.monotonic())

    lines = []
    for index, seed in enumerate(seeds):
        time.sleep(max(0, began + index * ROUND - time.monotonic()))
        (folder / seed).mkdir()
        os.chdir(folder / seed)
        lines += [f"seed {seed}: {line}\n" for line in kinds[kind](int(seed), partial(begin, index))]
    Path(results).write_text("".join(lines))


if __name__ == "__main__":
    main()
