"""Freezes the shapes of a release, and finds how a workspace differs from them.

A frozen file is JSON with a line for each item: its paths, its facts and its closed sets. The first path is the item's name in
signatures. A comparison looks that path up in the present workspace, so it does not matter where a type is defined.
"""

import json
import lzma
import re
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from shapes import OWN_TYPE, TYPES, Shape, Shapes
from workspace import Item

Frozen = list[tuple[list[str], Shape]]


class Difference(NamedTuple):
    # What has changed. `known_differences.toml` has the same text.
    text: str
    # What to do about it, and what the release had.
    advice: str


def freeze(shapes: Shapes, offers_hidden: bool, released: set[str]) -> Frozen:
    """`released` has the paths of earlier releases. Signatures may name a type by one of them, even if it is hidden."""
    named, offered = defaultdict(list), defaultdict(list)
    # The first path of an item is the shortest one in its own crate, if that has any.
    for path in sorted(shapes.paths, key=lambda one: (one.parent.split("::")[0] != one.item.crate, len(str(one)), str(one))):
        if offers_hidden or not path.is_hidden:
            offered[path.item].append(str(path))
        elif str(path) in released and shapes.workspace.read(path.item)[0] in TYPES:
            named[path.item].append(str(path))
    names = {item: paths[0] for item, paths in (named | offered).items()}
    frozen = [
        (paths, shapes.of(item, names, lambda member: offers_hidden or not member.is_hidden)) for item, paths in offered.items()
    ]
    hidden = {paths[0] for item, paths in named.items() if item not in offered}
    # An `impl` that names a hidden trait or type is hidden too.
    for _, shape in frozen:
        shape.facts = {key: text for key, text in shape.facts.items() if hidden.isdisjoint(OWN_TYPE.findall(key))}
    frozen += [([path], Shape()) for path in hidden]
    return sorted(frozen, key=lambda one: one[0])


def write(file: Path, frozen: Frozen) -> None:
    lines = (json.dumps([paths, shape.facts, shape.closed], sort_keys=True) + "\n" for paths, shape in frozen)
    file.write_bytes(lzma.compress("".join(lines).encode(), preset=9 | lzma.PRESET_EXTREME))


def read(file: Path) -> Frozen:
    # The compiler of some releases had a type `Infallible`, which is now an alias of `!`.
    text = lzma.decompress(file.read_bytes()).replace(b"convert::Infallible", b"never")
    rows = map(json.loads, text.splitlines())
    return [(paths, Shape(facts, closed)) for paths, facts, closed in rows]


def differences(frozen: Frozen, shapes: Shapes) -> Iterator[Difference]:
    names: dict[Item, str] = {}
    # Two released types may have become one, which then has the name of the first.
    merged = {}
    for (path, *_), _ in frozen:
        if (item := shapes.items.get(path)) and names.setdefault(item, path) != path:
            merged[path] = names[item]

    def renamed(text: str) -> str:
        return OWN_TYPE.sub(lambda found: f"{{{merged.get(found[1], found[1])}}}", text) if merged else text

    for paths, old in frozen:
        old = Shape({renamed(key): renamed(text) for key, text in old.facts.items()}, old.closed)
        items: dict[Item, str] = {}
        for path in paths:
            if item := shapes.items.get(path):
                items.setdefault(item, path)
            else:
                yield Difference(f"{path} is gone", "Restore it as a re-export, or in a `compat` module.")
        for number, (item, path) in enumerate(items.items()):
            if number > 0 and shapes.workspace.read(item)[0] in TYPES:
                yield Difference(f"{path} is no longer the same type as {paths[0]}", "Let both paths name one type.")
            elif old.facts:
                yield from compare(path, old, shapes.of(item, names))


def compare(path: str, old: Shape, new: Shape) -> Iterator[Difference]:
    for key, was in old.facts.items():
        now = new.facts.get(key)
        # A struct that has lost its literal is reported below, with the cause.
        if now is None and key != "literal":
            yield Difference(f"{path} has lost {short(key)}", "Restore it, if need be in a `compat` module.")
        elif now is not None and now != was:
            was, now = (short(was), short(now)) if short(was) != short(now) else (was, now)
            advice = f"It was `{was}`. Keep that form in a `compat` module, and give the new one another name."
            yield Difference(f"{path} has changed {short(key)} to `{now}`", advice)
    for group, keys in old.closed.items():
        if group not in new.closed:
            cause = "cannot be implemented" if group == "required items" else "is `#[non_exhaustive]` or has a private field"
            yield Difference(
                f"{path} no longer has exhaustive {group}",
                f"It {cause} now, which breaks the programs that list them all. Put new data into another type.",
            )
        for key in (key for key in new.closed.get(group, []) if key not in keys):
            if group == "required items":
                yield Difference(f"{path} requires {key}", "Programs implement this trait, so give the item a default.")
            else:
                yield Difference(
                    f"{path} has gained {key}" + (f": {short(new.facts[key])}" if group != "variants" else ""),
                    "Literals and matches in programs list all its parts. Put new data beside it, or keep the old form in `compat`.",
                )


def short(text: str) -> str:
    """Leaves out the paths of types."""
    return re.sub(r"[{}?]|\b[a-z_0-9]+::", "", text.replace("?marker::Sized", "\0")).replace("\0", "?Sized")
