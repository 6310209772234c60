"""Who may notice a mutant: the catalog, a hunt, and the tests of its crate."""

import json
import os
import re
import subprocess
import tempfile
import tomllib
from pathlib import Path

# A hunt of so many seeds takes about 20 s of a processor. A number of seeds gives the same result on every machine.
HUNTED = 384
# A mutant may loop or allocate for ever. It gets this many times the processor time without it, and these KiB.
PATIENCE, MEMORY = 3, 6 << 20
# A scenario is run with all its seeds only if this one no longer reaches something of its `sometimes`.
ONE_SEED = "--seed=1"


def build(copy, packages):
    """Builds the copy. Returns the trials by name: the judge, the package whose mutants it tries or None, command and folder."""
    tribunal, options = str(copy / "target/debug/tribunal"), ["--jobs=1", "--no-report", "--check-refinement"]
    trials = {
        path.stem: ("catalog", None, [tribunal, "run", str(path), *options, ONE_SEED], None)
        for path in sorted(copy.glob("scenarios/catalog/*.toml"))
    }
    trials["hunt"] = ("hunt", None, [tribunal, "hunt", f"--seeds=0..{HUNTED}", "--fail-fast", "--no-shrink", *options], None)
    # Two builds would give the dependencies other features, and so compile them twice.
    command = ["cargo", "test", "--quiet", "--locked", "--no-run", "--message-format=json-render-diagnostics", "--package=tribunal", *packages]
    for line in subprocess.run(command, cwd=copy, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines():
        built = json.loads(line)
        if built.get("executable") and built["profile"]["test"] and "/broker/" in built["manifest_path"].removeprefix(str(copy)):
            folder = Path(built["manifest_path"]).parent
            tests = [built["executable"], "--include-ignored"]
            trials[f"{folder.name}/{built['target']['name']}"] = ("tests", f"tribunal-{folder.name}", tests, folder)
    return trials


def attempt(trial, seconds, **variables):
    """Runs a trial with so much processor time. Returns how it failed or None, its processor time, and what it observed."""
    _, _, command, folder = trial
    limited = ["bash", "-c", f'ulimit -t {round(seconds)} -v {MEMORY} -c 0; exec "$@"', "-", *command]
    # A case that fails for one mutant must not be kept for the next one.
    proptest = {"PROPTEST_RNG_SEED": "1", "PROPTEST_MAX_SHRINK_ITERS": "0", "PROPTEST_DISABLE_FAILURE_PERSISTENCE": "1"}
    with tempfile.TemporaryDirectory(prefix="tribunal-mutant-") as scratch:
        process = subprocess.Popen(limited, cwd=folder or scratch, env=os.environ | proptest | variables, text=True, errors="replace",
                                   stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        said = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
        verdicts = [json.loads(path.read_text()) for path in Path(scratch).rglob("verdict.json") if not status]
    process.returncode = os.waitstatus_to_exitcode(status)
    named = re.search(r"^test (\S+) .*FAILED$" if folder else r"^(?:FAIL| ) (?!note|replay|report)([\w-]+): ", said, re.M)
    how = named[1] if named else "out of time or memory" if process.returncode < 0 else f"exit code {process.returncode}"
    return (how if process.returncode else None), usage.ru_utime + usage.ru_stime, {kind for one in verdicts for kind in one["reached"]}


def baseline(name, trial):
    """Runs a trial without a mutant. Returns its processor time, the mutants whose functions it calls, and what it observed."""
    with tempfile.NamedTemporaryFile("r") as reached:
        how, seconds, observed = attempt(trial, 3_600, REACHED=reached.name)
        if how:
            raise SystemExit(f"{name} fails without a mutant: {how}")
        return seconds, set(map(int, reached)), observed


def unreached(trial, seconds, missed, mutant):
    """What a scenario must reach and no longer does with any of its seeds, or None. One seed has `missed` these observations."""
    judge, package, command, folder = trial
    scenario = tomllib.loads(Path(command[2]).read_text())
    missed = sorted(missed.intersection(scenario["expect"].get("sometimes", [])))
    first, end = map(int, scenario["seeds"].split(".."))
    if missed and attempt((judge, package, command[:-1], folder), seconds * (end - first), MUTANT=mutant)[0]:
        return f"no {missed[0]}"
    return None


def notices(judge, mutant, trials, baselines, earlier):
    """How the judge notices the mutant, or None. Trials are deterministic, so one that never calls its function is left out.

    Those that have noticed it in an `earlier` run come first, then the quick ones.
    """
    for name in sorted(trials, key=lambda name: (name not in earlier, baselines[name][0])):
        (of, package, *_), (seconds, reached, observed) = trials[name], baselines[name]
        if of == judge and package in (None, mutant["package"]) and mutant["id"] in reached:
            limit = 5 + PATIENCE * seconds
            how, _, now = attempt(trials[name], limit, MUTANT=str(mutant["id"]))
            if judge == "catalog":
                how = how or unreached(trials[name], limit, observed - now, str(mutant["id"]))
            if how:
                return f"{name}: {how}"
    return None
