#!/usr/bin/env python3
"""Breaks the brokers in a seeded sample of places, and asks who notices.

`cargo mutants` lists the places: a function that returns something else, a comparison that is turned round. Each mutant is
tried against the scenarios of the catalog, then a hunt, then the tests of its crate, until one of them notices.
A survivor must stand in survivors.toml with its argument; any other fails the run.

    tests/mutants/run.py --sample 300 --seed 1 --part 2/10 --out target/mutants

It works in a copy of the checkout, so nothing here changes. OUT/results.jsonl has each verdict with the hash of the programs
that gave it. So a run that was stopped goes on, and after a new test only tests run again.
"""

import argparse
import functools
import hashlib
import json
import os
import subprocess
import sys
import tomllib
import zlib
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
import judges  # noqa: E402
import switches  # noqa: E402

HERE = Path(__file__).resolve().parent
REPO = HERE.parent.parent
PACKAGES = [f"--package=tribunal-{crate}" for crate in ("log", "quorum", "controller", "replica", "client", "core")]
JUDGES = ("catalog", "hunt", "tests")
# The share of a whole sample that must be noticed, and the share of those that needs no test.
NOTICED, WITHOUT_TESTS = 0.9, 0.7


def output(*command):
    return subprocess.run(command, cwd=REPO, check=True, stdout=subprocess.PIPE, text=True).stdout


def ranked(seed):
    """All mutants, in the order of the seed. A key has no line number, so an edit elsewhere leaves the sample as it is."""
    mutants, seen = json.loads(output("cargo", "mutants", "--list", "--json", *PACKAGES)), Counter()
    for mutant in mutants:
        key = f"{mutant['file']}: {mutant['name'].split(': ', 1)[1]}"
        seen[key] += 1
        mutant["key"] = key if seen[key] == 1 else f"{key} ({seen[key]})"
        mutant["id"] = zlib.crc32(mutant["key"].encode())
    return sorted(mutants, key=lambda mutant: hashlib.sha256(f"{seed} {mutant['key']}".encode()).digest())


def sample(args):
    """Writes the copy with the first mutants that compile behind a switch, and returns them."""
    paths = output("git", "ls-files", "--cached", "--others", "--exclude-standard").splitlines()
    sources = {path: (REPO / path).read_bytes() for path in paths if (REPO / path).is_file()}
    # Some do not compile.
    drawn = ranked(args.seed)[:args.sample * 3 // 2 + 10]
    left_out = {one["id"]: switches.UNSWITCHABLE for one in drawn if not switches.body(sources[one["file"]].decode(), one)}
    while True:
        fit = [one for one in drawn if one["id"] not in left_out]
        refused = switches.refused(args.out / "draft", PACKAGES, switches.plant(sources, args.out / "draft", fit))
        if not refused:
            break
        left_out |= refused
    fit = fit[:args.sample]
    reasons = Counter(left_out[one["id"]] for one in drawn[:drawn.index(fit[-1])] if one["id"] in left_out)
    print(f"{len(fit)} mutants; left out: {dict(reasons)}", flush=True)
    switches.plant(sources, args.out / "copy", fit)
    return fit


def verdicts(mutants, args):
    """The judge that notices each mutant first, or None."""
    trials, results = judges.build(args.out / "copy", PACKAGES), args.out / "results.jsonl"
    results.touch()
    known = {(line["mutant"], line["judge"], line["programs"]): line["how"] for line in map(json.loads, results.open())}
    earlier = defaultdict(set)
    for (key, _, _), how in known.items():
        earlier[key].add(how and how.split(": ")[0])

    @functools.cache
    def programs(judge, package):
        paths = {command[0] for of, among, command, _ in trials.values() if of == judge and among in (None, package)}
        return hashlib.sha256(b"".join(Path(path).read_bytes() for path in sorted(paths))).hexdigest()[:16]

    def verdict(mutant):
        for judge in JUDGES:
            key = (mutant["key"], judge, programs(judge, mutant["package"]))
            if key not in known:
                known[key] = judges.notices(judge, mutant, trials, baselines, earlier[mutant["key"]])
                with results.open("a") as log:
                    log.write(json.dumps(dict(zip(("mutant", "judge", "programs"), key), how=known[key])) + "\n")
            if known[key]:
                print(f"{judge}\t{mutant['name']}\t{known[key]}\n", end="", flush=True)
                return judge
        print(f"NOBODY\t{mutant['name']}\n", end="", flush=True)
        return None

    with ThreadPoolExecutor(args.jobs) as pool:
        baselines = dict(zip(trials, pool.map(judges.baseline, trials, trials.values())))
        return list(pool.map(verdict, mutants))


def main():
    """Judges this part of the sample."""
    parser = argparse.ArgumentParser(description=__doc__.split("\n", 1)[0])
    parser.add_argument("--sample", type=int, default=300, metavar="N", help="number of mutants [default: 300]")
    parser.add_argument("--seed", type=int, default=1, metavar="N", help="chooses the sample [default: 1]")
    parser.add_argument("--part", default="1/1", metavar="K/N", help="only this part of the sample [default: 1/1]")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), metavar="N", help="mutants at a time [default: the cores]")
    parser.add_argument("--out", type=lambda path: Path(path).resolve(), default=REPO / "target/mutants", metavar="DIR")
    args = parser.parse_args()
    part, parts = map(int, args.part.split("/"))
    os.environ.pop("CARGO_TARGET_DIR", None)
    mine = sample(args)[part - 1::parts]
    found = verdicts(mine, args)
    count = Counter(found)
    noticed = len(mine) - count[None]
    print(f"{noticed} of {len(mine)} noticed: " + ", ".join(f"{judge} {count[judge]}" for judge in JUDGES))
    argued = {one["mutant"] for one in tomllib.loads((HERE / "survivors.toml").read_text())["survivor"] if one["why"].strip()}
    wrong = [f"survivors.toml lacks {one['key']}" for one, judge in zip(mine, found) if not judge and one["key"] not in argued]
    if parts == 1 and noticed < NOTICED * len(mine):
        wrong.append(f"fewer than {NOTICED:.0%} are noticed")
    if parts == 1 and noticed - count["tests"] < WITHOUT_TESTS * noticed:
        wrong.append(f"the catalog and the hunt notice fewer than {WITHOUT_TESTS:.0%} of those")
    sys.exit("\n".join(wrong) or None)


if __name__ == "__main__":
    main()
