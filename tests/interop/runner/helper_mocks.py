"""Checks a test helper against a mock console and a mock `tribunal serve`: attach mode, flags, HTTP errors and timeouts."""

import json
import re
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

from cluster import Failed

# The requests of a test in ../probes.
CALLS = [
    ("POST", "/faults", "pause = { broker = 1 }"), ("DELETE", "/faults", ""), ("GET", "/wait", "leader a&b/0"), ("GET", "/state", ""),
]


class Handler(BaseHTTPRequestHandler):
    def respond(self):
        url = urlsplit(self.path)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        content = json.loads(body) if url.path == "/attach" else parse_qs(url.query).get("until", [body])[0]
        self.server.requests.append((self.command, url.path, content))
        response = self.server.response if self.headers["Authorization"] == "Bearer abc" else (403, '{"error": "no token"}')
        if response == "close":
            return
        status, text = (200, "{}") if response == "stall" else response
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.send_header("Connection", "close")
        self.end_headers()
        if response == "stall":
            self.rfile.read()
        else:
            self.wfile.write(text.encode())

    do_GET = do_POST = do_DELETE = respond

    def log_message(self, *_):
        pass


@contextmanager
def mock_console():
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield server
        finally:
            server.shutdown()


def check(run, folder):
    """`run(passes, pattern, **environment)` runs one framework's probe in `folder`."""
    serve, arguments = folder / "serve", folder / "arguments"

    def require(actual, expected):
        if actual != expected:
            raise Failed(f"{folder.name}: expected {expected}, got {actual}")

    with mock_console() as console:
        address = f"127.0.0.1:{console.server_port}"
        url, registry = f"http://{address}/?token=abc", f"http://{address}/registry"
        ready = f"echo 'ready: 1 broker in 0.1 s, bootstrap.servers={address}, schema.registry.url={registry}, console={url}' >&2"
        attach = {"TRIBUNAL_CONSOLE": url, "TRIBUNAL_BOOTSTRAP": address, "SCHEMA_REGISTRY_URL": registry}

        def case(error, response=(200, '{"done": "", "brokers": []}'), script=f"{ready}; exec cat", **environment):
            console.response, console.requests = response, []
            serve.write_text(f"#!/bin/sh\necho \"$@\" >>arguments\n{script}\n")
            serve.chmod(0o755)
            defaults = {"TRIBUNAL": str(serve), "FLAGS": "", "WANT_BOOTSTRAP": address, "WANT_REGISTRY": registry}
            run(not error, error, **defaults | environment)
            return console.requests

        flags = ["--brokers", "3", "--create=orders:3:3", '--config=a="b\\c"']
        require(case("", FLAGS=" ".join(flags), **attach), [("POST", "/attach", flags), *CALLS])
        require(case("", **attach | {"SCHEMA_REGISTRY_URL": "", "WANT_REGISTRY": ""})[0], ("POST", "/attach", []))
        case("too few brokers", (400, '{"error": "too few brokers"}'), **attach)
        case("and TRIBUNAL_BOOTSTRAP to the brokers", **attach | {"TRIBUNAL_BOOTSTRAP": ""})
        case(r"no response from the console at \S+ to POST /attach", "stall", TRIBUNAL_TIMEOUT="1", **attach)
        require(arguments.exists(), False)

        require(case("", FLAGS="--listen=127.0.0.1:0 --console 127.0.0.1:0"), CALLS)
        require([arguments.read_text().count(flag) for flag in ("--listen", "--console", "--world")], [1, 1, 0])
        for own, world in (("", "processes"), ("--world kafka:4.1.1", "kafka:4.1.1")):
            arguments.unlink()
            case("", FLAGS=own, TRIBUNAL_WORLD="processes")
            require(re.findall(r"--world[ =](\S+)", arguments.read_text()), [world])
        case("HTTP 502: bad gateway", (502, "bad gateway"))
        case(r"no response from the console at \S+ to POST /faults", "close")
        # A helper must send a line, because a forked child can keep the pipe open.
        case(r"ended with .*77", script=f"{ready}; read -r line && exit 77")
        case("did not start within 1 s", script="exec cat", TRIBUNAL_TIMEOUT="1")
        case("did not stop within 5 s", script=f"{ready}; exec sleep 600", TRIBUNAL_TIMEOUT="5")
        case(r"ended with .*100:\n.*\n.*lost-write", script=f"{ready}; read -r line; echo lost-write >&2; exit 100")
        case(r"ended with .*1:\n.*error: no luck\n.*report of the brokers: ", script="echo 'error: no luck' >&2; exit 1")
        case("missing.*; set TRIBUNAL to the path of `tribunal`", TRIBUNAL=str(folder / "missing"))
        case("TRIBUNAL_TIMEOUT is `soon`", TRIBUNAL_TIMEOUT="soon")
