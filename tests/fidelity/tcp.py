"""Runs the same programs in the simulator and between network namespaces: tcp.py TRIBUNAL WORK [CASE…|FIRST..END].

It needs root, iproute2, nftables, and an idle computer, because a late probe on Linux can fall on the other side of a fault's end.
One side is measured, and the other meets the faults. A range of seeds draws cases with socket options and longer faults.
The results must agree, the times within a quarter, and the bytes that a connection holds within a factor of three.
"""

import itertools
import json
import os
import shutil
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/interop/runner"))

from rotation import todays

TRIBUNAL, WORK = (Path(one).resolve() for one in sys.argv[1:3])
PEER = [sys.executable, "-S", str(Path(__file__).with_name("peer.py").resolve())]
ACTS_AT, SLACK = 2, 0.7
STARTING = threading.Lock()
NETS = {"client": "192.0.2", "server": "198.51.100"}
# The behaviour of the measured side, and that of its peer.
STAGES = [
    ("connect", "deaf"),
    ("closed-port", "deaf"),
    ("request", "echo"),
    ("request", "deaf"),
    ("user-timeout", "echo"),
    ("keep-alive", "deaf"),
    ("fill", "deaf"),
    ("shut-down", "echo"),
    ("read", "close"),
    ("read", "abort"),
]
# Each fault has its start and its end. "out" drops the packets from the peer, and "in" those to it.
FAULTS = {
    "none": [],
    "cut": [("both", 1.5, 4.3)],
    "long-cut": [("both", 1.5, 99)],
    "cut-out": [("out", 1.5, 4.3)],
    "cut-in": [("in", 1.5, 4.3)],
    "loss": [("loss", 1.5, 4.3)],
    "kill": [("kill", 1.5, 4.3)],
    "kill-in-cut": [("out", 1.5, 4.3), ("kill", 3.3, 3.8)],
    "power": [("power", 1.5, 4.3)],
    "power-in-cut": [("out", 1.5, 3.8), ("power", 3.3, 4.3)],
}


def drawn(seed: int) -> tuple[dict[str, str], list[tuple[str, float, float]], int]:
    """Faults end, and timeouts expire, well between two retransmissions of data and of a SYN."""
    draws = Random(seed)
    order = draws.sample(list(NETS), 2)
    user = f",TCP_USER_TIMEOUT={draws.choice([5500, 10500])}"
    keep_alive = f",SO_KEEPALIVE=1,TCP_KEEPIDLE={draws.choice([3, 5])},TCP_KEEPINTVL=5,TCP_KEEPCNT={draws.choice([1, 2, 9])}"
    buffers = f"count,SO_SNDBUF={draws.choice([8192, 32768, 200_000])}", "deaf" + draws.choice(["", ",SO_RCVBUF=8192", ",SO_RCVBUF=100000"])
    own, peer = draws.choice(
        [
            ("connect" + draws.choice(["", user, ",TCP_SYNCNT=1", ",TCP_SYNCNT=2"]), "deaf"),
            ("request" + draws.choice(["", user, keep_alive]), "echo"),
            ("request", "echo"),
            ("read" + keep_alive, "deaf"),
            ("read", draws.choice(["close", "send-close", "send-twice,TCP_CORK=1"])),
            (draws.choice(["read-twice", "read-early,SO_RCVLOWAT=2"]), "send-twice,TCP_NODELAY=1"),
            (f"send-close,SO_LINGER={draws.choice([5, 20])}", "deaf"),
            ("fill" + user, "deaf"),
            buffers,
        ]
    )
    order = list(NETS) if own.startswith("connect") else order
    step, kind = draws.randrange(4), draws.choice(["both", "both", "in", "out", "power", "none"])
    ends = [ACTS_AT + seconds for seconds in (2.3, 4.6, 9.2, 18.5, 37)]
    faults = [] if kind == "none" or own.startswith(("count", "fill")) else [(kind, 1.5, ends[step])]
    if faults and kind != "power" and step < 3 and draws.random() < 0.3:
        faults.append((draws.choice(["both", "in", "out"]), round(ends[step] + 0.3, 1), ends[step + 1]))
    return dict(zip(order, (own, peer), strict=True)), faults, 40


def result(folder, side, limit):
    file = folder / f"{side}.result"
    what, at, held = file.read_text().split() if file.exists() else ("waits", limit, 0)
    return ("waits", limit, 0) if float(at) >= limit else (what, round(max(0, float(at) - ACTS_AT), 2), int(held))


def agree(linux: tuple[str, float, int], ours: tuple[str, float, int]) -> bool:
    times, held = sorted([linux[1], ours[1]]), sorted([linux[2], ours[2]])
    return linux[0] == ours[0] and (held[1] <= 3 * held[0] if held[1] else times[1] <= 1.25 * times[0] + SLACK)


def simulated(folder, sides, faults, limit):
    own, peer = sides
    actions = {
        "loss": f'process = {{ of = "app:{peer}", packet_loss = 99 }}',
        "kill": f'crash = {{ broker = "app:{peer}" }}',
        "power": f'crash = {{ broker = "app:{peer}", power = "lost" }}',
    }
    text = f'name = "tcp"\nduration = "{limit + 1}s"\ncluster = {{ defaults = "short", fault_atlas = true, brokers = 1 }}\n'
    for side, behaviour in sides.items():
        text += f'[[app]]\nname = "{side}"\ncommand = {json.dumps([*PEER, side, behaviour, "server"])}\nready = ["true"]\n'
    for kind, start, end in faults:
        cut = f'partition = {{ groups = [["app:{peer}"], ["app:{own}"]], direction = "{kind}" }}'
        text += f'[[fault]]\nat = "{start * 1000:.0f}ms"\nfor = "{(min(end, limit) - start) * 1000:.0f}ms"\n{actions.get(kind, cut)}\n'
    (folder / "s.toml").write_text(text)
    command = [TRIBUNAL, "run", "s.toml", "--deterministic", "--seed", "0", "--no-report"]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert (folder / f"{own}.started").exists(), done
    return result(folder, own, limit)


class Network:
    """Two hosts and a router that drops packets. A host that loses power returns as a new namespace."""

    def __init__(self, folder, sides):
        self.folder, self.sides, self.processes = folder, sides, {}
        self.router = f"tcp-{os.getpid()}-{folder.name}"
        self.shell(f"ip netns add {self.router}; ip netns exec {self.router} sysctl -qw net.ipv4.ip_forward=1")

    def shell(self, script):
        subprocess.run(["sh", "-ec", script], check=True)

    def boot(self, side):
        host, net = f"{self.router}-{side}", NETS[side]
        self.shell(f"""ip netns add {host}; ip -n {self.router} link add {side} up type veth peer eth netns {host}
            ip -n {self.router} addr add {net}.1/24 dev {side}
            ip -n {host} addr add {net}.2/24 dev eth; ip -n {host} link set eth up; ip -n {host} route add default via {net}.1
            # The simulator is Linux 5.15, which doubles the timeout of a SYN from the first one on.
            ip netns exec {host} sysctl -qew net.ipv4.tcp_syn_linear_timeouts=0""")

    def start(self, side):
        command = ["ip", "netns", "exec", f"{self.router}-{side}", *PEER, side, self.sides[side], f"{NETS['server']}.2"]
        self.processes[side] = subprocess.Popen(command, cwd=self.folder, env={**os.environ, "READS_START": ""}, stdin=subprocess.PIPE, bufsize=0)

    def begin(self) -> float:
        """Starts both sides. Returns the moment from which they and the faults count."""
        for step, side in itertools.product((self.boot, self.start), self.sides):
            step(side)
        while not all((self.folder / f"{side}.started").exists() or process.poll() for side, process in self.processes.items()):
            time.sleep(0.01)
        began = time.monotonic()
        for process in self.processes.values():
            process.stdin.write(f"{began}\n".encode())
        return began

    def kill(self, side):
        self.processes[side].kill()
        self.processes[side].wait()

    def change(self, kind, begins):
        own, peer = self.sides
        senders = {"out": [peer], "in": [own], "kill": []}.get(kind, [own, peer])
        rules = "".join(f"iifname {one} drop;" for one in senders)
        table = f"table ip f_{kind} {{ chain c {{ type filter hook prerouting priority 0; {rules} }}; }}"
        if not begins and kind in ("kill", "power"):
            self.start(peer)
        self.shell(f"ip netns exec {self.router} nft '{table if begins else f'delete table ip f_{kind}'}'")
        if begins and kind in ("kill", "power"):
            self.kill(peer)
        if begins and kind == "power":
            self.shell(f"ip -n {self.router} link del {peer}; ip netns del {self.router}-{peer}")
            self.boot(peer)

    def remove(self):
        for side in self.processes:
            self.kill(side)
        for name in ("", "-client", "-server"):
            subprocess.run(["ip", "netns", "del", self.router + name], check=False)


def real(folder, sides, faults, limit):
    network = Network(folder, sides)
    try:
        # Starts that come together would delay each other.
        with STARTING:
            began = network.begin()
        for at, kind, begins in sorted((at, kind, at == times[0]) for kind, *times in faults for at in times if at < limit):
            time.sleep(max(0, began + at - time.monotonic()))
            network.change(kind, begins)
        time.sleep(began + limit - time.monotonic())
        return result(folder, next(iter(sides)), limit)
    finally:
        network.remove()


def main():
    shutil.rmtree(WORK, ignore_errors=True)
    cases = {
        f"{order[0]}-{'-'.join(stage)}-{fault}": (dict(zip(order, stage, strict=True)), FAULTS[fault], 12)
        for order, stage, fault in itertools.product(itertools.permutations(NETS), STAGES, FAULTS)
        if order[0] == "client" or stage not in STAGES[:2]
    }
    if sys.argv[3:] and ".." in sys.argv[3]:
        cases = {str(seed): drawn(seed) for seed in range(*map(int, sys.argv[3].split("..")))}
    else:
        cases = {name: cases[name] for name in sys.argv[3:] or todays(cases)}
    on_linux, wrong = {}, 0
    # The threads mostly wait, and must wake on time.
    with ThreadPoolExecutor(64, initializer=os.nice, initargs=(-10,)) as pool:
        for name, case in cases.items():
            (WORK / name / "simulated").mkdir(parents=True)
            on_linux[name] = pool.submit(real, WORK / name, *case)
    for name, case in cases.items():
        linux, ours = on_linux[name].result(), simulated(WORK / name / "simulated", *case)
        if not agree(linux, ours):
            wrong += 1
            print(f"{name} {case[:2]}: {linux} on Linux, {ours} in the simulator")
    print(f"{len(cases) - wrong} passed, {wrong} failed")
    return bool(wrong)


sys.exit(main())
