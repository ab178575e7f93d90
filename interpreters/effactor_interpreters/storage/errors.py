"""The errors of stores, and of the values in them."""

from typing import override

from effactor._internal.errors import EffactorError
from effactor_interpreters.storage.django_databases import unless_django_app


class NotStored(EffactorError):
    """Code has used a part of a stored exception that could not be stored.

    It is not an `AttributeError` or `TypeError`, so that `getattr` with a default does not hide it.

    effactor never imports a module to read an exception. If the exception's library is not loaded,
    as after a restart, a worker or a client gets a *substitute*: a class with the same name, and
    with those base classes that are loaded. The exception keeps its arguments, attributes and
    message, so `except OSError`, `retry(on=OSError)` and `refine(OSError)` decide as they did
    before. A substitute lacks the class's own methods, properties and class attributes, and using
    an object of the library in its attributes raises this error.

    Import the library at the top of the workflow's module if your workflow names the class, uses
    those parts, or passes the exception to a step or a child. Passing `str(error)` needs no import.
    Where a substitute cannot stand in for the class, the run is stuck, and its reason says what to
    do.

    Attributes:
        part: The exception's class and the part, such as `HTTPStatusError.response`.
        type_name: The name of the part's class.
    """

    def __init__(self, part: str, type_name: str) -> None:
        super().__init__(part, type_name)
        self.part = part
        self.type_name = type_name

    @override
    def __str__(self) -> str:
        option = unless_django_app(
            f", or register the type with ActorSystem(codec=Codec().with_({self.type_name}, "
            "encode=..., decode=...))"
        )
        return (
            f"{self.part}, a {self.type_name}, was not stored with its exception; catch the "
            f"exception inside the step, and return or raise the values that you need{option}"
        )


class StoreFailed(EffactorError):
    """The store of persistent actors or durable runs cannot be used. What it holds is not lost.

    Attributes:
        path: The file, or the URL without its user, password and options.
        reason: What is wrong, and the way out.
    """

    def __init__(self, path: str, reason: str) -> None:
        super().__init__(path, reason)
        self.path = path
        self.reason = reason

    @override
    def __str__(self) -> str:
        return f"the store {self.path} cannot be used: {self.reason}"
