"""Writes Rust code that uses everything public in a release of `hapax_client`: `python3 -m make.rust_surface JSON OUT`.

JSON is the directory that this fills, in a checkout of the release:

    RUSTC_BOOTSTRAP=1 RUSTDOCFLAGS='-Z unstable-options --output-format json' \\
        cargo doc --no-deps -p hapax-client -p hapax-core -p hapax-wire --features hapax-client/testing,hapax-client/tower

The code matches each enum exhaustively, takes apart and builds each struct whose fields are all public, calls each
function, implements each trait, and requires each trait that a type has. It is compiled, never run.
"""

import re
import sys
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from .rust_syntax import Item, Json, Surface, Syntax, UnnameableError, tagged

LINES_MAX = 700
HEAD = "//! Uses of {}. Written by `tests/compat/make/rust_surface.py`.\n\nuse super::{{any, is}};\nuse hapax_client as hapax;\n"
#: Traits that are unstable, or that callers do not name.
SKIPPED_TRAITS = {"Drop", "Freeze", "RefUnwindSafe", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin", "UnwindSafe"}


def angled(names: list[str]) -> str:
    return f"<{', '.join(names)}>" if names else ""


def is_exhaustive(item: Item) -> bool:
    return "non_exhaustive" not in item.data["attrs"]


def rebuilt(syntax: Syntax, item: Item, path: str) -> tuple[str, str] | None:
    """A pattern for a struct or variant, and a literal of what it binds; None if a field is private."""
    kind, about = tagged(item.inner["kind"])
    if not is_exhaustive(item) or (kind == "tuple" and None in about):
        return None
    if about is None:
        return path, path
    if kind != "tuple" and about["has_stripped_fields"]:
        return None
    fields = [item.child(number) for number in (about if kind == "tuple" else about["fields"])]
    names = [f"f{field.name}" if kind == "tuple" else field.name for field in fields]
    values = [f"is::<{syntax.inferred(field.inner)}>({name})" for name, field in zip(names, fields, strict=True)]
    if kind == "tuple":
        return f"{path}({', '.join(names)})", f"{path}({', '.join(values)})"
    members = "".join(f"            {name}: {value},\n" for name, value in zip(names, values, strict=True))
    return f"{path} {{ {', '.join(names)} }}", f"{path} {{\n{members}        }}"


def shape(syntax: Syntax, path: str) -> Iterator[str]:
    """The variants of an enum, or the fields of a struct."""
    item = syntax.item
    names, where = syntax.generics(item.inner["generics"])
    own = path + angled([re.sub(r"const (\w+):.*", r"\1", name) for name in names])
    syntax = replace(syntax, own=own)
    if item.kind == "enum":
        variants = [rebuilt(syntax, it, f"{path}::{it.name}") for it in map(item.child, item.inner["variants"])]
        arms = [arm for arm in variants if arm]
        if not is_exhaustive(item) or len(arms) < len(variants):
            arms.append(("other", "other"))
    elif whole := rebuilt(syntax, item, path):
        arms = [whole]
    else:
        kind, about = tagged(item.inner["kind"])
        for field in (item.child(it) for it in (about if kind == "tuple" else about["fields"]) if it is not None):
            read = f"is::<&{syntax.inferred(field.inner)}>(&it.{field.name});"
            yield f"fn field_{field.name}{angled(names)}(it: &{own}){where} {{ {read} }}"
        return
    body = "".join(f"        {pattern} => {literal},\n" for pattern, literal in arms)
    yield f"fn rebuild{angled(names)}(it: {own}) -> {own}{where} {{\n    match it {{\n{body}    }}\n}}"


def call(syntax: Syntax, function: Item, path: str, *outer: Json) -> str:
    """A function with the signature of `function`, which calls it. What has no public name is left to inference."""
    signature, header = function.inner["sig"], function.inner["header"]
    names, where = syntax.generics(*outer, function.inner["generics"])
    parameters, arguments, of_output, is_whole = [], [], syntax, True
    for position, (name, kind) in enumerate(signature["inputs"]):
        of_input = syntax
        if name == "self" and tagged(kind)[0] == "borrowed_ref" and not kind["borrowed_ref"]["lifetime"]:
            of_input = of_output = replace(syntax, elided="'this")
            names.insert(0, "'this")
        try:
            parameters.append(f"a{position}: {of_input.type(kind)}")
            arguments.append(f"a{position}")
        except UnnameableError:
            arguments.append("any()")
            is_whole = False
    body = f"{path}({', '.join(arguments)})"
    try:
        output = of_output.type(signature["output"]) if signature["output"] else "()"
        if not is_whole:
            raise UnnameableError
    except UnnameableError:
        return f"fn call_{function.name}{angled(names)}({', '.join(parameters)}){where} {{ let _ = {body}; }}"
    if header["is_async"]:
        # A generic future is `Send` only if its arguments are: the program spawns those.
        is_generic = any(not name.startswith("'") for name in names) or "impl " in "".join(parameters)
        output = f"impl Future<Output = {output}>{'' if is_generic else ' + Send'}"
    const = "const " if header["is_const"] else ""
    return f"{const}fn call_{function.name}{angled(names)}({', '.join(parameters)}) -> {output}{where} {{ {body} }}"


def implementations(syntax: Syntax, path: str) -> Iterator[str]:
    """The methods, constants and traits of a type."""
    bounds: dict[str, list[str]] = defaultdict(list)
    for position, block in enumerate(map(syntax.item.child, syntax.item.inner["impls"])):
        about = block.inner
        if about["blanket_impl"] or about["is_negative"]:
            continue
        with suppress(UnnameableError):
            inside = replace(syntax, own=syntax.type(about["for"]))
            if not about["trait"]:
                for member in map(block.child, about["items"]):
                    if member.kind == "function":
                        with suppress(UnnameableError):
                            code = call(inside, member, f"<{inside.own}>::{member.name}", about["generics"])
                            yield code.replace("fn call_", f"fn call_{position}_", 1)
                    elif member.kind == "assoc_const":
                        yield f"const _: {inside.type(member.inner['type'])} = {path}::{member.name};"
            elif block.origin(about["trait"]["id"])[-1] not in SKIPPED_TRAITS:
                named = replace(inside, elided="'any")
                trait, own = named.path(about["trait"]), named.type(about["for"])
                names, where = named.generics(about["generics"])
                names = ["'any"] * ("'any" in trait + own) + names
                if names:
                    yield f"fn has_trait_{position}{angled(names)}(it: {own}) -> impl {trait}{where} {{ it }}"
                else:
                    bounds[own].append(trait)
    if bounds:
        yield f"fn has_traits() where {', '.join(own + ': ' + ' + '.join(traits) for own, traits in bounds.items())} {{}}"


def implement(syntax: Syntax, path: str) -> Iterator[str]:
    """A caller's own implementation of a trait, unless every suitable type has it."""
    trait = syntax.item
    methods = [it for it in map(trait.child, trait.inner["items"]) if it.kind == "function"]
    if not methods:
        yield f"fn is_trait(_: impl {path}) {{}}"
        return
    yield f"struct Own;\nimpl {path} for Own {{"
    for method in methods:
        signature, (names, where) = method.inner["sig"], syntax.generics(method.inner["generics"])
        inputs = ", ".join(f"{name}: {syntax.type(kind)}" for name, kind in signature["inputs"])
        output = f" -> {syntax.type(signature['output'])}" if signature["output"] else ""
        yield f"    fn {method.name}{angled(names)}({inputs}){output}{where} {{ any() }}"
    yield "}"
    if trait.inner["is_dyn_compatible"]:
        yield f"fn as_object(it: &Own) -> &dyn {path} {{ it }}"


def uses(surface: Surface, item: Item, path: str) -> Iterator[str]:
    syntax, first = Syntax(surface, item), surface.paths[item.origin(item.data["id"])]
    if path != first:
        is_plain_type = item.kind in ("struct", "enum") and not item.inner["generics"]["params"]
        yield f"fn is_same(it: {path}) -> {first} {{ it }}" if is_plain_type else f"use {path} as _;"
    elif item.kind in ("struct", "enum"):
        yield from shape(syntax, path)
        yield from implementations(syntax, path)
    elif item.kind == "function":
        yield call(syntax, item, path)
    elif item.kind == "constant":
        yield f"const _: {syntax.type(item.inner['type'])} = {path};"
    elif item.kind == "type_alias":
        names = angled(syntax.generics(item.inner["generics"])[0])
        yield f"fn is_alias{names}(it: {path}{names}) {{ is::<{syntax.inferred(item.inner['type'])}>(it); }}"
    elif item.kind == "trait":
        yield from implement(syntax, path)
    else:
        raise NotImplementedError(item.kind)


def main() -> None:
    surface, out = Surface(Path(sys.argv[1])), Path(sys.argv[2])
    blocks: dict[str, list[str]] = defaultdict(list)
    for path, item in surface.public:
        code = "\n".join(uses(surface, item, "::".join(("hapax", *path))))
        blocks[path[0] if len(path) > 1 else "top"].append("\nconst _: () = {\n" + re.sub(r"(?m)^", "    ", code) + "\n};\n")
    blocks["top"] += [f"\nuse {path} as _;\n" for path in surface.foreign]
    out.mkdir(parents=True, exist_ok=True)
    modules = []
    for module, texts in sorted(blocks.items()):
        parts = [""]
        for text in texts:
            if (parts[-1] + text).count("\n") > LINES_MAX:
                parts.append("")
            parts[-1] += text
        for number, part in enumerate(parts, 1):
            modules.append(module if len(parts) == 1 else f"{module}_{number}")
            about = "the top level of `hapax_client`" if module == "top" else f"`hapax_client::{module}`"
            (out / f"{modules[-1]}.rs").write_text(HEAD.format(about) + part)
    (out / "mod.rs").write_text(
        "//! Uses of everything public in `hapax_client`. Written by `tests/compat/make/rust_surface.py`.\n\n"
        + "".join(f"mod {module};\n" for module in modules)
        + "\n/// Requires a type.\nfn is<T>(it: T) -> T {\n    it\n}\n"
        + '\n/// A value of a type that has no public name.\nfn any<T>() -> T {\n    unreachable!("compiled, never run")\n}\n'
    )


if __name__ == "__main__":
    main()
