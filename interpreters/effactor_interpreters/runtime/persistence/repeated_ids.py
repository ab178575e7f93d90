"""Compares a message with the first message that had its id, by their *fingerprints*.

A fingerprint is stored with the reply. It is the name of the message's class, a space and a digest.
Workers of format 6 compare it as plain text, so it has more only for the rare message that they
would confuse with another: one that holds an `@actormethod`, or is the method of another actor.
"""

from typing import TYPE_CHECKING

from effactor._internal.fields import fields
from effactor._internal.quoting import class_of, quoted
from effactor.actors._methods import is_method_message, message_classes, name_of_message
from effactor_interpreters.runtime.state.chosen_ids import used_id_error
from effactor_interpreters.storage.values import Values, is_same_digest
from effactor_interpreters.storage.values.values import undecodable

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope


def fingerprint_of(envelope: MessageEnvelope, values: Values) -> str:
    """Return the fingerprint of the message as it was sent, before any middleware replaced it.

    Raise `Unencodable` if its sender has chosen its id, and it is too large to be compared.
    """
    message = envelope.message
    cls = class_of(message)
    name = values.name(cls)
    with_owners = True
    if is_method_message(cls):
        actor_class: type[object] = type(envelope.cell.actor)
        actor_class = getattr(actor_class, "__effactor_placed__", actor_class)  # behind a proxy
        own_methods = message_classes(actor_class, cls.__name__)
        if cls in own_methods:
            # The receiver tells whose method it is, even after that has moved to a base class.
            with_owners = values.has_methods(fields(message))
        elif own_methods:
            name = name_of_message(cls)
    digest = values.loose_digest(
        message, with_owners=with_owners, refuses_too_large=envelope.is_id_chosen
    )
    return f"{name} {digest}"


def why_no_repetition(
    envelope: MessageEnvelope, first: str, repeated: str, values: Values
) -> Exception | None:
    """Return the error for a message whose id belongs to another message; None for a repetition.

    *first* and *repeated* are the fingerprints of the two messages.
    """
    if type(first) is not str or " " not in first:
        reason = f"the row of the reply to {envelope.id!r} is damaged, in message"
        return undecodable("stored reply", first, reason)
    first_class, _, first_digest = first.partition(" ")
    repeated_class, _, repeated_digest = repeated.partition(" ")
    path = envelope.cell.full_path
    if first_class == repeated_class:
        if not envelope.is_id_chosen:
            return None
        if is_same_digest(first_digest, repeated_digest):
            if reason := values.why_not_comparable(envelope.message):
                text = (
                    "%s got the id %r again, and gives the first reply without a full "
                    "comparison: %s"
                )
                envelope.cell.system.log.warning(text, path, envelope.id, reason)
            return None
        if values.why_import_is_needed(envelope.message):
            return None  # its digest depends on the modules that this process has imported
    return used_id_error(
        f"{path} got {repeated_class} with the id {quoted(envelope.id)} of a different "
        f"{first_class}; give each message its own id, or declare a field that may differ with "
        f"field(compare=False){values.hint_about_codec()}"
    )
