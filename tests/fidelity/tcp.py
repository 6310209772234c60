"""Runs the same programs in the simulator and between network namespaces: tcp.py TRIBUNAL WORK [CASE…].

It needs root, iproute2, nftables, and an idle computer, because a late probe on Linux can fall on the other side of a fault's end.
One side is measured, and the other meets the faults. Their results must agree, and their times within a factor of two.
"""

import itertools
import json
import os
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/interop/runner"))

from rotation import todays

TRIBUNAL, WORK = (Path(one).resolve() for one in sys.argv[1:3])
PEER = [sys.executable, "-S", str(Path(__file__).with_name("peer.py").resolve())]
ACTS_AT, END, SLACK = 2, 12, 0.3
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


def result(folder, side):
    file = folder / f"{side}.result"
    what, at = file.read_text().split() if file.exists() else ("waits", END)
    return ("waits", END) if float(at) >= END else (what, round(max(0, float(at) - ACTS_AT), 2))


def simulated(folder, sides, faults):
    own, peer = sides
    actions = {
        "loss": f'process = {{ of = "app:{peer}", packet_loss = 99 }}',
        "kill": f'crash = {{ broker = "app:{peer}" }}',
        "power": f'crash = {{ broker = "app:{peer}", power = "lost" }}',
    }
    text = f'name = "tcp"\nduration = "{END + 1}s"\ncluster = {{ brokers = 1 }}\n'
    for side, behaviour in sides.items():
        text += f'[[app]]\nname = "{side}"\ncommand = {json.dumps([*PEER, side, behaviour, "server"])}\nready = ["true"]\n'
    for kind, start, end in faults:
        cut = f'partition = {{ groups = [["app:{peer}"], ["app:{own}"]], direction = "{kind}" }}'
        text += f'[[fault]]\nat = "{start * 1000:.0f}ms"\nfor = "{(min(end, END) - start) * 1000:.0f}ms"\n{actions.get(kind, cut)}\n'
    (folder / "s.toml").write_text(text)
    command = [TRIBUNAL, "run", "s.toml", "--deterministic", "--seed", "0", "--no-report"]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert (folder / f"{own}.started").exists(), done
    return result(folder, own)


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
            ip -n {host} addr add {net}.2/24 dev eth; ip -n {host} link set eth up; ip -n {host} route add default via {net}.1""")

    def start(self, side):
        command = ["ip", "netns", "exec", f"{self.router}-{side}", *PEER, side, self.sides[side], f"{NETS['server']}.2"]
        self.processes[side] = subprocess.Popen(command, cwd=self.folder)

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


def real(folder, sides, faults):
    network = Network(folder, sides)
    try:
        for step, side in itertools.product((network.boot, network.start), sides):
            step(side)
        began = time.monotonic()
        for at, kind, begins in sorted((at, kind, at == times[0]) for kind, *times in faults for at in times if at < END):
            time.sleep(max(0, began + at - time.monotonic()))
            network.change(kind, begins)
        time.sleep(began + END - time.monotonic())
        return result(folder, next(iter(sides)))
    finally:
        network.remove()


def main():
    shutil.rmtree(WORK, ignore_errors=True)
    cases = {
        f"{order[0]}-{'-'.join(stage)}-{fault}": (dict(zip(order, stage, strict=True)), FAULTS[fault])
        for order, stage, fault in itertools.product(itertools.permutations(NETS), STAGES, FAULTS)
        if order[0] == "client" or stage not in STAGES[:2]
    }
    cases = {name: cases[name] for name in sys.argv[3:] or todays(cases)}
    on_linux, wrong = {}, 0
    with ThreadPoolExecutor(64) as pool:
        for name, case in cases.items():
            (WORK / name / "simulated").mkdir(parents=True)
            on_linux[name] = pool.submit(real, WORK / name, *case)
            # Starts that come together would delay each other.
            time.sleep(0.3)
    for name, case in cases.items():
        linux, ours = on_linux[name].result(), simulated(WORK / name / "simulated", *case)
        if linux[0] != ours[0] or max(linux[1], ours[1]) > 2 * min(linux[1], ours[1]) + SLACK:
            wrong += 1
            print(f"{name}: {linux} on Linux, {ours} in the simulator")
    print(f"{len(cases) - wrong} passed, {wrong} failed")
    return bool(wrong)


sys.exit(main())
