"""The differential test of schema registries: ours and Apicurio's get the same requests, and their answers are compared.

As a program, it runs Apicurio's for `tribunal bench registry`. It prints {"pid", "address"} and ends with SIGTERM.
"""

import fnmatch
import http.client
import itertools
import json
import random
import signal
import subprocess
import tempfile
import time
import tomllib
import urllib.parse
from pathlib import Path

import registry_features
import registry_schemas
from cluster import Failed, end_in_order, free_ports
from places import HERE, INSTALLED

LIST = HERE / "registry-differences.toml"
HOME = INSTALLED / "apicurio"
# The registry starts in 12 s on a machine with nothing else to do.
PATIENCE = 120
# Apicurio 3.3.3 at times logs an answer that never arrives, while all of its threads idle. The request has taken effect, so
# only the whole comparison can be repeated, with new registries.
ATTEMPTS = 4
# The seconds for which an answer may take.
ANSWER_PATIENCE = 45
# The judge sends few requests, so that one compiler is enough.
BRIEF = ["-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
JSON = {"Content-Type": "application/vnd.schemaregistry.v1+json"}
LEVELS = ["NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"]


class Unanswered(Failed):
    """Apicurio has left a request without an answer. That says nothing of our registry."""


class Apicurio:
    """Apicurio Registry, which keeps everything in memory."""

    def __init__(self, folder, flags=()):
        folder.mkdir(parents=True)
        self.log = folder / "apicurio.log"
        (port, management) = free_ports(2)
        self.address = ("127.0.0.1", port, "/apis/ccompat/v7")
        command = ["java", *flags, f"-Dquarkus.http.port={port}", "-Dquarkus.http.host=127.0.0.1",
                   f"-Dquarkus.management.port={management}", "-Dquarkus.management.host=127.0.0.1",
                   "-jar", HOME / "app/quarkus-run.jar"]
        with self.log.open("w") as log:
            self.process = subprocess.Popen([*map(str, command)], stdout=log, stderr=log, cwd=folder)

    def __enter__(self):
        until = time.monotonic() + PATIENCE
        while True:
            try:
                if Side(self.address).ask("GET", "/subjects")[0] == 200:
                    return self
            except OSError:
                pass
            if self.process.poll() is not None or time.monotonic() > until:
                self.__exit__()
                raise Failed(f"Apicurio Registry did not start: {self.log}")
            time.sleep(0.2)

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


class Side:
    """A connection to a registry."""

    def __init__(self, address):
        host, port, self.prefix = address
        self.connection = http.client.HTTPConnection(host, port, timeout=ANSWER_PATIENCE)

    def ask(self, method, path, body=None):
        """The status, and the body as a value."""
        text = body if body is None or isinstance(body, str) else json.dumps(body)
        self.connection.request(method, self.prefix + path, text, JSON)
        answer = self.connection.getresponse()
        text = answer.read().decode()
        try:
            return answer.status, json.loads(text) if text else None
        except ValueError:
            return answer.status, text


class Both:
    """The two registries, and the differences that were seen."""

    def __init__(self, ours, theirs):
        self.ours, self.theirs = Side(ours), Side(theirs)
        self.seen = {}
        self.requests = 0
        # Ids of schemas: each of ours belongs to one of theirs.
        self.ids, self.back = {}, {}

    def ask(self, what, method, path, body=None, view=None):
        """Sends a request to both, and compares. Returns whether both have done the same.

        `view` makes a good answer comparable. It gets the body, and a function that turns an id of that side into ours.
        """
        self.requests += 1
        theirs = path
        if isinstance(path, tuple):
            path, theirs = path
        ours = self.ours.ask(method, path, body)
        try:
            theirs = self.theirs.ask(method, theirs, body)
        except TimeoutError:
            raise Unanswered(f"Apicurio Registry did not answer {method} {theirs} in {ANSWER_PATIENCE} s") from None
        if view and ours[0] == theirs[0] == 200:
            ours, theirs = (200, view(ours[1], int)), (200, view(theirs[1], self.back.get))
        said = [self.outcome(*ours), self.outcome(*theirs)]
        if said[0] == said[1] == "200":
            for part in self.unlike(ours[1], theirs[1]):
                self.seen.setdefault((what, f"other {part}", ""), f"{method} {path} {body}: {ours[1]} and {theirs[1]}")
            return True
        if said[0] != said[1]:
            self.seen.setdefault((what, *said), f"{method} {path} {body}: {ours[1]} and {theirs[1]}")
        return ours[0] == theirs[0]

    @staticmethod
    def outcome(status, body):
        if status != 200:
            return f"{status} {body.get('error_code') if isinstance(body, dict) else ''}".strip()
        if isinstance(body, dict) and "is_compatible" in body:
            return "compatible" if body["is_compatible"] else "incompatible"
        return "200"

    def unlike(self, ours, theirs):
        """The parts of two good answers that differ."""
        if not isinstance(ours, dict) or not isinstance(theirs, dict):
            same = sorted(ours, key=str) == sorted(theirs, key=str) if isinstance(ours, list) and isinstance(theirs, list) else ours == theirs
            return [] if same else ["answer"]
        found = []
        if "id" in ours and "id" in theirs:
            pair = ours["id"], theirs["id"]
            if (self.ids.setdefault(*pair), self.back.setdefault(*reversed(pair))) != (pair[1], pair[0]):
                found.append("id")
        # What one of them does not tell is not compared.
        for key in ["subject", "version", "compatibility", "compatibilityLevel", "mode", "references"]:
            if key in ours and key in theirs and ours[key] != theirs[key]:
                found.append(key)
        if "schema" in ours and "schema" in theirs and ours.get("schemaType", "AVRO") != "PROTOBUF":
            if simple(json.loads(ours["schema"])) != simple(json.loads(theirs["schema"])):
                found.append("schema")
        return found


def simple(schema):
    """An Avro schema without the object around a primitive type, which Java leaves out too."""
    if isinstance(schema, dict):
        return schema["type"] if [*schema] == ["type"] and isinstance(schema["type"], str) else {
            key: simple(value) for key, value in schema.items()}
    return [*map(simple, schema)] if isinstance(schema, list) else schema


def evolve(both, rng):
    """Every change of a schema, at the levels that look in each direction."""
    changes = registry_schemas.changes(rng)
    for number, (kind, _, old, _) in enumerate(changes):
        both.ask(f"register {kind}", "POST", f"/subjects/evolve-{number}/versions", {"schema": old, "schemaType": kind})
    for level in ["FORWARD", "BACKWARD"]:
        both.ask("set global level", "PUT", "/config", {"compatibility": level})
        for number, (kind, what, _, new) in enumerate(changes):
            both.ask(f"{level} {kind}: {what}", "POST", f"/compatibility/subjects/evolve-{number}/versions/latest",
                     {"schema": new, "schemaType": kind})


def wander(both, rng, steps):
    """Random requests about a few subjects. Where only one registry has made a change, others follow."""
    generation = itertools.count()
    schemas = registry_schemas.some()

    def fresh():
        kinds = ["AVRO", "AVRO", *registry_schemas.TYPES]
        return [(f"wander-{next(generation)}-{name}", rng.choice(kinds)) for name in ["a-value", "b c", "d/é-key"]]

    subjects = fresh()
    for _ in range(steps):
        # Apicurio cannot compare schemas of several types, so each subject has one.
        name, kind = rng.choice(subjects)
        subject = urllib.parse.quote(name, safe="")
        version = rng.choice(["1", "1", "2", "3", "latest", "latest", "-1", "0", "x", "99999999999"])
        body = {"schema": rng.choice(schemas[kind]), "schemaType": kind}
        if kind == "AVRO" and rng.random() < 0.5:
            del body["schemaType"]
        number = rng.choice([*both.ids, 4_000_000])
        ids = [f"/schemas/ids/{number}", f"/schemas/ids/{both.ids.get(number, number)}"]
        level = rng.choice([*LEVELS, *LEVELS, "backward", "SIDEWAYS", ""])
        flag = rng.choice(["", "", "?deleted=true", "?deleted=false", "?permanent=true"])
        what, method, path, content = rng.choice([
            ("register", "POST", f"/subjects/{subject}/versions", body),
            ("register", "POST", f"/subjects/{subject}/versions", body),
            ("register", "POST", f"/subjects/{subject}/versions", body),
            ("look up", "POST", f"/subjects/{subject}", body),
            ("malformed", "POST", f"/subjects/{subject}/versions", rng.choice(registry_schemas.MALFORMED)),
            ("versions", "GET", f"/subjects/{subject}/versions{flag}", None),
            ("version", "GET", f"/subjects/{subject}/versions/{version}{flag}", None),
            ("text", "GET", f"/subjects/{subject}/versions/{version}/schema", None),
            ("referenced by", "GET", f"/subjects/{subject}/versions/{version}/referencedby", None),
            ("id", "GET", tuple(ids), None),
            ("subjects of id", "GET", tuple(f"{path}/subjects" for path in ids), None),
            ("versions of id", "GET", tuple(f"{path}/versions" for path in ids), None),
            ("delete version", "DELETE", f"/subjects/{subject}/versions/{version}{flag}", None),
            ("delete subject", "DELETE", f"/subjects/{subject}{flag}", None),
            ("set level", "PUT", f"/config/{subject}", {"compatibility": level}),
            ("level", "GET", f"/config/{subject}{rng.choice(['', '?defaultToGlobal=true'])}", None),
            ("delete level", "DELETE", f"/config/{subject}", None),
            ("global level", "GET", "/config", None),
            ("mode", "GET", "/mode", None),
            ("types", "GET", "/schemas/types", None),
            ("check", "POST", f"/compatibility/subjects/{subject}/versions/{version}", body),
        ])
        alike = both.ask(what, method, path, content)
        # Apicurio does not return to the global level.
        if method != "GET" and not alike or what == "delete level":
            subjects = fresh()


def judge(ours, folder, seed, steps=1_500):
    """Fails for each difference that is not listed, and at seed 1 for each listed one that does not occur."""
    differences = tomllib.loads(LIST.read_text())["difference"]
    listed = {(each["request"], each["ours"], each["theirs"]): "rare" in each for each in differences}
    host, port = ours.removeprefix("http://").split(":")
    rng = random.Random(seed)
    with Apicurio(folder, BRIEF) as oracle:
        both = Both((host, int(port), ""), oracle.address)
        evolve(both, rng)
        wander(both, rng, steps)
        registry_features.compare(both)

    def is_like(seen, entry):
        return all(map(fnmatch.fnmatchcase, seen, entry))

    new = [f"{' | '.join(seen)}\n    {example}"[:600] for seen, example in both.seen.items()
           if not any(is_like(seen, entry) for entry in listed)]
    gone = [" | ".join(entry) for entry, is_rare in listed.items()
            if not is_rare and not any(is_like(seen, entry) for seen in both.seen)]
    # An entry that stands for many changes of a schema says how many, so that it hides no verdict that changes.
    for each in filter(lambda each: "count" in each, differences):
        entry = each["request"], each["ours"], each["theirs"]
        met = [seen[0] for seen in both.seen if is_like(seen, entry)]
        if len(met) != each["count"]:
            new.append(f"{' | '.join(entry)}: {len(met)} requests, not {each['count']}: {', '.join(met)}")
    if new:
        raise Failed(f"{len(new)} differences are not in {LIST.name}:\n" + "\n".join(new))
    if gone and seed == 1:
        raise Failed(f"{len(gone)} differences of {LIST.name} do not occur any more:\n" + "\n".join(gone))
    print(f"registry: Apicurio Registry answers {both.requests} requests alike, but for {len(listed)} known differences")


def main():
    end_in_order()
    with tempfile.TemporaryDirectory(prefix="tribunal-bench-") as name, Apicurio(Path(name) / "apicurio") as oracle:
        host, port, prefix = oracle.address
        print(json.dumps({"pid": oracle.process.pid, "address": f"{host}:{port}{prefix}"}), flush=True)
        signal.pause()


if __name__ == "__main__":
    main()
