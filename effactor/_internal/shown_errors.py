"""Keep secrets out of tracebacks, which Python formats from `str(error)` and not by `quoting`.

Each traceback that effactor logs, prints, sends or puts into a span goes through `without_secrets`.
For the log, `get_logger` does that, so a call can pass any exception as `exc_info`.
"""

import logging
from typing import Final, cast

from effactor._internal.declared import declared_fields
from effactor._internal.quoting import (
    class_of,
    error_message,
    prints_hidden_argument,
    quoted,
    text_of,
    without_credentials,
    without_shared,
)

_MAX_DEPTH: Final = 10


def get_logger(name: str) -> logging.Logger:
    """Return the logger of this name, with a filter that removes secrets from its tracebacks."""
    logger = logging.getLogger(name)
    logger.addFilter(_replace_exception)  # does nothing if the logger has the filter already
    return logger


def _replace_exception(record: logging.LogRecord) -> bool:
    if isinstance(record.exc_info, BaseException):
        # `logging` has not unpacked this exception, because it is false, as with `len(error) == 0`.
        record.exc_info = (type(record.exc_info), record.exc_info, record.exc_info.__traceback__)
    if record.exc_info and record.exc_info[1] is not None:
        _, error, traceback = record.exc_info
        shown = without_secrets(error)
        record.exc_info = (type(shown), shown, traceback)
    return True


def without_secrets(error: BaseException) -> BaseException:
    """Return *error*, or a redacted copy if it would print a secret.

    A secret is a hidden field, a shared object, or the password in a URL. The copy has the same
    class name and traceback.
    """
    if any(map(_shows_secret, _chain_of(error))):
        return _substitute(error, _MAX_DEPTH)
    return error


def cause_or_context(error: BaseException) -> BaseException | None:
    """Return the exception that has led to *error*. An `or` would skip a cause that is false."""
    return error.__context__ if error.__cause__ is None else error.__cause__


def _parts(error: BaseException) -> list[BaseException]:
    """List the cause or context of *error*, and its members if it is an exception group."""
    earlier = error.__cause__ if error.__suppress_context__ else cause_or_context(error)
    members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]
    return [*members] if earlier is None else [earlier, *members]


def _chain_of(error: BaseException) -> list[BaseException]:
    """List *error* and every exception that its traceback would print, each of them once."""
    chain = [error]
    seen = {id(error)}
    for each in chain:  # the list grows, so that the loop reaches every part
        for part in _parts(each):
            if id(part) not in seen:
                seen.add(id(part))
                chain.append(part)
    return chain


def _shows_secret(error: BaseException) -> bool:
    if any(field.is_hidden for field in declared_fields(class_of(error)) or ()):
        return True
    try:
        if any(_cleaned(note) != note for note in notes_of(error)):
            return True
        return prints_hidden_argument(error) or without_credentials(text_of(error)) != str(error)
    except Exception:
        return True


def _substitute(error: BaseException, depth: int) -> BaseException:
    cls = class_of(error)
    namesake: type[Exception] = type(cls.__name__, (Exception,), {"__module__": cls.__module__})
    if prints_hidden_argument(error):
        # `error_message` would trust a hand-written `__str__`.
        message = quoted(error)
    else:
        message = error_message(error) or cls.__name__
    substitute = namesake(message)
    for note in notes_of(error):
        substitute.add_note(_cleaned(note))
    parts = _parts(error)
    if depth > 0 and parts:
        substitute.__cause__ = _substitute(parts[0], depth - 1)
    return substitute.with_traceback(error.__traceback__)


def notes_of(error: BaseException) -> list[str]:
    """Return the notes of *error*, without calling a `__getattr__` of its class."""
    notes: object = vars(error).get("__notes__")
    if not isinstance(notes, list):
        return []
    return [note for note in cast("list[object]", notes) if isinstance(note, str)]


def _cleaned(note: str) -> str:
    return without_credentials(without_shared(note))
