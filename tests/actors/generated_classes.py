"""Writes modules with actor classes that inherit, override and decorate one method, `work`.

Each method and each decorator returns what it was given, so a result shows the whole call.
"""

import functools
import inspect
from collections.abc import Callable
from dataclasses import dataclass, replace
from random import Random
from typing import Any, Final, Literal, NamedTuple

from effactor import Program

Kind = Literal["def", "async def", "program", "async generator", "generator"]
Section = Literal["positional", "either", "keyword"]

KINDS: Final[tuple[Kind, ...]] = ("def", "async def", "program", "async generator", "generator")
SECTIONS: Final[tuple[Section, ...]] = ("positional", "either", "keyword")

HEADER: Final = """
import attrs, dataclasses
from effactor import program, pure
from actors.generated_classes import logged, logged_async, noting, with_keyword
"""
AS_ACTORS: Final = "from effactor import Actor, actormethod\n"
AS_PLAIN_CLASSES: Final = "class Actor: pass\nactormethod = lambda method: method\n"


# ---------------------------------------------------------------- the decorators


def logged(method: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(method)
    def call(*args: object, **kwargs: object) -> object:
        return method(*args, **kwargs)

    return call


def logged_async(method: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(method)
    async def call(*args: object, **kwargs: object) -> object:
        return await method(*args, **kwargs)

    return call


def noting(method: Callable[..., Any]) -> Callable[..., Any]:
    """Note in the object's `calls` how the arguments were written."""

    @functools.wraps(method)
    def call(self: Any, *args: object, **kwargs: object) -> object:
        self.calls.append((args, list(kwargs.items())))
        return method(self, *args, **kwargs)

    return call


def with_keyword(method: Callable[..., Any]) -> Callable[..., Any]:
    """Supply each argument that is only a keyword and was left out, as injection does."""
    parameters = inspect.signature(method).parameters.values()
    injected = {each.name: -1 for each in parameters if each.kind is each.KEYWORD_ONLY}

    @functools.wraps(method)
    def call(*args: object, **kwargs: object) -> object:
        result = method(*args, **(injected | kwargs))
        return result  # noqa: RET504 - many decorators do something in between

    return call


# ---------------------------------------------------------------- the classes


@dataclass(frozen=True)
class Parameter:
    name: str
    section: Section
    default: int | None


class Call(NamedTuple):
    args: list[int]
    kwargs: dict[str, int]


class Module(NamedTuple):
    """The source of classes. It needs `AS_ACTORS` or `AS_PLAIN_CLASSES` before it.

    Attributes:
        parameters: For each actor class, the parameters of the message `work` of that class.
        is_valid: Whether effactor must accept the classes.
    """

    source: str
    parameters: dict[str, list[Parameter]]
    is_valid: bool


def draw_module(random: Random) -> Module:
    """Draw `Class0`, and up to three classes that each derive from the one before."""
    kind = random.choices(KINDS, weights=(8, 4, 4, 4, 1))[0]
    is_valid = kind != "generator"
    parameters = _draw_parameters(random)
    rebuild = random.choice(["", "", "@attrs.define\n", "@dataclasses.dataclass(slots=True)\n"])
    method = _method(random, kind, parameters, calls_super=False, is_marked=True)
    classes = [f"{rebuild}class Class0(Actor):\n    calls: object = None\n{method}"]
    of_class = {"Class0": parameters}
    for number in range(1, random.randint(1, 4)):
        name = f"Class{number}"
        base = f"Class{number - 1}"
        if random.random() < 0.1:
            method = "    pass\n"
        elif random.random() < 0.2:
            method = _method(random, kind, None, calls_super=True, is_marked=False)
        else:
            inherited = parameters
            parameters = _draw_override(random, inherited, number)
            if inherited and random.random() < 0.05:
                parameters = parameters[1:]
                is_valid = False
            method = _method(
                random,
                kind,
                parameters,
                calls_super=is_valid and random.random() < 0.6,
                is_marked=random.random() < 0.4,
                passed=inherited,
            )
        if random.random() < 0.35:
            classes.append(f"class Mixin{number}:\n{method}")
            classes.append(f"{rebuild}class {name}(Mixin{number}, {base}):\n    pass\n")
        else:
            classes.append(f"{rebuild}class {name}({base}):\n{method}")
        of_class[name] = parameters
    return Module(HEADER + "\n".join(classes), of_class, is_valid)


def _draw_parameters(random: Random) -> list[Parameter]:
    parameters: list[Parameter] = []
    needs_default = False
    for section in SECTIONS:
        for _ in range(random.randint(0, 2)):
            has_default = random.random() < 0.5 or (needs_default and section != "keyword")
            needs_default = needs_default or has_default
            default = random.randrange(10) if has_default else None
            parameters.append(Parameter(f"p{len(parameters)}", section, default))
    return parameters


def _draw_override(random: Random, inherited: list[Parameter], number: int) -> list[Parameter]:
    """Change some defaults, and perhaps add a parameter."""
    parameters = [
        each if each.default is None else replace(each, default=random.choice([each.default, 77]))
        for each in inherited
    ]
    if random.random() < 0.4:
        parameters.append(Parameter(f"added{number}", random.choice(SECTIONS[1:]), number))
    return sorted(parameters, key=lambda each: SECTIONS.index(each.section))


def _signature(parameters: list[Parameter]) -> str:
    def texts(section: Section) -> list[str]:
        return [
            f"{each.name}: int" + ("" if each.default is None else f" = {each.default}")
            for each in parameters
            if each.section == section
        ]

    keywords = ["*", *texts("keyword")] if texts("keyword") else []
    return ", ".join(["self", *texts("positional"), "/", *texts("either"), *keywords])


def _method(
    random: Random,
    kind: Kind,
    parameters: list[Parameter] | None,
    *,
    calls_super: bool,
    is_marked: bool,
    passed: list[Parameter] | None = None,
) -> str:
    """Write `work`. Without *parameters*, it takes `*args` and `**kwargs`, and passes them on."""
    if parameters is None:
        signature = "self, *args, **kwargs"
        given = "(args, list(kwargs.items()))"
        arguments = "*args, **kwargs"
    else:
        signature = _signature(parameters)
        given = f"[{', '.join(each.name for each in parameters)}]"
        arguments = ", ".join(
            f"{each.name}={each.name}" if each.section == "keyword" else each.name
            for each in passed or []
        )
    inherited = f"super().work({arguments})"
    if kind == "def":
        body = [f"return {given}, {inherited if calls_super else None}"]
    elif kind == "async def":
        body = [f"return {given}, {f'await {inherited}' if calls_super else None}"]
    elif kind == "async generator":
        body = [f"yield {given}"]
        body += [f"async for item in {inherited}: yield item"] if calls_super else []
    else:
        body = [f"return {given}, (yield from {inherited if calls_super else 'pure(None)'})"]
    choices = ["@logged", "@noting", "@noting", "@with_keyword"]
    choices += ["@logged_async"] if kind == "async def" else []
    lines = ["@actormethod"] if is_marked else []
    lines += random.choices(choices, k=random.choice([0, 0, 1, 1, 2]))
    lines += ["@program"] if kind == "program" else []
    lines.append(f"{'async def' if kind.startswith('async') else 'def'} work({signature}):")
    lines += [f"    {line}" for line in body]
    return "".join(f"    {line}\n" for line in lines)


# ---------------------------------------------------------------- the calls


def draw_call(random: Random, parameters: list[Parameter]) -> Call:
    """Draw a call that fits *parameters*. Some arguments are equal to a default."""
    args: list[int] = []
    keywords: list[tuple[str, int]] = []
    is_positional = True
    for each in parameters:
        value = 100 + len(args) + len(keywords)
        if each.default is not None and random.random() < 0.3:
            value = each.default
        is_given = each.default is None or random.random() < 0.5
        if each.section != "positional" and random.random() < 0.5:
            is_positional = False
        is_positional = is_positional and is_given and each.section != "keyword"
        if is_positional:
            args.append(value)
        elif is_given and each.section != "positional":
            keywords.append((each.name, value))
    random.shuffle(keywords)
    return Call(args, dict(keywords))


async def result_of(returned: Any, run: Callable[[Program[Any, Any]], Any]) -> object:
    """Return what the caller of a method gets in the end, after the call has *returned*."""
    if isinstance(returned, Program):
        return await run(returned)
    if inspect.isasyncgen(returned):
        return [item async for item in returned]
    return await returned if inspect.iscoroutine(returned) else returned
