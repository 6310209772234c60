"""A client program that runs for long: its output is in files, and the judge may stop it in many ways."""

import json
import signal
import subprocess
import time

from cluster import Failed


class Program:
    """A running program of a client. `label` names it in messages and names its files."""

    def __init__(self, client, command, folder, label, bootstrap, topic, **options):
        self.client, self.label = client, label
        self.out, self.err = folder / f"{label}.out", folder / f"{label}.err"
        # The part of each file that was parsed, in bytes.
        self.parsed = {}
        self.events = []
        with open(self.out, "w") as out, open(self.err, "w") as err:
            self.process = client.popen(command, bootstrap, topic, out, err, **options)

    def signal(self, number):
        """Sends a signal, and notes it among the events."""
        self.read()
        self.events.append({"at": time.time(), "event": signal.Signals(number).name})
        self.process.send_signal(number)

    def kill(self):
        """Ends the program at once, if it still runs."""
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()

    def wait(self, seconds):
        """Waits for the orderly end of the program."""
        try:
            code = self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            raise Failed(f"{self.label} did not end in {seconds:.0f} s: {self.complaint()}") from None
        # A JVM ends with this code after SIGTERM, however orderly.
        if code not in (0, 128 + signal.SIGTERM):
            raise Failed(f"{self.label} ended with {code}: {self.complaint()}")

    def complaint(self):
        """The end of what the program wrote to standard error."""
        return self.err.read_text(errors="replace")[-2_000:]

    def fresh(self, path):
        """The lines that were printed to a file since the last call."""
        with open(path, "rb") as file:
            file.seek(self.parsed.get(path, 0))
            text = file.read()
        whole = text[:text.rfind(b"\n") + 1]
        self.parsed[path] = self.parsed.get(path, 0) + len(whole)
        return whole.decode(errors="replace").splitlines()

    def parse(self):
        """The events that were printed since the last call."""
        return [json.loads(line) for line in self.fresh(self.out)]

    def read(self):
        """All events so far, in the order of time."""
        if new := self.parse():
            self.events = sorted([*self.events, *new], key=lambda event: event["at"])
        return self.events


def acknowledgements(path):
    """The partition, offset and value of each record in the output of a load. The offset is None if librdkafka has concluded
    from the success of a later batch that the record is in the log."""
    lines = (line.split() for line in path.read_text().splitlines())
    return [(int(partition), None if offset == "None" else int(offset), value) for partition, offset, value in lines]
