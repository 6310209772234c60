"""Makes the same generated system calls on Linux and in the simulator: calls.py TRIBUNAL WORK FIRST COUNT KIND…

| Kind | Calls | On Linux |
|---|---|---|
| options | socket options | a network namespace |
| space | a disk with a few free blocks | tmpfs |
| full | a disk without a free block | ext4 |
| syncs | syncs and synchronous writes on a slow, stalled or broken device | ext4, whose image is frozen or cannot be written |

The last two need root and loop devices, and `syncs` needs an idle computer.
"""

import itertools
import json
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

from caller import BLOCK, FAULT_AT, ROUND, WAITED, free_blocks, sync_case

TRIBUNAL, WORK = (Path(one).resolve() for one in sys.argv[1:3])
CALLER = [sys.executable, "-S", str(Path(__file__).with_name("caller.py").resolve())]
EXT4 = "mkfs.ext4 -qF -b 4096 -m 0 -O ^has_journal -E lazy_itable_init=0 -e continue"
# With large folios, a write that does not fit stores whole folios and not whole blocks. This feature turns them off.
SMALL_FOLIOS = "-O encrypt"
# Write-back returns the blocks that ext4 has reserved, and the filler's own extents need some.
FILL_EXT4 = "sync -f .; for n in 1 2 3; do fallocate -l 16M ../filler$n 2>/dev/null || sync -f .; done"
IMAGE = WORK / "outer/image"


def fault_in_simulator(kind: str, seed: int) -> str:
    if kind != "syncs":
        return f'full_disk = {{ broker = "app:a", free = {free_blocks(kind, seed) * BLOCK} }}'
    fault, flags, *_ = sync_case(seed)
    # A broken device fails a direct write itself, and any other at its sync.
    return {
        "fail": f'disk = {{ broker = "app:a", fail = "{"append" if "O_DIRECT" in flags else "sync"}" }}',
        "slow": 'slow_disk = { broker = "app:a", factor = 2000 }',
        "stall": 'stall_disk = { broker = "app:a", writes = false }',
    }[fault]


def simulated(kind: str, seeds: range) -> list[str]:
    results = WORK / f"{kind}-{seeds[0]}.simulated"
    command = ["sh", "-c", shlex.join([*CALLER, kind, str(results), *map(str, seeds)]) + "; sleep 999"]
    text = f'name = "calls"\nduration = "{len(seeds) * ROUND}s"\ncluster = {{ brokers = 1 }}\n'
    text += f'[[app]]\nname = "a"\ncommand = {json.dumps(command)}\nready = ["true"]\n'
    for index, seed in enumerate(seeds):
        text += f'[[fault]]\nat = "{index * ROUND + FAULT_AT}s"\nfor = "3s"\n{fault_in_simulator(kind, seed)}\n'
    (WORK / "s.toml").write_text(text)
    done = subprocess.run([TRIBUNAL, "run", "s.toml", "--deterministic", "--seed", "0", "--no-report"], cwd=WORK, capture_output=True, text=True, check=False)
    assert results.exists(), done.stdout + done.stderr
    return results.read_text().splitlines()


def on_linux(kind: str, seed: int) -> list[str]:
    """The mounts end with the namespace."""
    prepare = "mount -t tmpfs -o size=4m disk disk"
    fault = f"fallocate -l $((($(stat -fc %a .) - {free_blocks(kind, seed)}) * {BLOCK})) ../filler"
    if kind == "options":
        prepare = "ip link set lo up"
    elif kind == "full":
        prepare, fault = f"truncate -s 16M image; {EXT4} {SMALL_FOLIOS} image; mount image disk", FILL_EXT4
    elif kind == "syncs":
        prepare = f"truncate -s 32M image; {EXT4} image; mount image outer; truncate -s 16M {IMAGE}; {EXT4} {IMAGE}; mount {IMAGE} disk"
        stall = f"fsfreeze -f {IMAGE.parent}; (sleep {2 * WAITED}; fsfreeze -u {IMAGE.parent}) &"
        fault = f"chattr +i {IMAGE}" if sync_case(seed)[0] == "fail" else stall
    results = WORK / f"{kind}-{seed}.linux"
    call = f"TMPDIR={WORK}/disk FAULT={shlex.quote(fault)} {shlex.join([*CALLER, kind, str(results), str(seed)])}"
    as_root = ["--map-root-user"] if kind in ("options", "space") else []
    # Reading the output to its end waits until the image is thawed.
    subprocess.run(["unshare", *as_root, "--mount", "--net", "sh", "-ec", f"{prepare}; {call}"], cwd=WORK, stdout=subprocess.PIPE, check=True)
    (WORK / "image").unlink(missing_ok=True)
    return results.read_text().splitlines()


def main() -> bool:
    shutil.rmtree(WORK, ignore_errors=True)
    for folder in ("disk", "outer"):
        (WORK / folder).mkdir(parents=True)
    first, count = map(int, sys.argv[3:5])
    seeds, wrong = range(first, first + count), 0
    for kind, start in itertools.product(sys.argv[5:], range(0, count, 50)):
        lines = simulated(kind, seeds[start : start + 50])
        for seed in seeds[start : start + 50]:
            ours = [line for line in lines if line.startswith(f"seed {seed}:")]
            # Later results follow from the first difference.
            if pair := next((pair for pair in itertools.zip_longest(on_linux(kind, seed), ours) if pair[0] != pair[1]), None):
                wrong += 1
                print(f"{kind}\n  on Linux:  {pair[0]}\n  simulated: {pair[1]}", flush=True)
    print(f"{count * len(sys.argv[5:]) - wrong} passed, {wrong} failed")
    return bool(wrong)


sys.exit(main())
