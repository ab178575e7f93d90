"""List the public names and signatures. Run this file to rewrite tests/api/public_api.txt.

griffe reads the source without importing it, so the list does not depend on the version of Python
or of an extra. It finds a lazily loaded name by its import under `TYPE_CHECKING`.

Rejected: `griffe check`, which compares with a git tag. It does not report a new name or a changed
annotation, and leaves no list that a reviewer can read. Also rejected: `inspect.signature`, whose
text differs between versions of Python.
"""

import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Final
from unittest.mock import Mock

import click
import griffe

from effactor.cli._main import cli
from effactor_interpreters.testing import options, plugin, server_options

ROOT: Final = Path(__file__).parents[3]
REFERENCE: Final = ROOT / "docs/api"
LIST: Final = ROOT / "tests/api/public_api.txt"
COMMAND: Final = "python tests/support/releases/public_api.py"

# Special names that say how a class is built, not how it is used.
_IMPLEMENTATION = re.compile(
    r"__(slots|repr|reduce|reduce_ex|[gs]etstate|dir|del|getattribute|post_init|effactor_\w+)__"
)


MODULES: Final = sorted(
    re.findall(r"\| \[`(effactor\.[\w.]+)`\]\(", (REFERENCE / "index.md").read_text("utf-8"))
)
"""The public modules, as the reference lists them."""


@cache
def _packages() -> griffe.ModulesCollection:
    loader = griffe.GriffeLoader(search_paths=[ROOT, ROOT / "interpreters"], allow_inspection=False)
    loader.load("effactor")
    loader.load("effactor_interpreters")
    return loader.modules_collection


def definition(path: str) -> griffe.Object:
    """Return the definition of a dotted name, wherever it is imported from."""
    found = _packages()[path]
    return found.final_target if found.is_alias else found


def exports(module: str) -> list[str]:
    return sorted(str(name) for name in _packages()[module].exports or ())


def page_of(module: str) -> Path:
    return REFERENCE / f"{re.sub('[._]', '-', module.removeprefix('effactor.'))}.md"


def public_paths() -> list[str]:
    """Return the dotted names of all public classes, functions and aliases."""
    paths: list[str] = []
    for module in MODULES:
        paths += [f"{module}.{name}" for name in exports(module)]
        # The page also describes classes that users get as results, but do not import.
        paths += re.findall(r"autoclass:: (effactor[\w.]+)", page_of(module).read_text("utf-8"))
    paths.append("effactor.VirtualActorRegistry")  # it has no other module
    return list(dict.fromkeys(paths))


@cache
def _public_definitions() -> set[str]:
    return {definition(path).path for path in public_paths()}


def _is_ours(expression: object) -> bool:
    if "[" in getattr(expression, "canonical_path", ""):
        return False  # griffe's path of a type parameter, such as `Event[V]:V`
    return isinstance(expression, griffe.ExprName) and expression.canonical_path.startswith(
        ("effactor.", "effactor_interpreters.")
    )


def _default(value: str | griffe.Expr) -> str:
    """Return a default as text, with the value of a constant instead of its name."""
    if isinstance(value, griffe.ExprName) and _is_ours(value):
        constant = definition(value.canonical_path)
        if isinstance(constant, griffe.Attribute) and constant.value is not None:
            return _default(constant.value)
    return str(value)


def _is_private_option(parameter: griffe.Parameter) -> bool:
    return parameter.kind is griffe.ParameterKind.keyword_only and parameter.name.startswith("_")


def _parameters(function: griffe.Function) -> Iterator[str]:
    kinds = griffe.ParameterKind
    stars = {kinds.var_positional: "*", kinds.var_keyword: "**"}
    previous = None
    for parameter in function.parameters:
        if _is_private_option(parameter):
            continue
        kind = parameter.kind
        if previous is kinds.positional_only and kind is not previous:
            yield "/"
        if kind is kinds.keyword_only and previous not in (kind, kinds.var_positional):
            yield "*"
        previous = kind
        text = stars.get(kind, "") + parameter.name
        if parameter.annotation is not None:
            text += f": {parameter.annotation}"
        if parameter.default is not None and kind not in stars:
            text += f" = {_default(parameter.default)}"
        yield text
    if previous is kinds.positional_only:
        yield "/"


def _signature(path: str, function: griffe.Function) -> Iterator[str]:
    labels = sorted(function.labels & {"abstractmethod", "async", "classmethod", "staticmethod"})
    decorators = [str(decorator.value) for decorator in function.decorators]
    labels += [name for name in decorators if name.endswith("contextmanager")]
    start = " ".join([*labels, "def", path])
    parameters = list(_parameters(function))
    line = f"{start}({', '.join(parameters)}) -> {function.returns}"
    if len(line) <= 140:
        yield line
    else:
        yield f"{start}("
        yield from (f"    {parameter}," for parameter in parameters)
        yield f") -> {function.returns}"
    # The keys of `**options: Unpack[Options]` are parameters too.
    for parameter in function.parameters:
        annotation = parameter.annotation
        if isinstance(annotation, griffe.ExprSubscript) and str(annotation.left) == "Unpack":
            keys = members(definition(annotation.slice.canonical_path))
            yield from (f"    **{name}: {keys[name].annotation}" for name in sorted(keys))


def members(owner: griffe.Class) -> dict[str, griffe.Object]:
    """Return the own and inherited members of a class, with those of its bases first."""
    found: dict[str, griffe.Object] = {}
    for each in reversed([owner, *owner.mro()]):
        found |= {name: member for name, member in each.members.items() if not member.is_alias}
        # A protocol has overloads without an implementation, which griffe keeps apart.
        for name, overloads in each.overloads.items():
            if overloads:
                found[name] = griffe.Function(name, lineno=overloads[0].lineno, parent=each)
                found[name].overloads = overloads
    return found


def _is_public(owner: griffe.Class, member: griffe.Object) -> bool:
    """Return whether a member is a special method, a field, or described in the reference."""
    name = member.name
    if name == "__init__" and _needs_a_private_class(member):
        return False
    if name.startswith("__") and name.endswith("__"):
        # griffe derives the `__init__` of a dataclass, in line 0, from the fields that we list.
        return bool(member.lineno) and not _IMPLEMENTATION.fullmatch(name)
    if name.startswith("_"):
        return False
    if member.is_attribute and "property" not in member.labels and not _is_set_in_init(member):
        return True
    if member.is_function and member.overloads:
        return True
    for each in (owner, *owner.mro()):
        if name in each.members and each.members[name].docstring:
            return True
        if each.docstring and re.search(rf"(?m)^ +{name}:|`{name}`", each.docstring.value):
            return True
    return False


def _needs_a_private_class(constructor: griffe.Function) -> bool:
    """Return whether only effactor can call a constructor, such as that of `Simulation`."""
    annotations = [each.annotation for each in constructor.parameters if each.required]
    needed = [definition(each.canonical_path) for each in annotations if _is_ours(each)]
    return any(each.is_class and each.path not in _public_definitions() for each in needed)


def _is_set_in_init(attribute: griffe.Attribute) -> bool:
    constructor = attribute.parent.members.get("__init__")
    if constructor is None or not constructor.lineno:
        return False
    return constructor.lineno <= attribute.lineno <= constructor.endlineno


def _attribute(path: str, attribute: griffe.Attribute) -> str:
    text = path
    if attribute.annotation is not None:
        text += f": {attribute.annotation}"
    if attribute.value is not None and not _is_set_in_init(attribute):
        text += f" = {_default(attribute.value)}"
    return text


def _keyword_only_fields(owner: griffe.Class) -> list[str]:
    """Return the keyword-only parameters of the `__init__` that griffe derives for a dataclass."""
    derived = owner.members.get("__init__")
    if not isinstance(derived, griffe.Function) or derived.lineno:
        return []
    keyword_only = griffe.ParameterKind.keyword_only
    return [each.name for each in derived.parameters if each.kind is keyword_only]


def _class(path: str, owner: griffe.Class) -> Iterator[str]:
    for decorator in owner.decorators:
        yield f"@{decorator.value}"
    variables = ", ".join(
        f"{each.name} = {each.default}" if each.default else each.name
        for each in owner.type_parameters
    )
    brackets = f"[{variables}]" if variables else ""
    yield f"class {path}{brackets}({', '.join(str(base) for base in owner.bases)})"
    # What a public base has, also from its own bases, is listed there.
    bases = [base for base in owner.mro() if base.path in _public_definitions()]
    listed_elsewhere = {each.path for base in bases for each in (base, *base.mro())}
    public = [
        member
        for member in members(owner).values()
        if member.parent.path not in listed_elsewhere and _is_public(owner, member)
    ]
    # Fields keep their order, because that is the order of the constructor's parameters.
    fields = [each for each in public if each.is_attribute and "property" not in each.labels]
    others = sorted((each for each in public if each not in fields), key=lambda each: each.name)
    if keywords := _keyword_only_fields(owner):
        yield f"    keyword-only fields: {', '.join(keywords)}"
    for member in (*fields, *others):
        yield from (f"    {line}" for line in _describe(f"{path}.{member.name}", member))


def _describe(path: str, found: griffe.Object) -> Iterator[str]:
    if isinstance(found, griffe.Class):
        yield from _class(path, found)
    elif isinstance(found, griffe.Function):
        for function in found.overloads or [found]:
            yield from _signature(path, function)
    else:
        yield _attribute(path, found)


def _names() -> Iterator[str]:
    for path in public_paths():
        yield from ("", f"# {path}")
        yield from _describe(path.rpartition(".")[2], definition(path))


def _plugin() -> Iterator[str]:
    parser = Mock()
    parser.parse_known_and_unknown_args.return_value = (None, ["--races"])
    options.add_options(parser)
    options.add_races_option(parser, ["--races"])
    server_options.add_server_options(parser)
    for call in parser.getgroup().addoption.call_args_list:
        shown = [key for key in ("action", "nargs", "default") if key in call.kwargs]
        yield " ".join(["option", *call.args, *(f"{key}={call.kwargs[key]}" for key in shown)])
    for call in parser.addini.call_args_list:
        yield f"setting {call.args[0]}: {call.kwargs.get('type', 'string')}"
    config = Mock()
    plugin.pytest_configure(config)
    for call in config.addinivalue_line.call_args_list:
        yield f"mark {call.args[1].partition(': ')[0]}"
    for module in ("plugin", "sim_fixture"):
        for member in definition(f"effactor_interpreters.testing.{module}").members.values():
            is_function = isinstance(member, griffe.Function)
            if is_function and any("pytest.fixture" in str(d.value) for d in member.decorators):
                yield f"fixture {member.name}: {member.returns}"


def _command(path: str, command: click.Command) -> Iterator[str]:
    yield path
    for parameter in command.params:
        facts = parameter.to_info_dict()
        words = [*parameter.opts, *parameter.secondary_opts]
        words += [key for key in ("required", "multiple", "is_flag") if facts.get(key)]
        if parameter.nargs != 1:
            words.append(f"nargs={parameter.nargs}")
        if isinstance(parameter.type, click.Choice):
            words.append("|".join(parameter.type.choices))
        # A flag that is off has the default False or None, depending on the version of click.
        if facts["default"] is not None and facts["default"] is not False:
            words.append(f"default={facts['default']}")
        yield f"    {' '.join(words)}"
    if isinstance(command, click.Group):
        for name in sorted(command.commands):
            _, subcommand, _ = command.resolve_command(click.Context(command), [name])
            yield from _command(f"{path} {name}", subcommand)


def public_api() -> str:
    """Return the text that public_api.txt must have for the present code."""
    lines = [f"# The public names and signatures. To rewrite this file, run: {COMMAND}"]
    lines += ["", "## effactor", *exports("effactor")]
    lines += ["", "## The modules", *_names()]
    lines += ["", "## The pytest plugin", *_plugin()]
    lines += ["", "## The command", *_command("effactor", cli)]
    return "\n".join(lines) + "\n"


if __name__ == "__main__":
    LIST.write_text(public_api(), "utf-8")
