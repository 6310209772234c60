"""Kafka brokers for pytest, with fault injection. This file also works alone, copied beside your tests.

    @pytest.fixture
    def cluster(request):
        return tribunal.start(request, "--brokers", "3", "--create", "orders:3:3")

Environment: TRIBUNAL names the binary, TRIBUNAL_TIMEOUT limits each wait (seconds), and TRIBUNAL_CONSOLE attaches to a
running cluster. TRIBUNAL_WORLD is the default for `--world`, such as `processes` or `kafka:4.1.1`.
"""

import json
import os
import re
import subprocess
import tempfile
import time
import warnings
from collections.abc import Iterable
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from importlib import metadata
from typing import TYPE_CHECKING, Any
from urllib.parse import parse_qs, quote, urlsplit

if TYPE_CHECKING:
    import pytest

# `serve` prints this line once clients can connect.
READY = re.compile(
    r"^ready: .* bootstrap\.servers=(\S+), (?:schema\.registry\.url=(\S+), )?.*console=(http:[^\s,]+).*\n", re.MULTILINE
)


def start(request: pytest.FixtureRequest, *flags: str | os.PathLike[str]) -> Cluster:
    """Starts brokers on free ports, with flags of `tribunal serve`. They stop when the scope of `request` ends."""
    cluster = Cluster(request.session, flags)
    request.addfinalizer(cluster.stop)
    return cluster


def program() -> str:
    """The binary to run: TRIBUNAL, or else the wheel's, or else the one on PATH."""
    if named := os.environ.get("TRIBUNAL"):
        return named
    with suppress(metadata.PackageNotFoundError):
        for file in metadata.files("tribunal-kafka") or []:
            if file.name == "tribunal" and os.path.isfile(file.locate()):
                return os.path.realpath(file.locate())
    return "tribunal"


class Cluster:
    """Running brokers."""

    bootstrap: str
    """The value for a client's `bootstrap.servers`."""
    registry: str | None
    """The schema registry's URL, if there is one."""
    report: str | None = None
    """The log of faults and violations. An attached cluster has none."""
    process: subprocess.Popen[bytes] | None = None
    """`tribunal serve`. An attached cluster has none."""

    def __init__(self, session: pytest.Session, flags: Iterable[str | os.PathLike[str]]) -> None:
        self.session, self.failed_before = session, session.testsfailed
        words = [os.fspath(flag) for flag in flags]
        # The first start of a Kafka release downloads it.
        timeout = os.environ.get("TRIBUNAL_TIMEOUT") or ("600" if _world(words).startswith("kafka") else "120")
        if not re.fullmatch("[1-9][0-9]{0,5}", timeout):
            raise RuntimeError(f"TRIBUNAL_TIMEOUT is `{timeout}`; set it to whole seconds from 1 to 999999")
        self._timeout = int(timeout)
        self._owner = os.getpid()
        if console := os.environ.get("TRIBUNAL_CONSOLE"):
            self._attach(console, words)
        else:
            self._spawn(words)

    def inject(self, fault: str) -> None:
        """Injects a fault, given as the keys of a `[[fault]]`: `crash = { broker = "leader:orders/0" }`."""
        self._ask("POST", "/faults", fault)

    def heal(self) -> None:
        """Ends every fault. Brokers that are down start again."""
        self._ask("DELETE", "/faults")

    def wait_for(self, condition: str, within: str = "30s") -> None:
        """Waits for a condition, such as `in-sync`, `leader orders/0` or `lag billing 0`."""
        self._ask("GET", f"/wait?until={quote(condition)}&within={quote(within)}", wait=_seconds(within))

    def state(self) -> dict[str, Any]:
        """Brokers, topics, groups and faults."""
        return self._ask("GET", "/state")

    def stop(self) -> None:
        """Stops the brokers, unless attached. Fails if they violated a property. Keeps the report if a test failed."""
        if self.process is None or self.report is None or os.getpid() != self._owner:
            return
        failed = self.session.testsfailed > self.failed_before
        state = None
        if failed:
            # The brokers must stop even if their console does not respond.
            with suppress(RuntimeError):
                state = self.state()
        try:
            # Closing the pipe is not enough while a forked child has it open.
            if self.process.returncode is None:
                self.process.communicate(b"\n", timeout=self._timeout)
        except subprocess.TimeoutExpired:
            raise self._kill(self.process, "stop") from None
        if self.process.returncode:
            raise self._failure(f"ended with {self.process.returncode}")
        for line in re.findall("^warning: (.*)", self._log(), re.MULTILINE):
            warnings.warn(line, stacklevel=2)
        if not failed:
            os.unlink(self.report)
            return
        with open(self.report, "a", encoding="utf-8") as report:
            json.dump(state, report, indent=1)
        print(f"report of the brokers: {self.report}")

    def _attach(self, console: str, flags: list[str]) -> None:
        self.bootstrap = os.environ.get("TRIBUNAL_BOOTSTRAP", "")
        self.registry = os.environ.get("SCHEMA_REGISTRY_URL") or None
        if not self.bootstrap or not re.match("http://[^/]", console):
            raise RuntimeError("to attach, set TRIBUNAL_CONSOLE to http://HOST:PORT/ and TRIBUNAL_BOOTSTRAP to the brokers")
        self._use_console(console)
        self._ask("POST", "/attach", json.dumps(flags))

    def _spawn(self, flags: list[str]) -> None:
        given = {flag.partition("=")[0] for flag in flags}
        ports = [f"{flag}=127.0.0.1:0" for flag in ("--console", "--listen") if flag not in given]
        command = [program(), "serve", *ports, *flags]
        if "--world" not in given and (world := _world(flags)):
            command.append(f"--world={world}")
        # The brokers end with `read`: at a line of input, or with this process, however that ends.
        command += ["--", "sh", "-c", "read -r line || true"]
        file, self.report = tempfile.mkstemp(prefix="tribunal-", suffix=".log")
        try:
            # Ctrl-C reaches only pytest, which then stops the brokers cleanly.
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stderr=file, start_new_session=True)
        except OSError as error:
            os.unlink(self.report)
            raise RuntimeError(f"cannot run {command[0]}: {error.strerror}; set TRIBUNAL to the path of `tribunal`") from None
        finally:
            os.close(file)
        if self.process.stdin:
            # Otherwise a worker would keep the brokers running after this process is killed.
            os.register_at_fork(after_in_child=self.process.stdin.close)
        deadline = time.monotonic() + self._timeout
        while not (ready := READY.search(self._log())):
            if self.process.poll() is not None:
                raise self._failure(f"ended with {self.process.returncode}")
            if time.monotonic() > deadline:
                raise self._kill(self.process, "start")
            time.sleep(0.01)
        self.bootstrap, self.registry, console = ready.groups()
        self._use_console(console)

    def _use_console(self, url: str) -> None:
        parts = urlsplit(url)
        token = parse_qs(parts.query).get("token")
        self.console = parts.netloc
        self._headers = {"Authorization": f"Bearer {token[0]}"} if token else {}

    def _ask(self, method: str, path: str, body: str = "", wait: float = 0) -> dict[str, Any]:
        try:
            with closing(HTTPConnection(self.console, timeout=self._timeout + wait)) as connection:
                connection.request(method, path, body.encode() or None, self._headers)
                response = connection.getresponse()
                text = response.read().decode(errors="replace")
        except (OSError, HTTPException) as error:
            if self.process:
                # If the brokers are exiting, their log explains more than the socket error.
                with suppress(subprocess.TimeoutExpired):
                    raise self._failure(f"ended with {self.process.wait(2)}") from None
            raise self._error(f"no response from the console at {self.console} to {method} {path}: {error}") from None
        with suppress(ValueError, KeyError, TypeError):
            result: dict[str, Any] = json.loads(text)
            if response.status == 200:
                return result
            raise self._error(result["error"])
        raise self._error(f"HTTP {response.status}: {text}")

    def _log(self) -> str:
        with open(self.report or os.devnull, encoding="utf-8", errors="replace") as report:
            return report.read()

    def _kill(self, process: subprocess.Popen[bytes], action: str) -> RuntimeError:
        process.kill()
        process.wait()
        return self._failure(f"did not {action} within {self._timeout} s (TRIBUNAL_TIMEOUT)")

    def _failure(self, what: str) -> RuntimeError:
        return self._error("\n".join([f"`tribunal serve` {what}:", *self._log().splitlines()[-10:]]))

    def _error(self, message: str) -> RuntimeError:
        return RuntimeError(f"{message}\nreport of the brokers: {self.report}" if self.report else message)


def _world(flags: list[str]) -> str:
    """The value of `--world`, or else of TRIBUNAL_WORLD. It is empty for brokers in one process."""
    found = re.search(r"(?:^| )--world[ =](\S*)", " ".join(flags))
    return found[1] if found else os.environ.get("TRIBUNAL_WORLD", "")


def _seconds(duration: str) -> float:
    """A duration such as `30s` in seconds, or 0 if it is malformed: the console then rejects it."""
    units = {"ns": 1e-9, "us": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600}
    found = re.fullmatch(r"(\d+\.?\d*)\s*([a-z]+)", duration.strip().replace("_", ""))
    return float(found[1]) * units.get(found[2], 0) if found else 0
