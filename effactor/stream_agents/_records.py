"""`Record`: a base class for models with named fields, as in `group_by(Transfer.account_id)`."""

from __future__ import annotations

from dataclasses import dataclass, field, fields
from inspect import get_annotations
from typing import Any, final

from typing_extensions import dataclass_transform, override


@dataclass_transform(field_specifiers=(field,))
class Record:
    """Base class of models: `class Transfer(Record): account_id: str`. Subclasses are dataclasses.

    As an attribute of the class, a field is its name: `Transfer.account_id == "account_id"`.
    """

    @override
    def __init_subclass__(cls) -> None:
        """Make a dataclass of the subclass."""
        super().__init_subclass__()
        for name in get_annotations(cls):
            if name not in cls.__dict__:
                setattr(cls, name, field())  # else the name that a base has here were its default
        made: Any = dataclass(cls)
        for each in fields(made):
            setattr(cls, each.name, _Name(each.name))


@final
class _Name:
    """The name of a field, for those who ask the class. An object has its own value."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __get__(self, instance: object, owner: type) -> str:
        if instance is None:
            return self._name
        raise AttributeError(self._name)
