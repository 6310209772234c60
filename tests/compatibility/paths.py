"""Compares the public paths of every library, hidden ones too, with those of the releases.

    paths.py check JSON             fails if a released path is missing
    paths.py freeze JSON RELEASE    writes the paths that no other release lists to RELEASE/paths.txt

JSON is a folder with rustdoc's output for the workspace, as `rustdoc_json` of .ci/semver.sh writes it.
"""

import json
import sys
from collections import defaultdict
from pathlib import Path

HERE = Path(__file__).resolve().parent


class Workspace:
    """An item is a pair of its crate's name and its id there."""

    def __init__(self, folder):
        self.crates = {file.stem: json.loads(file.read_text()) for file in folder.glob("tribunal*.json")}
        self.defined = {
            (*about["path"], about["kind"]): (name, key)
            for name, crate in self.crates.items()
            for key, about in crate["paths"].items()
            if about["crate_id"] == 0
        }

    def read(self, crate, key):
        """The crate, kind, contents and entry of an item, wherever it is defined. The kind of a foreign one is None."""
        about = self.crates[crate]["paths"].get(str(key))
        if about and about["crate_id"] != 0:
            crate, key = self.defined.get((*about["path"], about["kind"]), (crate, None))
        entry = self.crates[crate]["index"].get(str(key))
        return (crate, *next(iter(entry["inner"].items())), entry) if entry else (crate, None, None, None)

    def members(self, item, globs=()):
        """The public names directly below an item, each with its item."""
        crate, kind, inner, _ = self.read(*item)
        if kind == "type_alias" and "resolved_path" in inner["type"]:
            return self.members((crate, inner["type"]["resolved_path"]["id"]))
        if kind not in ("enum", "module", "struct", "trait", "variant"):
            return []
        keys = inner.get("items", []) + inner.get("variants", [])
        if isinstance(inner.get("kind"), dict):
            (fields,) = inner["kind"].values()
            keys += fields["fields"] if isinstance(fields, dict) else fields
        for block in (self.read(crate, key)[2] for key in inner.get("impls", [])):
            keys += block["items"] if block and not block["trait"] else []
        named, of_globs = [], []
        for key in keys:
            _, own_kind, own, entry = self.read(crate, key)
            if not entry or entry["visibility"] not in ("default", "public"):
                continue
            if own_kind != "use":
                named += [(entry["name"], (crate, key))] if entry["name"] else []
            elif not own["is_glob"]:
                named.append((own["name"], (crate, own["id"])))
            elif item not in globs:
                of_globs += self.members((crate, own["id"]), (*globs, item))
        shadowed = {name for name, _ in named}
        return named + [one for one in of_globs if one[0] not in shadowed]

    def below(self, path, item, parents=()):
        for name, member in self.members(item) if item not in parents else []:
            # A field and a method may have the same name.
            yield path, name + ("()" if self.read(*member)[1] == "function" else "")
            yield from self.below(f"{path}::{name}", member, (*parents, item))

    def paths(self):
        return {path for name, crate in self.crates.items() for path in self.below(name, (name, crate["root"]))}


def listed(file):
    """A line has a path, and then the names below it."""
    rows = (line.split() for line in file.read_text().splitlines() if line and not line.startswith("#"))
    return {(parent, name) for parent, *names in rows for name in names}


def lines(paths):
    names = defaultdict(list)
    for parent, name in sorted(paths):
        names[parent].append(name)
    return "".join(f"{parent} {' '.join(below)}\n" for parent, below in names.items())


def main():
    released = {file.parent.name: listed(file) for file in sorted(HERE.glob("*/paths.txt"))}
    if sys.argv[1:2] == ["freeze"]:
        folder, release = sys.argv[2:]
        released.pop(release, None)
        (HERE / release / "paths.txt").write_text(lines(Workspace(Path(folder)).paths().difference(*released.values())))
    elif sys.argv[1:2] == ["check"]:
        present = Workspace(Path(sys.argv[2])).paths()
        missing = [f"{release} had:\n{lines(paths - present)}" for release, paths in released.items() if paths - present]
        if missing or not released:
            sys.exit("".join(missing) + "Restore each as a re-export, or in a `compat` module.")
        print(f"all {sum(map(len, released.values()))} paths of {', '.join(released)} exist")
    else:
        sys.exit(__doc__)


main()
