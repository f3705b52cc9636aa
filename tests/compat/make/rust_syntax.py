"""Writes the types and bounds of rustdoc's JSON as Rust source, by the names that a user of `hapax_client` has for them."""

import json
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

Json = Any
#: The path at which an item is defined. It is the same in the JSON of every crate.
Origin = tuple[str, ...]

#: Items of other crates whose public path is not `crate::Name` or `std::module::Name`.
ELSEWHERE = {
    "DeserializeOwned": "serde::de::DeserializeOwned",
    "Parts": "http::request::Parts",
    "AsyncRead": "tokio::io::AsyncRead",
    "AsyncWrite": "tokio::io::AsyncWrite",
    "Instant": "tokio::time::Instant",
    "Stream": "futures_util::Stream",
}
#: Crates whose types a user of the client needs. Others, such as bincode, are an implementation detail.
NAMED_CRATES = {"bytes", "futures_core", "http", "http_body", "serde", "serde_core", "serde_json", "tokio", "tower_layer",
                "tower_service"}  # fmt: skip
PRELUDE = {"Option", "Result", "Vec", "String", "Box", "Send", "Sync", "Unpin", "Clone", "Copy", "Default", "PartialEq", "Eq",
           "PartialOrd", "Ord", "From", "Into", "TryFrom", "AsRef", "Fn", "FnMut", "FnOnce", "Future", "Iterator",
           "IntoIterator", "Sized"}  # fmt: skip


class UnnameableError(Exception):
    """The type has no public path."""


def tagged(value: Json) -> tuple[str, Json]:
    """The variant and the content of one of rustdoc's enums."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


@dataclass(frozen=True)
class Item:
    """An item, with the crate in which its ids count."""

    crate: Json
    data: Json

    @property
    def kind(self) -> str:
        return tagged(self.data["inner"])[0]

    @property
    def inner(self) -> Json:
        return tagged(self.data["inner"])[1]

    @property
    def name(self) -> str:
        return str(self.data["name"])

    def child(self, number: int) -> "Item":
        return Item(self.crate, self.crate["index"][str(number)])

    def origin(self, number: int) -> Origin:
        return tuple(self.crate["paths"][str(number)]["path"])


class Surface:
    """Everything that can be named through `hapax_client`."""

    def __init__(self, directory: Path) -> None:
        self.defined: dict[tuple[Origin, str], Item] = {}
        for name in ("hapax_core", "hapax_wire", "hapax_client"):
            crate = json.loads((directory / f"{name}.json").read_text())
            for number, summary in crate["paths"].items():
                if summary["crate_id"] == 0 and number in crate["index"]:
                    self.defined[tuple(summary["path"]), summary["kind"]] = Item(crate, crate["index"][number])
        #: Public paths of items that other projects define.
        self.foreign: list[str] = []
        #: Each public path and its item, the shortest first.
        self.public = sorted(self._walk(self.defined[("hapax_client",), "module"], ()), key=lambda it: (len(it[0]), it[0]))
        self.paths: dict[Origin, str] = {}
        for path, item in self.public:
            self.paths.setdefault(item.origin(item.data["id"]), "::".join(("hapax", *path)))

    def _walk(self, module: Item, path: Origin) -> Iterator[tuple[Origin, Item]]:
        for item in map(module.child, module.inner["items"]):
            name, target = item.name, item
            if item.kind == "use":
                assert not item.inner["is_glob"], item.inner
                summary = item.crate["paths"][str(item.inner["id"])]
                name = item.inner["name"]
                target = self.defined.get((tuple(summary["path"]), summary["kind"]), item)
            if target.kind == "module":
                yield from self._walk(target, (*path, name))
            elif target.kind == "use":
                self.foreign.append("::".join(("hapax", *path, name)))
            else:
                yield (*path, name), target


@dataclass(frozen=True)
class Syntax:
    """Writes the types of one item."""

    surface: Surface
    item: Item
    #: What `Self` stands for.
    own: str = "Self"
    #: What an elided lifetime stands for.
    elided: str = ""
    #: Whether `_` may stand for a type without a public path.
    infers: bool = False

    def inferred(self, kind: Json) -> str:
        return replace(self, infers=True).type(kind)

    def name(self, number: int) -> str:
        origin = self.item.origin(number)
        crate, name = origin[0], origin[-1]
        if origin in self.surface.paths:
            return self.surface.paths[origin]
        if crate in ("core", "alloc", "std"):
            return name if name in PRELUDE and origin[1] not in ("io", "fmt") else f"std::{origin[1]}::{name}"
        if crate in NAMED_CRATES:
            return ELSEWHERE.get(name, f"{crate.removesuffix('_core')}::{name}")
        raise UnnameableError(origin)

    def lifetime(self, lifetime: str | None) -> str:
        return (self.elided or lifetime or "") if lifetime in (None, "'_") else str(lifetime)

    def path(self, path: Json) -> str:
        name = self.name(path["id"])
        match tagged(path["args"]) if path["args"] else None:
            case ("parenthesized", args):
                inner = replace(self, elided="")
                output = f" -> {inner.type(args['output'])}" if args["output"] else ""
                return f"{name}({', '.join(map(inner.type, args['inputs']))}){output}"
            case ("angle_bracketed", args) if args["args"] or args["constraints"]:
                parts = [*map(self._argument, args["args"]), *map(self._constraint, args["constraints"])]
                return f"{name}<{', '.join(parts)}>"
        return name

    def _argument(self, argument: Json) -> str:
        kind, value = tagged(argument)
        return self.lifetime(value) if kind == "lifetime" else value["expr"] if kind == "const" else self.type(value)

    def _constraint(self, constraint: Json) -> str:
        kind, value = tagged(constraint["binding"])
        return f"{constraint['name']}" + (f" = {self.type(value['type'])}" if kind == "equality" else f": {self.bounds(value)}")

    def type(self, kind: Json) -> str:
        match tagged(kind):
            case ("resolved_path", path):
                try:
                    return self.path(path)
                except UnnameableError:
                    if self.infers:
                        return "_"
                    raise
            case ("generic", "Self"):
                return self.own
            case ("generic" | "primitive", name):
                return str(name)
            case ("tuple", members):
                return f"({', '.join(map(self.type, members))})"
            case ("slice", element):
                return f"[{self.type(element)}]"
            case ("array", array):
                return f"[{self.type(array['type'])}; {array['len']}]"
            case ("borrowed_ref", to):
                lifetime, target = self.lifetime(to["lifetime"]), self.type(to["type"])
                target = f"({target})" if tagged(to["type"])[0] in ("dyn_trait", "impl_trait") and " + " in target else target
                return f"&{lifetime + ' ' if lifetime else ''}{'mut ' if to['is_mutable'] else ''}{target}"
            case ("impl_trait", bounds):
                return f"impl {self.bounds(bounds)}"
            case ("dyn_trait", it):
                parts = [self.path(one["trait"]) for one in it["traits"]] + ([it["lifetime"]] if it["lifetime"] else [])
                return f"dyn {' + '.join(parts)}"
            case ("qualified_path", it):
                return f"{self.type(it['self_type'])}::{it['name']}"
        raise NotImplementedError(kind)

    def bounds(self, bounds: Json) -> str:
        parts = []
        for kind, bound in map(tagged, bounds):
            if kind == "outlives":
                parts.append(self.lifetime(bound))
            elif kind == "trait_bound":
                binder = ", ".join(it["name"] for it in bound["generic_params"])
                maybe = "?" if bound["modifier"] == "maybe" else ""
                parts.append((f"for<{binder}> " if binder else "") + maybe + self.path(bound["trait"]))
        return " + ".join(parts)

    def generics(self, *all_generics: Json) -> tuple[list[str], str]:
        """The names of the parameters, and a `where` clause with all their bounds."""
        names, clauses = [], []
        for generics in all_generics:
            for parameter in generics["params"]:
                kind, about = tagged(parameter["kind"])
                if kind == "const":
                    names.append(f"const {parameter['name']}: {self.type(about['type'])}")
                elif not about.get("is_synthetic") and parameter["name"] != "'_":
                    names.append(parameter["name"])
                    if about.get("bounds"):
                        clauses.append(f"{parameter['name']}: {self.bounds(about['bounds'])}")
            for _, predicate in map(tagged, generics["where_predicates"]):
                clauses.append(f"{self.type(predicate['type'])}: {self.bounds(predicate['bounds'])}")
        names.sort(key=lambda name: not name.startswith("'"))
        return names, f" where {', '.join(clauses)}" if clauses else ""
