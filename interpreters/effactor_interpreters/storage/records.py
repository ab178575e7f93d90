"""Reads stored records in a way that lets later releases add fields.

A record is stored as a JSON object with the names of its fields, or as a JSON list in the order of
its fields. A later release may add a field with a default, at the end. An earlier release then
ignores that field, and may drop it when it writes the record again. If that would give a wrong
result, the record needs a new format; see `durable/records/formats.py`.

Messages can grow in the same way. On Kafka, a release ignores the headers "effactor-*" that it does
not know. On Redis, it ignores unknown fields and options of an entry.

A later release may also store a new kind of value. An earlier release never overwrites such a
value. What else it does depends on where the value is:

* In a run's journal, a signal, a checkpoint, or the record of a `@transaction`: the run is stuck,
  or is left to other workers. The function or transaction does not run again. After the next
  upgrade, the run continues with the stored value.
* In the state of a persistent actor: the actor handles no message until the next upgrade.
* In a stored reply of a persistent actor: the repeated ask raises `Undecodable`, and the handler
  does not run again. After the next upgrade, the ask gets the reply.
* In an entry of the outbox: the entry is set aside after its last attempt, and later entries are
  delivered without it. But an entry for a new kind of receiver, as an inbox is for version 0.1,
  waits for a process of the later release.
* In the changelog of a table or a join: the agent stops when it restores the table, and writes
  nothing to that partition. After the next upgrade, it restores the table.
* In a message on Kafka or Redis: the message becomes a dead letter, with its bytes unchanged.
"""

from collections.abc import Callable
from typing import Any, NamedTuple, cast


def record_from[R: NamedTuple](cls: type[R], stored: object) -> R:
    """Make a record from decoded JSON, without the fields that this release does not know.

    Raises:
        ValueError: If *stored* is neither a list nor a dict, or lacks a field without a default.
    """
    make = cast("Callable[..., R]", cls)
    fields: Any = stored
    try:
        if type(stored) is list:
            return make(*fields[: len(cls._fields)])
        if type(stored) is dict:
            try:
                return make(**fields)  # fast path: almost no record has unknown fields
            except TypeError:
                return make(**{name: fields[name] for name in fields if name in cls._fields})
    except TypeError as error:
        raise ValueError(f"it is not a {cls.__name__}: {error}") from None
    raise ValueError(f"it is not a {cls.__name__}, but a {type(stored).__name__}")
