"""The errors of stores, and of the values in them."""

from typing import override

from effactor._internal.errors import EffactorError
from effactor_interpreters.storage.django_databases import unless_django_app


class NotStored(EffactorError):
    """Code has used a part of a stored exception that could not be stored.

    It is not an `AttributeError` or `TypeError`, so that `getattr` with a default does not hide it.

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
