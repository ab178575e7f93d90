"""Read the FILE argument of `effactor flow`, with the names in the modules of `--registry`."""

from collections.abc import Callable
from pathlib import Path

from effactor.cli._targets import load_module
from effactor.flow._serialization.json_yaml import MAX_DOCUMENT_SIZE
from effactor.flow._serialization.names import Registry


class _EmptyRegistry(Registry):
    """The registry that is used when the command line has no `--registry` option."""

    _advice_for_unknown_name = ", which is empty; name a module with --registry MODULE"


def registry_of(modules: tuple[str, ...]) -> Registry:
    return Registry(*(load_module(name) for name in modules))


def is_json(file: Path) -> bool:
    return file.suffix.lower() == ".json"


def read_file[A](file: Path, modules: tuple[str, ...], read: Callable[[bytes, Registry], A]) -> A:
    names = registry_of(modules) if modules else _EmptyRegistry()
    with file.open("rb") as stream:
        content = stream.read(MAX_DOCUMENT_SIZE + 1)  # enough for `read` to refuse a larger file
    return read(content, names)
