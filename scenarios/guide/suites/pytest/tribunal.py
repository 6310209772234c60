"""Real Kafka brokers that a pytest test can break. Copy this file beside your tests.

    @pytest.fixture
    def cluster(request):
        return tribunal.start(request, "--brokers", "3", "--create", "orders:3:3")

It runs the program `tribunal` of PATH, or of the environment variable TRIBUNAL, and needs only Python's standard library.
"""

import json
import os
import re
import subprocess
import tempfile
import time
import warnings
from http.client import HTTPConnection
from urllib.parse import quote

# What `serve` says once clients can connect.
READY = re.compile(r"^ready: .* bootstrap\.servers=(\S+), .*console=http://(\S+)/\n", re.MULTILINE)

# A crash is noticed after 2 s instead of 9 s, and a group's first member gets its partitions at once. Your flags come later
# and win.
QUICK = ["broker.session.timeout.ms=2000", "broker.heartbeat.interval.ms=500", "group.initial.rebalance.delay.ms=0"]


def start(request, *flags):
    """Starts brokers on free ports, with flags of `tribunal serve`. `request` is pytest's fixture: its scope ends them."""
    cluster = Cluster(request.session, flags)
    request.addfinalizer(cluster.stop)
    return cluster


class Cluster:
    """Running brokers. `bootstrap` is their address for clients, `report` the file with all that happens."""

    def __init__(self, session, flags):
        self.session, self.failed_before = session, session.testsfailed
        program = os.environ.get("TRIBUNAL", "tribunal")
        flags = [*(f"--config={setting}" for setting in QUICK), *flags]
        if "--listen" not in flags:
            flags += ["--listen", "127.0.0.1:0"]
        # The brokers end with `cat`, and `cat` ends with this process, however that ends.
        command = [program, "serve", "--console", "127.0.0.1:0", *flags, "--", "cat"]
        file, self.report = tempfile.mkstemp(prefix="tribunal-", suffix=".log")
        try:
            # Ctrl-C reaches only pytest, which ends the brokers in order.
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stderr=file, start_new_session=True)
        except OSError as error:
            os.unlink(self.report)
            raise RuntimeError(f"cannot run {program}: {error.strerror}; set TRIBUNAL to the path of `tribunal`") from None
        finally:
            os.close(file)
        while not (ready := READY.search(self._said())):
            if self.process.poll() is not None:
                raise self._ended()
            time.sleep(0.01)
        self.bootstrap, self.console = ready.groups()

    def inject(self, fault):
        """Lets a fault begin: the keys of a `[[fault]]`, such as `crash = { broker = "leader:orders/0" }`."""
        self._ask("POST", "/faults", fault)

    def heal(self):
        """Ends every fault. Brokers that are down start again."""
        self._ask("DELETE", "/faults")

    def wait_for(self, condition, within="30s"):
        """Waits for a condition, such as `in-sync`, `leader orders/0` or `lag billing 0`."""
        self._ask("GET", f"/wait?until={quote(condition)}&within={within}")

    def state(self):
        """Brokers, topics, groups and faults."""
        return self._ask("GET", "/state")

    def stop(self):
        """Ends the brokers. Fails if they broke a promise. The report stays if a test has failed."""
        failed = self.session.testsfailed > self.failed_before
        state = self.state() if failed and self.process.poll() is None else None
        self.process.stdin.close()
        if self.process.wait():
            raise self._ended()
        for line in re.findall("^warning: (.*)", self._said(), re.MULTILINE):
            warnings.warn(line, stacklevel=2)
        if not failed:
            os.unlink(self.report)
            return
        with open(self.report, "a") as report:
            json.dump(state, report, indent=1)
        print(f"report of the brokers: {self.report}")

    def _ask(self, method, path, body=None):
        connection = HTTPConnection(self.console)
        try:
            connection.request(method, path, body and body.encode())
            response = connection.getresponse()
            answer = json.loads(response.read())
        except OSError:
            self.process.wait(10)
            raise self._ended() from None
        finally:
            connection.close()
        if response.status != 200:
            raise RuntimeError(f"{answer['error']}\nreport of the brokers: {self.report}")
        return answer

    def _said(self):
        with open(self.report) as report:
            return report.read()

    def _ended(self):
        last = "\n".join(self._said().splitlines()[-10:])
        code = self.process.returncode
        return RuntimeError(f"`tribunal serve` ended with {code}:\n{last}\nreport of the brokers: {self.report}")
