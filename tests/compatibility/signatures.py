"""Writes the types and signatures of rustdoc's JSON as text that only a change for their users alters.

Aliases are expanded, type parameters are numbered, and names of arguments and lifetimes other than 'static are left out.
A type of the workspace stands in braces, under the name that the caller has for it.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace

from workspace import Item, Json, Workspace

STANDARD_CRATES = ("alloc", "core", "std")


def joined(before: str, parts: Iterable[str], after: str = "") -> str:
    text = ", ".join(part for part in parts if part)
    return before + text + after if text else ""


def parameters(generics: Json) -> list[Json]:
    """The parameters that have a name in the source, and are no lifetimes."""
    return [
        one for one in generics["params"] if "lifetime" not in one["kind"] and not one["kind"].get("type", {}).get("is_synthetic")
    ]


def default_of(parameter: Json) -> Json:
    return next(iter(parameter["kind"].values()))["default"]


@dataclass(frozen=True)
class Scope:
    """A place in a crate, with the type parameters that it knows."""

    workspace: Workspace
    name_of: Callable[[Item], str]
    crate: str
    names: dict[str, str] = field(default_factory=dict)

    def within(self, generics: Json) -> "Scope":
        first = len(self.names.keys() - {"Self"})
        new = {one["name"]: f"T{number}" for number, one in enumerate(parameters(generics), first)}
        return replace(self, names=self.names | new)

    def within_impl(self, block: Json) -> "Scope":
        scope = self.within(block["generics"])
        return replace(scope, names=scope.names | {"Self": scope.type(block["for"])})

    def type(self, node: Json) -> str:
        if node is None:
            return "()"
        if isinstance(node, str):
            return "_"
        ((kind, inner),) = node.items()
        if kind == "array":
            return f"[{self.type(inner['type'])}; {self.names.get(inner['len'], inner['len'])}]"
        if kind == "borrowed_ref":
            lifetime = "'static " if inner["lifetime"] == "'static" else ""
            return f"&{lifetime}{'mut ' if inner['is_mutable'] else ''}{self.type(inner['type'])}"
        if kind == "dyn_trait":
            traits = sorted(self.path(one["trait"]) for one in inner["traits"])
            return "dyn " + " + ".join(traits + ["'static"] * (inner["lifetime"] == "'static"))
        if kind == "function_pointer":
            return "fn" + self.call(inner["sig"])
        if kind == "generic":
            return self.names.get(inner, inner)
        if kind == "impl_trait":
            return "impl " + " + ".join(self.bounds(inner))
        if kind == "primitive":
            return str(inner)
        if kind == "qualified_path":
            return f"{self.type(inner['self_type'])}::{inner['name']}"
        if kind == "raw_pointer":
            return f"*{'mut' if inner['is_mutable'] else 'const'} {self.type(inner['type'])}"
        if kind == "resolved_path":
            return self.path(inner)
        if kind == "slice":
            return f"[{self.type(inner)}]"
        if kind == "tuple":
            return f"({', '.join(map(self.type, inner))})"
        raise ValueError(f"rustdoc has a kind of type that signatures.py does not know: {kind}")

    def path(self, path: Json) -> str:
        item, given = self.workspace.find(self.crate, path["id"]), path["args"] or {}
        kind, inner = self.workspace.read(item)
        angled = given.get("angle_bracketed", {"args": [], "constraints": []})
        arguments = [self.argument(one) for one in angled["args"] if "lifetime" not in one]
        if item and kind == "type_alias":
            scope = replace(self, crate=item.crate, names={})
            for number, one in enumerate(parameters(inner["generics"])):
                scope.names[one["name"]] = arguments[number] if number < len(arguments) else scope.type(default_of(one))
            return scope.type(inner["type"])
        name = f"{{{self.name_of(item)}}}" if item else self.foreign_name(path)
        if call := given.get("parenthesized"):
            return f"{name}({', '.join(map(self.type, call['inputs']))}) -> {self.type(call['output'])}"
        return name + joined("<", arguments + sorted(map(self.constraint, angled["constraints"])), ">")

    def foreign_name(self, path: Json) -> str:
        """The private modules of a foreign crate change with its version, so they are left out."""
        about = self.workspace.crates[self.crate]["paths"].get(str(path["id"]))
        if not about:
            return str(path["path"]).rpartition("::")[2]
        crate, *rest = about["path"]
        return f"{rest[0] if crate in STANDARD_CRATES else crate}::{rest[-1]}"

    def argument(self, node: Json) -> str:
        if "type" in node:
            return self.type(node["type"])
        value = node.get("const") or node["constant"]
        return self.names.get(value["expr"], value["expr"])

    def constraint(self, node: Json) -> str:
        if equal := node["binding"].get("equality"):
            return f"{node['name']} = {self.argument(equal)}"
        return f"{node['name']}: {' + '.join(self.bounds(node['binding']['constraint']))}"

    def bounds(self, nodes: list[Json]) -> list[str]:
        traits = [one["trait_bound"] for one in nodes if "trait_bound" in one]
        texts = [("?" if one["modifier"] == "maybe" else "") + self.path(one["trait"]) for one in traits]
        return sorted(texts + ["'static"] * ({"outlives": "'static"} in nodes))

    def conditions(self, *all_generics: Json) -> str:
        """One `where` clause with all bounds, wherever the source has them."""
        found = set()
        for generics in all_generics:
            for one in parameters(generics):
                bounds = self.bounds(one["kind"].get("type", {}).get("bounds", []))
                found |= {f"{self.names[one['name']]}: {bound}" for bound in bounds}
            for one in filter(None, (one.get("bound_predicate") for one in generics["where_predicates"])):
                found |= {f"{self.type(one['type'])}: {bound}" for bound in self.bounds(one["bounds"])}
        return joined(" where ", sorted(found))

    def declared(self, generics: Json) -> str:
        """The parameters that a user must give. A new one with a default breaks no program."""
        return joined("<", (self.names[one["name"]] for one in parameters(generics) if default_of(one) is None), ">")

    def call(self, signature: Json) -> str:
        inputs = (("self: " if name == "self" else "") + self.type(node) for name, node in signature["inputs"])
        return f"({', '.join(inputs)})" + (f" -> {self.type(signature['output'])}" if signature["output"] else "")

    def function(self, inner: Json, *outer_generics: Json) -> str:
        scope, generics = self.within(inner["generics"]), inner["generics"]
        words = "".join(f"{word} " for word in ("async", "unsafe") if inner["header"][f"is_{word}"])
        return f"{words}fn{scope.declared(generics)}{scope.call(inner['sig'])}{scope.conditions(*outer_generics, generics)}"
