"""Who may notice a mutant: the catalog, a hunt, and the tests of its crate."""

import json
import os
import re
import subprocess
import tempfile
from pathlib import Path

# A hunt of so many seeds takes about 20 s of a processor. A number of seeds gives the same result on every machine.
HUNTED = 384
# A mutant may loop or allocate for ever. It gets this many times the processor time without it, and these KiB.
PATIENCE, MEMORY = 3, 6 << 20


def build(copy, packages):
    """Builds the copy. Returns the trials by name: the judge, the package whose mutants it tries or None, command and folder."""
    subprocess.run(["cargo", "build", "--quiet", "--locked", "--release"], cwd=copy, check=True)
    tribunal, options = str(copy / "target/release/tribunal"), ["--jobs=1", "--no-report", "--check-refinement"]
    trials = {
        path.stem: ("catalog", None, [tribunal, "run", str(path), "--seed=1", *options], None)
        for path in sorted(copy.glob("scenarios/catalog/*.toml"))
    }
    trials["hunt"] = ("hunt", None, [tribunal, "hunt", f"--seeds=0..{HUNTED}", "--fail-fast", "--no-shrink", *options], None)
    command = ["cargo", "test", "--quiet", "--locked", "--no-run", "--message-format=json-render-diagnostics", *packages]
    for line in subprocess.run(command, cwd=copy, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines():
        built = json.loads(line)
        if built.get("executable") and built["profile"]["test"]:
            folder = Path(built["manifest_path"]).parent
            trials[f"{folder.name}/{built['target']['name']}"] = ("tests", f"tribunal-{folder.name}", [built["executable"]], folder)
    return trials


def attempt(trial, seconds, **variables):
    """Runs a trial with so much processor time. Returns how it failed or None, and the processor time that it took."""
    _, _, command, folder = trial
    limited = ["bash", "-c", f'ulimit -t {round(seconds)} -v {MEMORY} -c 0; exec "$@"', "-", *command]
    # A case that fails for one mutant must not be kept for the next one.
    proptest = {"PROPTEST_RNG_SEED": "1", "PROPTEST_MAX_SHRINK_ITERS": "0", "PROPTEST_DISABLE_FAILURE_PERSISTENCE": "1"}
    with tempfile.TemporaryDirectory(prefix="tribunal-mutant-") as scratch:
        process = subprocess.Popen(limited, cwd=folder or scratch, env=os.environ | proptest | variables, text=True, errors="replace",
                                   stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        said = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    named = re.search(r"^test (\S+) .*FAILED$" if folder else r"^(?:FAIL| ) (?!note|replay|report)([\w-]+): ", said, re.M)
    how = named[1] if named else "out of time or memory" if process.returncode < 0 else f"exit code {process.returncode}"
    return (how if process.returncode else None), usage.ru_utime + usage.ru_stime


def baseline(name, trial):
    """Runs a trial without a mutant. Returns its processor time, and the mutants whose functions it calls."""
    with tempfile.NamedTemporaryFile("r") as reached:
        how, seconds = attempt(trial, 3_600, REACHED=reached.name)
        if how:
            raise SystemExit(f"{name} fails without a mutant: {how}")
        return seconds, set(map(int, reached))


def notices(judge, mutant, trials, baselines):
    """How the judge notices the mutant, or None. Trials are deterministic, so one that never calls its function is left out."""
    for name in sorted(trials, key=lambda name: baselines[name][0]):
        (of, package, *_), (seconds, reached) = trials[name], baselines[name]
        if of == judge and package in (None, mutant["package"]) and mutant["id"] in reached:
            how, _ = attempt(trials[name], 5 + PATIENCE * seconds, MUTANT=str(mutant["id"]))
            if how:
                return f"{name}: {how}"
    return None
