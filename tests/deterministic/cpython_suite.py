#!/usr/bin/env python3
"""Runs this CPython's own tests on Linux and in the simulator, and requires that 99 % of those that pass on Linux pass inside.

    cpython_suite.py TRIBUNAL WORK [MODULE...]

Both runs have a network namespace with only loopback, and no rights of root. It has no IPv6, as a simulated machine has none.
A test that ends its run does not stop the others.
"""

import fcntl
import json
import os
import re
import socket
import struct
import subprocess
import sys
import unittest
from pathlib import Path

OF_ASYNCIO = "base_events events selector_events sendfile sock_lowlevel streams subprocess tasks timeouts unix_events"
OTHERS = "epoll fcntl fileio os poll posix queue select selectors shutil signal socket subprocess tempfile threading time"
MODULES = [f"test_{name}" for name in OTHERS.split()] + [f"test_asyncio.test_{name}" for name in OF_ASYNCIO.split()]
# These set the clock, use up all descriptors, measure the machine's speed, or have sockets that need not stay on loopback.
LEFT_OUT = re.compile(r"clock_settime|above_fd_setsize|no_leaking|StressTest|VSOCK|Bluetooth|CANTest|ISOTP|J1939|QIPCRTR|RDSTest|TIPC")
HANGS_AFTER_S = 300


def flattened(suite):
    for test in suite:
        yield from flattened(test) if isinstance(test, unittest.TestSuite) else [test]


def read(path):
    return dict(json.loads(line) for line in path.read_text().splitlines()) if path.exists() else {}


def run_module(module, path):
    """Appends the result of each test that has none yet."""
    from test import support

    support.use_resources, support.verbose = [], 0
    own, done = os.getpid(), read(path)

    def write(name, result):
        if os.getpid() == own:
            with path.open("a") as file:
                print(json.dumps([name, result]), file=file)

    class Result(unittest.TestResult):
        def startTest(self, test):
            self.failures, self.errors, self.skipped = [], [], []
            write(test.id(), "ended its run")

        def stopTest(self, test):
            wrong = self.failures + self.errors + self.skipped
            write(test.id(), wrong[0][1].strip()[-400:] if wrong else "passed")

    tests = flattened(unittest.defaultTestLoader.loadTestsFromName(f"test.{module}"))
    unittest.TestSuite(test for test in tests if test.id() not in done and not LEFT_OUT.search(test.id())).run(Result())
    write(module, "complete")


def results(module, path, prefix):
    while module not in (before := read(path)):
        command = ["unshare", "--map-user=65534", "--map-group=65534", *prefix, sys.executable, __file__, "--module", module, path]
        with path.with_suffix(".log").open("a") as log:
            subprocess.run(command, cwd=path.parent, stdin=subprocess.DEVNULL, stdout=log, stderr=log, timeout=HANGS_AFTER_S, check=False)
        assert read(path) != before, f"{module} does not start; see {path.with_suffix('.log')}"
    return before


def compare(tribunal, work, *modules):
    for setting in Path("/proc/sys/net").glob("ipv6/conf/lo/disable_ipv6"):
        setting.write_text("1")
    set_flags, is_up = 0x8914, 1
    with socket.socket() as handle:
        fcntl.ioctl(handle, set_flags, struct.pack("16sH22x", b"lo", is_up))
    work, passed, count = Path(work).resolve(), 0, 0
    work.mkdir(parents=True, exist_ok=True)
    for module in modules or MODULES:
        # The results on Linux do not depend on Tribunal, so those of an earlier call stay.
        wanted = [name for name, result in results(module, work / f"{module}-linux.jsonl", []).items() if result == "passed"]
        (work / f"{module}.jsonl").unlink(missing_ok=True)
        got = results(module, work / f"{module}.jsonl", [Path(tribunal).resolve(), "serve", "--deterministic", "--no-report", "--"])
        for name in wanted:
            if got.get(name) != "passed":
                print(name, got.get(name, "did not run").splitlines()[-1], flush=True)
        passed, count = passed + sum(got.get(name) == "passed" for name in wanted), count + len(wanted)
    print(f"{passed} of the {count} tests that pass on Linux pass inside")
    return passed < 0.99 * count


if __name__ == "__main__":
    if sys.argv[1] == "--module":
        run_module(sys.argv[2], Path(sys.argv[3]))
    elif sys.argv[1] == "--isolated":
        sys.exit(compare(*sys.argv[2:]))
    else:
        os.execvp("unshare", ["unshare", "--map-root-user", "--net", sys.executable, __file__, "--isolated", *sys.argv[1:]])
