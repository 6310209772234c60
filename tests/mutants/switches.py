"""Compiles many mutants into one build, each behind a switch.

A build takes minutes, and a mutant is judged in seconds. So a function gets a copy of its body for each of its mutants, and
the variable MUTANT says which copy runs. With REACHED, a process appends to that file the mutants whose functions it calls.
"""

import json
import re
import subprocess
import sys
from collections import defaultdict

# Every mutated crate depends on this one.
HOME = "broker/contract/src/lib.rs"
SWITCH = """
/// Whether this mutant is switched on.
#[inline]
pub fn is_mutant(id: u32) -> bool {
    use std::{collections::BTreeSet, env, fs::File, io::Write, sync::LazyLock, sync::Mutex};
    static ON: LazyLock<Option<u32>> = LazyLock::new(|| env::var("MUTANT").ok()?.parse().ok());
    static SEEN: Mutex<BTreeSet<u32>> = Mutex::new(BTreeSet::new());
    #[cold]
    #[inline(never)]
    fn reach(id: u32) -> bool {
        if SEEN.lock().unwrap().insert(id) && let Ok(path) = env::var("REACHED") {
            let mut file = File::options().append(true).create(true).open(path).unwrap();
            file.write_all(format!("{id}\\n").as_bytes()).unwrap();
        }
        false
    }
    ON.map_or_else(|| reach(id), |on| on == id)
}
"""
# rustfmt ends a signature with the brace of the body.
SIGNATURE = re.compile(r"^ *(pub(\(.*?\))? )?(?P<const>const )?fn .*?\{$", re.M | re.S)
UNVIABLE, UNSWITCHABLE = "does not compile", "cannot be switched"


def write(path, data):
    """Leaves an equal file alone, so that cargo does not build it again."""
    if not path.exists() or path.read_bytes() != data:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)


def offsets(text, span):
    """The start and the end of a span of cargo-mutants in the text."""
    lines = text.split("\n")
    return tuple(sum(len(line) + 1 for line in lines[:at["line"] - 1]) + at["column"] - 1 for at in (span["start"], span["end"]))


def body(text, mutant):
    """The range between the braces of a mutant's function. None for what the compiler may evaluate itself."""
    if not mutant["function"]:
        return None
    start, end = offsets(text, mutant["function"]["span"])
    signature = SIGNATURE.search(text, text.rfind("\n", 0, start) + 1, end)
    return (signature.end(), end - 1) if signature and not signature["const"] else None


def mutated(text, start, end, mutant):
    """The body from `start` to `end` with the mutation."""
    first, last = offsets(text, mutant["span"])
    return text[start:first] + mutant["replacement"] + text[last:end]


def weave(text, mutants):
    """The bytes of a file with the switches, and ranges of them: (start, end, mutant, what an error in there means)."""
    functions = defaultdict(list)
    for mutant in mutants:
        functions[body(text, mutant)].append(mutant)
    woven, ranges, done = b"", [], 0
    for (start, end), here in sorted(functions.items()):
        function = offsets(text, here[0]["function"]["span"])[0]
        begins = len(woven) + len(text[done:function].encode())
        woven += text[done:start].encode()
        # Two bodies are iterators of two types, so they are chained, and one of them is empty.
        chains = re.match(r"-> impl (DoubleEnded)?Iterator", here[0]["function"]["return_type"])
        for mutant in here:
            is_on = f"tribunal_contract::is_mutant({mutant['id']})"
            woven += (f"let (one, other) = if {is_on} {{ (Some(" if chains else f"if {is_on} {{ return ").encode()
            copy = f"{{{mutated(text, start, end, mutant)}}}".encode()
            ranges.append((len(woven), len(woven) + len(copy), mutant["id"], UNVIABLE))
            woven += copy + (b"), None) } else { (None, Some({" if chains else b"; }")
        woven += text[start:end].encode()
        if chains:
            woven += b"})) }; one.into_iter().flatten().chain(other.into_iter().flatten())" * len(here)
        ranges += [(begins, len(woven) + 1, mutant["id"], UNSWITCHABLE) for mutant in here]
        done = end
    return woven + text[done:].encode(), ranges


def plant(sources, copy, mutants):
    """Writes the sources, bytes by path, to the copy, with the switches. Returns the ranges of `weave` by path."""
    ranges = {}
    # A scenario or a test that the checkout has lost must notice nothing.
    for old in (path for top in copy.glob("*") if top.name != "target" for path in top.rglob("*")):
        if old.is_file() and str(old.relative_to(copy)) not in sources:
            old.unlink()
    for path, data in sources.items():
        if here := [mutant for mutant in mutants if mutant["file"] == path]:
            data, ranges[path] = weave(data.decode(), here)
        write(copy / path, data + SWITCH.encode() if path == HOME else data)
        # Cargo starts the compiler through one of these scripts.
        if data.startswith(b"#!"):
            (copy / path).chmod(0o755)
    return ranges


def refused(copy, packages, ranges):
    """The mutants that the compiler refuses, each with the reason. Their errors may hide those of others."""
    command = ["cargo", "check", "--locked", "--keep-going", "--message-format=json", *packages]
    done = subprocess.run(command, cwd=copy, capture_output=True, text=True, check=False)
    messages = [json.loads(line).get("message") for line in done.stdout.splitlines()]
    errors = [message for message in messages if message and message["level"] == "error"]
    found = defaultdict(set)
    for span in (span for error in errors for span in error["spans"] if span["is_primary"]):
        while span["expansion"]:
            span = span["expansion"]["span"]
        for start, end, mutant, reason in ranges.get(span["file_name"], []):
            if start <= span["byte_start"] < end:
                found[reason].add(mutant)
    if done.returncode and not found:
        sys.exit("".join(error["rendered"] for error in errors) + done.stderr)
    reason = UNVIABLE if UNVIABLE in found else UNSWITCHABLE
    return dict.fromkeys(found[reason], reason)
