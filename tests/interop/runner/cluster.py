"""Clusters on loopback that are judged: ours and Apache Kafka's."""

import contextlib
import random
import shutil
import signal
import socket
import subprocess
import sys
import time
import uuid

from places import JARS, SHORT, TRIBUNAL, java

# How long a cluster may take to get ready, in seconds, on a machine that does other things.
READY = 90
# How long an orderly shutdown may take, in seconds.
STOP = 30


class Failed(Exception):
    """A judge's verdict, or a cluster that does not start."""


def end_in_order() -> None:
    """Lets SIGTERM stop all started processes, as Ctrl-C does."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by SIGTERM"))
    # A background job of a shell ignores SIGINT. Kafka would inherit that, and `Cluster.stop` could not stop it.
    signal.signal(signal.SIGINT, signal.default_int_handler)


# Ports that the system does not assign by itself, so that a killed broker finds its port free when it restarts.
PORTS = range(12_000, 32_000)
given = set()


def free_ports(count):
    """Consecutive ports that are free now and belong to no other cluster of this program."""
    while True:
        first = random.choice(PORTS)
        ports = range(first, first + count)
        if given.isdisjoint(ports) and all(map(is_free, ports)):
            given.update(ports)
            return list(ports)


def is_free(port):
    """Whether the port is free."""
    with contextlib.suppress(OSError), socket.socket() as probe:
        probe.bind(("127.0.0.1", port))
        return True
    return False


class Cluster:
    """Broker processes with their folders. `with` starts and stops them."""

    def __init__(self, folder):
        self.folder = folder
        self.processes = {}
        # The length of each log at the start of its process.
        self.said_before = {}
        folder.mkdir(parents=True, exist_ok=True)

    def commands(self):
        """The command of each process, by node id."""
        raise NotImplementedError

    def bootstrap_of(self, node):
        """The address at which the process listens."""
        raise NotImplementedError

    @property
    def bootstrap(self):
        return ",".join(self.bootstrap_of(node) for node in self.commands())

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *_):
        self.stop()

    def start(self):
        for node in self.commands():
            self.start_node(node, wait=False)
        self.wait_ready()

    def start_node(self, node, wait=True):
        with open(self.folder / f"{node}.log", "ab") as log:
            self.said_before[node] = log.tell()
            self.processes[node] = subprocess.Popen(self.commands()[node], stdout=log, stderr=log,
                                                    stdin=subprocess.DEVNULL)
        if wait:
            self.wait_ready([node])

    def is_ready(self, node):
        """Whether the process accepts connections; the clients wait for leaders themselves."""
        host, port = self.bootstrap_of(node).rsplit(":", 1)
        with contextlib.suppress(OSError), socket.create_connection((host, int(port)), 1):
            return True
        return False

    def wait_ready(self, nodes=None):
        """Waits until the processes are ready."""
        deadline = time.monotonic() + READY
        for node in nodes or self.commands():
            while not self.is_ready(node):
                if self.processes[node].poll() is not None:
                    raise Failed(f"{node} ended with {self.processes[node].returncode}:\n{self.log_of(node)}")
                if time.monotonic() > deadline:
                    raise Failed(f"{node} is not ready after {READY} s:\n{self.log_of(node)}")
                time.sleep(0.02)

    def log_of(self, node):
        """The end of a process's log."""
        return (self.folder / f"{node}.log").read_text(errors="replace")[-4_000:]

    def kill(self, node):
        """Kills a process by SIGKILL."""
        self.processes[node].kill()
        self.processes[node].wait()

    def memory(self):
        """Resident memory of each process, in MiB."""
        def resident(process):
            with open(f"/proc/{process.pid}/status", encoding="ascii") as status:
                return int(next(line for line in status if line.startswith("VmRSS")).split()[1]) / 1024
        return [resident(process) for process in self.processes.values()]

    def stop(self):
        """Stops every process in an orderly way. Fails if one does not stop."""
        running = {node: process for node, process in self.processes.items() if process.poll() is None}
        for process in running.values():
            process.send_signal(signal.SIGINT)
        late = []
        for node, process in running.items():
            try:
                process.wait(STOP)
            except subprocess.TimeoutExpired:
                late.append(node)
                self.kill(node)
        if late:
            raise Failed(f"{late} did not end within {STOP} s of SIGINT:\n{self.log_of(late[0])}")


class Tribunal(Cluster):
    """Our brokers: several in one process, as `tribunal serve --brokers`."""

    def __init__(self, folder, brokers=3, flags=()):
        super().__init__(folder)
        self.brokers, self.flags = brokers, list(flags)
        self.ports = free_ports(brokers)
        if not TRIBUNAL.exists():
            raise Failed(f"{TRIBUNAL} is not there: cargo build --release")

    def commands(self):
        return {"serve": [str(TRIBUNAL), "serve", "--brokers", str(self.brokers), "--data", str(self.folder / "data"),
                          "--listen", f"127.0.0.1:{self.ports[0]}", *self.flags]}

    def bootstrap_of(self, node):
        return ",".join(f"127.0.0.1:{port}" for port in self.ports)

    def is_ready(self, node):
        """Whether the process has printed that it is ready."""
        with open(self.folder / f"{node}.log", "rb") as log:
            log.seek(self.said_before[node])
            return b"ready: " in log.read()

    @property
    def registry(self):
        """The URL of the schema registry that `--registry` starts."""
        return self.log_of("serve").rsplit("schema.registry.url=", 1)[1].split()[0]


class Registry(Tribunal):
    """Our schema registry alone, on a cluster that runs already."""

    def __init__(self, folder, cluster, port=0, flags=()):
        super().__init__(folder, brokers=0, flags=flags)
        self.cluster, self.port = cluster, port

    def commands(self):
        return {"serve": [str(TRIBUNAL), "registry", "--bootstrap", self.cluster, "--listen", f"127.0.0.1:{self.port}",
                          *self.flags]}

    def wait_for(self, text):
        """Waits until the log has this text."""
        deadline = time.monotonic() + READY
        while text not in (self.folder / "serve.log").read_text(errors="replace"):
            if time.monotonic() > deadline:
                raise Failed(f"{self.folder.name} has not logged `{text}` after {READY} s:\n{self.log_of('serve')}")
            time.sleep(0.02)


class Tribunals(Tribunal):
    """Our brokers, each in a process of its own."""

    def commands(self):
        peers = ",".join(f"{node}@127.0.0.1:{port}" for node, port in enumerate(self.ports, 1))
        return {node: [str(TRIBUNAL), "serve", "--node-id", str(node), "--peers", peers,
                       "--data", str(self.folder / f"data{node}"), "--listen", f"127.0.0.1:{port}", *self.flags]
                for node, port in enumerate(self.ports, 1)}

    def bootstrap_of(self, node):
        return f"127.0.0.1:{self.ports[node - 1]}"


class Kafka(Cluster):
    """Apache Kafka's brokers in combined mode, each in a process of its own."""

    # The settings of every node, except for its addresses and folders. Internal topics are small; the rest is Kafka's default.
    SETTINGS = {
        "process.roles": "broker,controller",
        "controller.listener.names": "CONTROLLER",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name": "PLAINTEXT",
        "offsets.topic.num.partitions": "1",
        "offsets.topic.replication.factor": "1",
        "transaction.state.log.num.partitions": "1",
        "transaction.state.log.replication.factor": "1",
        "transaction.state.log.min.isr": "1",
        "group.initial.rebalance.delay.ms": "0",
    }

    def __init__(self, folder, nodes=1, settings=(), heap="512m", advertised=(), jvm=SHORT, jars=JARS):
        """`advertised` has the ports that clients are told, if they are others."""
        super().__init__(folder)
        self.nodes, self.heap, self.jvm, self.jars = nodes, heap, jvm, jars
        ports = free_ports(2 * nodes)
        self.ports, self.controllers = ports[:nodes], ports[nodes:]
        voters = ",".join(f"{node}@127.0.0.1:{port}" for node, port in enumerate(self.controllers, 1))
        cluster_id = uuid.uuid4().hex[:22]
        for node in range(1, nodes + 1):
            data = self.data_of(node)
            shutil.rmtree(data, ignore_errors=True)
            config = {
                **self.SETTINGS, "node.id": node, "controller.quorum.voters": voters, "log.dirs": data,
                "listeners": f"PLAINTEXT://127.0.0.1:{self.ports[node - 1]},CONTROLLER://127.0.0.1:{self.controllers[node - 1]}",
                **dict(settings),
            }
            if advertised:
                config["advertised.listeners"] = f"PLAINTEXT://127.0.0.1:{advertised[node - 1]}"
            properties = self.properties_of(node)
            properties.write_text("".join(f"{name}={value}\n" for name, value in config.items()))
            done = subprocess.run(java("kafka.tools.StorageTool", "format", "-t", cluster_id, "-c", properties, jars=jars),
                                  capture_output=True, text=True, timeout=READY, check=False)
            if done.returncode:
                raise Failed(f"StorageTool: {done.stdout}{done.stderr}")

    def stop(self):
        """Kills a cluster of several nodes. Its last nodes would wait for more than 30 s for a quorum that has ended, and Kafka's
        shutdown is not judged."""
        if len(self.processes) == 1:
            return super().stop()
        for node in self.processes:
            self.kill(node)
        return None

    def data_of(self, node):
        return self.folder / f"data{node}"

    def properties_of(self, node):
        return self.folder / f"{node}.properties"

    def commands(self):
        return {node: java("kafka.Kafka", self.properties_of(node), heap=self.heap, jvm=self.jvm, jars=self.jars)
                for node in range(1, self.nodes + 1)}

    def bootstrap_of(self, node):
        return f"127.0.0.1:{self.ports[node - 1]}"
