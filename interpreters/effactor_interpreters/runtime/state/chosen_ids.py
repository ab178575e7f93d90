"""Tells the ids that a user has chosen from those that effactor has made.

One id stands for one content, so a chosen id that comes again with other content is refused. An id
of effactor's own comes again only if effactor repeats a step, a handler or a delivery. Its message
may then hold another time of day, and still gets the first reply.
"""

from typing import Final, final

from effactor._steps.keys import IdWithSecret
from effactor._steps.running_calls import current_call
from effactor._steps.scopes import current_scope
from effactor._steps.subtasks import SubtaskId

INTERNAL_ID_HEADER: Final = "effactor-own-id"
"""The header that marks an id as effactor's own on its way to another process."""
# `used_id_error` sets this attribute, and the outbox reads it through `is_used_id_error`. We use no
# subclass, because messages would show its private name.
_USED_ID_MARK: Final = "__effactor_used_id__"


@final
class InternalId(str):
    """The id of a message or a run that effactor has made, where a user could have passed one."""

    __slots__ = ()


def used_id_error(text: str) -> ValueError:
    """Return the error for an id that belongs to other content. No further attempt can help."""
    error = ValueError(text)
    vars(error)[_USED_ID_MARK] = True
    return error


def is_used_id_error(error: BaseException) -> bool:
    return _USED_ID_MARK in vars(error)


def is_chosen(message_id: str, receiver: str) -> bool:
    """Return whether the id with which the running code sends to the path *receiver* is chosen.

    An id that is made from `step_key()` counts as effactor's own, because effactor may be repeating
    that code. But if one execution of the code sends it twice, the user has repeated it.
    """
    scope = current_scope.get()
    if isinstance(message_id, InternalId | SubtaskId):
        return False
    if scope is not None and not scope.work.refuses_used_ids:
        return False
    if isinstance(message_id, IdWithSecret):
        return message_id.is_chosen
    call = current_call.get()
    if call is not None and call.attempt > 1 and str(call.key) in message_id:
        return False
    if scope is None or scope.work.has_chosen_key:
        return True
    if (scope.prefix or scope.work.key) not in message_id:
        return True
    # A retry resets the counts of its scope, so its next attempt is a new execution.
    send = f"send {receiver} {message_id}"
    was_sent = send in scope.counts
    scope.counts[send] = 1
    return was_sent
