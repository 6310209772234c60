"""Reads rustdoc's JSON of a workspace, and finds the public paths of its items across crates."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

Json = Any


class Item(NamedTuple):
    """A definition, whatever paths lead to it."""

    crate: str
    key: str


class Member(NamedTuple):
    """A public name directly below a module, type, variant or trait."""

    name: str
    item: Item
    is_hidden: bool
    # The `impl` block of a type's method or constant.
    block: Json = None


def is_hidden(entry: Json) -> bool:
    return {"other": "#[doc(hidden)]"} in entry["attrs"]


def field_keys(inner: Json) -> list[int]:
    """The fields of a struct or variant, private ones too."""
    if not isinstance(inner.get("kind"), dict):
        return []
    (fields,) = inner["kind"].values()
    return list(fields["fields"] if isinstance(fields, dict) else fields)


class Workspace:
    def __init__(self, folder: Path) -> None:
        self.crates = {file.stem: json.loads(file.read_bytes()) for file in sorted(folder.glob("tribunal*.json"))}
        self.defined = {
            (*about["path"], about["kind"]): Item(name, key)
            for name, crate in self.crates.items()
            for key, about in crate["paths"].items()
            if about["crate_id"] == 0
        }
        self.known_members: dict[Item, list[Member]] = {}
        self.paths = [
            path
            for name, crate in self.crates.items()
            for root in [Item(name, str(crate["root"]))]
            for path in self.below(name, root, is_hidden(self.entry(root)))
        ]

    def find(self, crate: str, key: int | None) -> Item | None:
        """The definition that a crate means by an id. None for a foreign one."""
        about = self.crates[crate]["paths"].get(str(key))
        if about and about["crate_id"] != 0:
            return self.defined.get((*about["path"], about["kind"]))
        return Item(crate, str(key)) if str(key) in self.crates[crate]["index"] else None

    def entry(self, item: Item) -> Json:
        return self.crates[item.crate]["index"].get(item.key)

    def read(self, item: Item | None) -> tuple[str, Json]:
        """The kind and the contents of an item."""
        entry = item and self.entry(item)
        return next(iter(entry["inner"].items())) if entry else ("foreign", None)

    def aliased(self, item: Item) -> Item | None:
        """The type of the workspace that a type alias names, perhaps with arguments."""
        kind, inner = self.read(item)
        if kind == "type_alias" and "resolved_path" in inner["type"]:
            return self.find(item.crate, inner["type"]["resolved_path"]["id"])
        return None

    def members(self, item: Item) -> list[Member]:
        if item not in self.known_members:
            self.known_members[item] = self.find_members(item, ())
        return self.known_members[item]

    def find_members(self, item: Item, globs: tuple[Item, ...]) -> list[Member]:
        if aliased := self.aliased(item):
            return self.members(aliased)
        kind, inner = self.read(item)
        if kind not in ("enum", "module", "struct", "trait", "variant"):
            return []
        index = self.crates[item.crate]["index"]
        keys = [(key, None) for key in inner.get("items", []) + inner.get("variants", []) + field_keys(inner)]
        for block in (index.get(str(key)) for key in inner.get("impls", [])):
            if block and not block["inner"]["impl"]["trait"]:
                keys += [(key, block) for key in block["inner"]["impl"]["items"]]
        named, of_globs = [], []
        for key, block in keys:
            own = self.find(item.crate, key)
            entry = own and self.entry(own)
            if not own or not entry or entry["visibility"] not in ("default", "public"):
                continue
            hides = is_hidden(entry) or bool(block and is_hidden(block))
            if not (use := entry["inner"].get("use")):
                named += [Member(entry["name"], own, hides, block and block["inner"]["impl"])] if entry["name"] else []
                continue
            target = self.find(own.crate, use["id"]) or Item(own.crate, "foreign")
            if not use["is_glob"]:
                # Rustdoc shows the re-export of an item of a hidden module, unless the item itself is hidden.
                defined = self.entry(target)
                named.append(Member(use["name"], target, hides or bool(defined and is_hidden(defined))))
            elif item not in globs:
                found = self.find_members(target, (*globs, item))
                of_globs += [one._replace(is_hidden=hides or one.is_hidden) for one in found]
        shadowed = {one.name for one in named}
        return named + [one for one in of_globs if one.name not in shadowed]

    def below(self, path: str, item: Item, hides: bool, parents: tuple[Item, ...] = ()) -> Iterator["PublicPath"]:
        for member in self.members(item) if item not in parents else []:
            # A field and a method may have the same name.
            name = member.name + ("()" if self.read(member.item)[0] == "function" else "")
            yield PublicPath(path, name, member.item, hides or member.is_hidden, item)
            yield from self.below(f"{path}::{member.name}", member.item, hides or member.is_hidden, (*parents, item))


class PublicPath(NamedTuple):
    parent: str
    name: str
    item: Item
    # Whether rustdoc hides any part of the path.
    is_hidden: bool
    owner: Item

    def __str__(self) -> str:
        return f"{self.parent}::{self.name}"
