"""Describes what programs can rely on in each type, trait, function and constant of a workspace."""

import re
from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from signatures import Scope
from workspace import Item, Json, Member, Workspace, field_keys, is_hidden

# The kinds of items that signatures can name.
TYPES = ("enum", "struct", "trait", "union")
KINDS = (*TYPES, "constant", "function", "static", "type_alias")
# No program can call these traits, or needs them in a bound.
UNUSED = ("clone::TrivialClone", "marker::Freeze", "marker::StructuralPartialEq", "marker::UnsafeUnpin", "ops::Drop")
# The name of a type that has no offered path begins with this mark.
UNNAMED = "?"
OWN_TYPE = re.compile(r"\{([^{}]+)\}")


@dataclass
class Shape:
    """`facts` has a text for each part of an item, such as `u32` for `field seed`."""

    facts: dict[str, str] = field(default_factory=dict)
    # The sets to which nothing may be added, each with the keys of its facts, such as the fields of an exhaustive struct.
    closed: dict[str, list[str]] = field(default_factory=dict)


class Shapes:
    def __init__(self, workspace: Workspace) -> None:
        self.workspace = workspace
        # A path that is only another name for a type has the item of that type.
        self.paths = [
            path._replace(item=self.renamed(path.item))
            for path in workspace.paths
            if workspace.read(path.owner)[0] == "module" and workspace.read(path.item)[0] in KINDS
        ]
        self.items = {str(path): path.item for path in self.paths}
        self.impls: dict[Item, list[Member]] = defaultdict(list)
        for name, crate in workspace.crates.items():
            for key, entry in crate["index"].items():
                if (block := entry["inner"].get("impl")) and (owner := self.owner(name, block)):
                    self.impls[owner].append(Member("impl", Item(name, key), is_hidden(entry), block))

    def renamed(self, item: Item) -> Item:
        aliased = self.workspace.aliased(item)
        if not aliased:
            return item
        inner = self.workspace.read(item)[1]
        given = (inner["type"]["resolved_path"]["args"] or {}).get("angle_bracketed", {}).get("args", [])
        passed = [one["type"] for one in given if "lifetime" not in one and "type" in one]
        own = [{"generic": one["name"]} for one in inner["generics"]["params"] if "lifetime" not in one["kind"]]
        return self.renamed(aliased) if passed == own else item

    def owner(self, crate: str, block: Json) -> Item | None:
        """The item under which a trait's `impl` is listed: the first of the workspace that its head names."""
        if not block["trait"] or block["is_negative"]:
            return None
        # Rustdoc copies each blanket `impl` to every type. Those of foreign traits follow from the type's other ones.
        if block["blanket_impl"] and not self.workspace.find(crate, block["trait"]["id"]):
            return None
        named: list[Item] = []

        def note(item: Item) -> str:
            named.append(item)
            return ""

        scope = Scope(self.workspace, note, crate)
        scope.type(block["for"])
        scope.path(block["trait"])
        return named[0] if named else None

    def of(self, item: Item, names: dict[Item, str], is_offered: Callable[[Member], bool] | None = None) -> Shape:
        """The shape of an item. With `is_offered` it has only what a release promises, and otherwise all that the item has."""

        def name_of(other: Item) -> str:
            return names.get(other) or UNNAMED + self.workspace.entry(other)["name"]

        kind, inner = self.workspace.read(item)
        scope, shape = Scope(self.workspace, name_of, item.crate), Shape()
        if kind not in TYPES:
            shape.facts.update(self.value("", item, scope))
            return shape
        generics = inner["generics"]
        own = scope.within(generics)
        supertraits = "".join(f" + {bound}" for bound in own.bounds(inner.get("bounds", []))).replace(" +", ":", 1)
        words = "unsafe trait" if inner.get("is_unsafe") else kind
        shape.facts["definition"] = words + own.declared(generics) + supertraits + own.conditions(generics)
        members = self.workspace.members(item)
        offered = [one for one in members if not is_offered or is_offered(one)]
        if kind == "trait":
            self.add_trait(shape, inner, own, members, offered)
        elif kind == "enum":
            variants = [one for one in offered if not one.block]
            for one in variants:
                shape.facts[f"variant {one.name}"] = self.form(one.item)
                fields = [field for field in self.workspace.members(one.item) if not is_offered or is_offered(field)]
                self.add_fields(shape, one.item, own, fields, f"{one.name}.")
            if self.is_exhaustive(item) and len(variants) == len(inner["variants"]):
                shape.closed["variants"] = [f"variant {one.name}" for one in variants]
        else:
            self.add_fields(shape, item, own, [one for one in offered if not one.block], "")
            if "fields" in shape.closed:
                shape.facts["literal"] = self.form(item)
        for one in (one for one in offered if one.block):
            for key, text in self.value(one.name, one.item, scope.within_impl(one.block), one.block["generics"]):
                # Blocks for different type arguments may define the same name.
                shape.facts[key] = " or ".join(sorted({text, *shape.facts.get(key, text).split(" or ")}))
        for one in self.impls[item]:
            if not is_offered or is_offered(one) and not one.block["blanket_impl"]:
                facts = self.implementation(one.block, Scope(self.workspace, name_of, one.item.crate), f"{{{name_of(item)}}}")
                shape.facts.update((key, text) for key, text in facts if not (is_offered and "{" + UNNAMED in key))
        return shape

    def is_exhaustive(self, item: Item) -> bool:
        return "non_exhaustive" not in self.workspace.entry(item)["attrs"]

    def form(self, item: Item) -> str:
        kind = self.workspace.read(item)[1]["kind"]
        return "without fields" if isinstance(kind, str) else "a tuple" if "tuple" in kind else "with named fields"

    def add_fields(self, shape: Shape, item: Item, scope: Scope, fields: list[Member], prefix: str) -> None:
        facts = {f"field {prefix}{one.name}": scope.type(self.workspace.read(one.item)[1]) for one in fields}
        shape.facts.update(facts)
        if self.is_exhaustive(item) and len(fields) == len(field_keys(self.workspace.read(item)[1])):
            shape.closed[f"fields of {prefix[:-1]}" if prefix else "fields"] = list(facts)

    def add_trait(self, shape: Shape, inner: Json, scope: Scope, members: list[Member], offered: list[Member]) -> None:
        def is_required(member: Member) -> bool:
            kind, own = self.workspace.read(member.item)
            return not own[{"assoc_const": "value", "assoc_type": "type", "function": "has_body"}[kind]]

        required = []
        for one in offered:
            facts = list(self.value(one.name, one.item, scope))
            shape.facts.update(facts)
            required += [facts[0][0]] if is_required(one) else []
        if inner["is_dyn_compatible"]:
            shape.facts["use as `dyn`"] = ""
        # No program can implement a trait that needs something that is not offered.
        if "{" + UNNAMED not in shape.facts["definition"] and len(required) == sum(map(is_required, members)):
            shape.closed["required items"] = required

    def value(self, name: str, item: Item, scope: Scope, *outer_generics: Json) -> Iterator[tuple[str, str]]:
        """The facts of a function, constant or alias, which may belong to a type or trait."""
        kind, inner = self.workspace.read(item)
        if kind == "function":
            key = f"{name}()" if name else "definition"
            yield key, scope.function(inner, *outer_generics)
            if inner["header"]["is_const"]:
                yield f"`const` of {key}", ""
        elif kind == "assoc_type":
            yield f"type {name}", " + ".join(scope.within(inner["generics"]).bounds(inner["bounds"]))
        elif kind == "type_alias":
            own = scope.within(inner["generics"])
            yield "definition", f"type{own.declared(inner['generics'])} = {own.type(inner['type'])}"
        else:
            # A constant's references are static, whether or not it says so.
            text = scope.type(inner["type"]).replace("&'static ", "&")
            yield name or "definition", f"{'static' if kind == 'static' else 'const'} {text}"

    def implementation(self, block: Json, outer: Scope, owner: str) -> Iterator[tuple[str, str]]:
        scope = outer.within_impl(block)
        trait = scope.path(block["trait"])
        if trait in UNUSED:
            return
        head = f"impl {trait} for {scope.names['Self']}".removesuffix(f" for {owner}")
        # The conditions that rustdoc infers for an auto trait, or copies with a blanket `impl`, are not the type's own.
        is_written = not block["is_synthetic"] and not block["blanket_impl"]
        yield head, scope.conditions(block["generics"]).strip() if is_written else ""
        for item in filter(None, (self.workspace.find(scope.crate, key) for key in block["items"])):
            kind, inner = self.workspace.read(item)
            if kind == "assoc_type":
                yield f"type {self.workspace.entry(item)['name']} of {head}", scope.within(inner["generics"]).type(inner["type"])
