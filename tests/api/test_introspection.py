"""Python's tools find the source and the types of all that is public."""

import asyncio
import inspect
import pkgutil
import subprocess
import sys
import typing
from collections.abc import Callable, Iterator
from importlib import import_module

import pytest

import effactor
from effactor._internal.canonical import canonical
from effactor._internal.module_names import module_of, with_public_modules
from effactor._internal.quoting import quoted
from effactor.programs._type_hints import format_type

PUBLIC_MODULES = [
    "effactor",
    *(
        module.name
        for module in pkgutil.walk_packages(effactor.__path__, "effactor.")
        if "._" not in module.name and module.name not in {"effactor.cli", "effactor.compat"}
        if ".django." not in module.name  # only Django imports these
    ),
]

Definition = type[object] | Callable[..., object]


def public_definitions(module_name: str) -> Iterator[tuple[str, Definition]]:
    """Yield the classes and functions of a module, and the methods of those classes."""
    module = import_module(module_name)
    defined_here = [
        name
        for name, value in vars(module).items()
        if not name.startswith("_") and getattr(value, "__module__", None) == module_name
    ]
    for name in getattr(module, "__all__", defined_here):
        value = getattr(module, name)
        if inspect.isfunction(value):
            yield name, value
        elif inspect.isclass(value):
            yield name, value
            yield from public_methods(value)


def public_methods(cls: type[object]) -> Iterator[tuple[str, Definition]]:
    for base in cls.__mro__:
        if not base.__module__.startswith("effactor"):
            continue
        for name, member in list(vars(base).items()):  # reading annotations adds their cache
            if name.startswith("_") and not name.endswith("__"):
                continue
            if name == "__new__" and hasattr(base, "_fields"):
                continue  # Python generates it for a named tuple, without the module's names
            # Properties, cached properties, and class and static methods hold their function.
            wrapped = [getattr(member, field, None) for field in ("fget", "func", "__func__")]
            for function in (member, *wrapped):
                if inspect.isfunction(function):
                    yield f"{cls.__name__}.{name}", function


def is_generated(definition: Definition) -> bool:
    """Return whether this is a method without a source, such as the `__init__` of a dataclass."""
    function = inspect.unwrap(definition)
    return inspect.isfunction(function) and function.__code__.co_filename.startswith("<")


def print_problems(module_name: str) -> None:
    for name, definition in public_definitions(module_name):
        try:
            typing.get_type_hints(definition)
            # Python looks for a class in its `__module__`, which for an error is the public one.
            is_error = inspect.isclass(definition) and issubclass(definition, BaseException)
            if not is_generated(definition) and not is_error:
                inspect.getsource(definition)
        except Exception as error:
            sys.stdout.write(f"{name}: {error!r}\n")


def output_of(*arguments: str) -> str:
    done = subprocess.run([sys.executable, *arguments], capture_output=True, text=True, check=False)
    assert done.stderr == ""
    return done.stdout


@pytest.mark.campaign
@pytest.mark.parametrize("module_name", PUBLIC_MODULES)
def test_all_that_is_public_has_its_source_and_its_type_hints(module_name: str) -> None:
    # A fresh process, because a hint may resolve only after another module was imported.
    assert output_of(__file__, module_name) == ""


@pytest.mark.parametrize("module_name", PUBLIC_MODULES)
def test_all_that_is_public_has_its_type_hints(module_name: str) -> None:
    for _, definition in public_definitions(module_name):
        typing.get_type_hints(definition)


def test_hints_from_modules_that_load_late_are_the_real_classes() -> None:
    hint = typing.get_type_hints(effactor.programs.Program.fork)["return"]
    assert "effactor.programs.Fiber" in with_public_modules(str(hint))
    hint = typing.get_type_hints(effactor.actors.Inbox.put)["return"]
    assert asyncio.Future[None] in typing.get_args(hint)


@pytest.mark.process
def test_type_hints_need_no_extra() -> None:
    program = """
import sys, typing
sys.modules |= dict.fromkeys(["langchain_core", "pydantic_ai", "temporalio"])  # as if not installed
from effactor.agents import LangChainModel, PydanticAgent
from effactor.durable import Durable
for cls in (LangChainModel, PydanticAgent, Durable):
    print(typing.get_type_hints(cls.__init__))
"""
    hints = output_of("-c", program)
    assert "langchain_core.runnables.Runnable" in hints
    assert "pydantic_ai.agent.AbstractAgent" in hints
    assert "temporalio.client.Client" in hints


@pytest.mark.parametrize("module_name", sorted({*PUBLIC_MODULES} - {"effactor.testing"}))
def test_a_public_name_is_stored_with_a_public_module(module_name: str) -> None:
    for name, definition in public_definitions(module_name):
        if "." not in name:
            assert module_of(definition) in PUBLIC_MODULES, name
            assert hasattr(import_module(module_of(definition)), definition.__name__), name


def test_two_functions_of_one_name_keep_their_own_modules() -> None:
    assert module_of(effactor.pure) == "effactor"
    assert module_of(effactor.flow.pure) == "effactor.flow"


def test_a_digest_and_an_error_show_no_private_module() -> None:
    union = effactor.Actor | None
    assert canonical(union) == "effactor.Actor | None"
    assert quoted(union) == "effactor.Actor | None"
    assert format_type(effactor.ActorRef[int]) == "effactor.ActorRef[int]"


if __name__ == "__main__":
    print_problems(sys.argv[1])
