"""Prepare exceptions for the log, so that their tracebacks do not reveal secrets."""

from __future__ import annotations

from traceback import TracebackException
from typing import Final

from effactor._internal.declared import declared_fields
from effactor._internal.quoting import (
    class_of,
    error_message,
    prints_hidden_argument,
    quoted,
    text_of,
    without_credentials,
)
from effactor_interpreters.fibers.source_lines import OWN_FOLDERS
from effactor_interpreters.storage.values.exceptions import notes_with_frames, repeats_frames

_MAX_DEPTH: Final = 10
# The maximum length of a traceback, in characters. We cut the middle out of a longer one.
_LONGEST_TRACEBACK: Final = 10_000


def without_secrets(error: BaseException) -> BaseException:
    """Return *error*, or a redacted copy if it would print a secret.

    A secret is a hidden field, a shared object, or the password in a URL. The copy has the same
    class name and traceback. Call this inside `Values.naming_shared()`.
    """
    if any(map(_shows_secret, _chain_of(error))):
        return _substitute(error, _MAX_DEPTH)
    return error


def traceback_of(error: BaseException) -> str:
    """Format the traceback of *error* without secrets. Cut out the middle if it is very long."""
    traceback = TracebackException.from_exception(without_secrets(error), compact=True)
    _drop_own_frames(traceback)
    _drop_repeated_frames(traceback, _MAX_DEPTH)
    text = without_credentials("".join(traceback.format()).rstrip())
    if len(text) <= _LONGEST_TRACEBACK:
        return text
    half = _LONGEST_TRACEBACK // 2
    return f"{text[:half]}\n...\n{text[-half:]}"


def _drop_own_frames(traceback: TracebackException) -> None:
    """Remove effactor's frames, except for those that follow the user's last frame.

    We keep those because they may show the cause.
    """
    stack = traceback.stack
    is_own = [frame.filename.startswith(OWN_FOLDERS) for frame in stack]
    last = max((index for index, own in enumerate(is_own) if not own), default=0)
    stack[:] = [frame for index, frame in enumerate(stack) if index >= last or not is_own[index]]


def _drop_repeated_frames(traceback: TracebackException, depth: int) -> None:
    """Keep a traceback from showing the same frames twice.

    A stored exception carries its original frames as text, in `__notes__`. We remove that note if
    the real traceback has those frames too. After a replay it does not, so the note stays.
    """
    notes = traceback.__notes__
    if isinstance(notes, list):
        # Build a new list, because the old list is shared with the exception itself.
        traceback.__notes__ = [note for note in notes if not repeats_frames(note, traceback.stack)]
    for inner in (traceback.__cause__, traceback.__context__, *(traceback.exceptions or ())):
        if inner is not None and depth > 0:
            _drop_repeated_frames(inner, depth - 1)


def _parts(error: BaseException) -> list[BaseException]:
    """List the cause or context of *error*, and its members if it is an exception group."""
    members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]
    context = None if error.__suppress_context__ else error.__context__
    earlier = error.__cause__ or context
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
    # After a replay, these notes are all that is left of the step's frames.
    for note in notes_with_frames(error):
        substitute.add_note(note)
    parts = _parts(error)
    if depth > 0 and parts:
        substitute.__cause__ = _substitute(parts[0], depth - 1)
    return substitute.with_traceback(error.__traceback__)
