"""Compares the public paths of every library, and the shapes of their items, with those of the releases.

    paths.py check JSON             fails if a released path is missing, or if its item has changed for its users
    paths.py freeze JSON RELEASE    writes RELEASE/shapes.jsonl.xz, and the paths that no other release lists to RELEASE/paths.txt

JSON is a folder with rustdoc's output for the workspace, as `rustdoc_json` of .ci/semver.sh writes it.
"""

import gc
import sys
import tomllib
from collections import defaultdict
from pathlib import Path

import releases
from shapes import Shapes
from workspace import Workspace

HERE = Path(__file__).resolve().parent
UPGRADING = "docs/reference/upgrading.md"
KNOWN = "known_differences.toml"
SHAPES = "shapes.jsonl.xz"
# Later releases offer only what rustdoc shows.
OFFER_HIDDEN_ITEMS = ("29bac800", "fef26c1a")

Paths = set[tuple[str, str]]


def listed(file: Path) -> Paths:
    """A line has a path, and then the names below it."""
    rows = (line.split() for line in file.read_text().splitlines() if line and not line.startswith("#"))
    return {(parent, name) for parent, *names in rows for name in names}


def lines(paths: Paths) -> str:
    names = defaultdict(list)
    for parent, name in sorted(paths):
        names[parent].append(name)
    return "".join(f"{parent} {' '.join(below)}\n" for parent, below in names.items())


def freeze(workspace: Workspace, folder: Path) -> None:
    offers_hidden = folder.name in OFFER_HIDDEN_ITEMS
    others = {path for file in folder.parent.glob("*/paths.txt") if file.parent != folder for path in listed(file)}
    offered = {(path.parent, path.name) for path in workspace.paths if offers_hidden or not path.is_hidden}
    folder.mkdir(exist_ok=True)
    (folder / "paths.txt").write_text(lines(offered - others))
    released = {f"{parent}::{name}" for parent, name in others}
    releases.write(folder / SHAPES, releases.freeze(Shapes(workspace), offers_hidden, released))


def missing_paths(workspace: Workspace, folders: list[Path]) -> list[str]:
    present = {(path.parent, path.name) for path in workspace.paths}
    return [
        f"{folder.name} had:\n{lines(missing)}Restore each as a re-export, or in a `compat` module."
        for folder in folders
        if (missing := listed(folder / "paths.txt") - present)
    ]


def changed_shapes(workspace: Workspace, folders: list[Path], known: str, manual: str) -> list[str]:
    """`known` is the text of the list of known differences, and `manual` that of the page with their upgrade steps."""
    shapes, found = Shapes(workspace), defaultdict(list)
    for folder in folders:
        for difference in releases.differences(releases.read(folder / SHAPES), shapes):
            found[difference].append(folder.name)
    mistakes = []
    for entry in tomllib.loads(known).get("known", []):
        if " ".join(entry["step"].split()) not in " ".join(manual.split()):
            mistakes.append(f"{KNOWN} quotes a step that {UPGRADING} lacks: {entry['step']}")
        texts = entry.get("differences", [])
        stale = [text for text in texts if all(one.text != text for one in found)]
        mistakes += [f"{KNOWN} lists a difference that does not exist, so remove it: {text}" for text in stale]
        growth = tuple(f"{path} has gained variant " for path in entry.get("growing_enums", []))
        for one in [one for one in found if one.text in texts or one.text.startswith(growth)]:
            del found[one]
    mistakes += [f"{one.text}\n    This breaks {', '.join(broken)}. {one.advice}" for one, broken in found.items()]
    if found:
        mistakes.append(f"Only if the old form cannot be kept, add a step to {UPGRADING}, and the difference to {KNOWN}.")
    return mistakes


def main() -> None:
    # The JSON has millions of objects and no cycles. Collections would only cost time.
    gc.disable()
    if len(sys.argv) == 4 and sys.argv[1] == "freeze":
        freeze(Workspace(Path(sys.argv[2])), HERE / sys.argv[3])
    elif len(sys.argv) == 3 and sys.argv[1] == "check":
        workspace, folders = Workspace(Path(sys.argv[2])), sorted(file.parent for file in HERE.glob("*/paths.txt"))
        if not folders:
            sys.exit(f"{HERE} has no release with a paths.txt")
        texts = (HERE / KNOWN).read_text(), (HERE.parents[1] / UPGRADING).read_text()
        if mistakes := missing_paths(workspace, folders) or changed_shapes(workspace, folders, *texts):
            sys.exit("\n".join(mistakes))
        print(f"the paths and shapes of {', '.join(folder.name for folder in folders)} are kept")
    else:
        sys.exit(__doc__)


if __name__ == "__main__":
    main()
