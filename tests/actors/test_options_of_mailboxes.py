"""No mailbox ignores an option. See "Add an option of a mailbox" in CONTRIBUTING.md."""

from dataclasses import fields, replace
from inspect import signature
from typing import Any, Final

import pytest

from effactor import MemoryMailbox, ThreadedMailbox
from effactor.actors import Mailbox
from effactor.actors._mailbox_order_and_overflow import FifoInbox

FILE: Final = "effactor/actors/_mailboxes.py"
# A value for each option, other than its default.
EXAMPLES: Final[dict[str, Any]] = {
    "capacity": 3,
    "overflow": "drop_oldest",
    "order": "priority",
    "time_to_live": 5,
}

each_class = pytest.mark.parametrize("cls", [MemoryMailbox, ThreadedMailbox])
each_option = pytest.mark.parametrize("option", EXAMPLES)


def seen_by_runtime(mailbox: Mailbox) -> object:
    """Return the state of the mailbox's inbox, and the settings that `Mailbox` declares."""
    inbox = mailbox.open()
    if inbox is None:
        return None  # the default queue has no options
    settings = [getattr(mailbox, name) for name in Mailbox.__annotations__]
    return type(inbox), repr(inbox.__getstate__()), settings


@each_class
def test_the_mailboxes_in_memory_have_the_same_options(cls: type[Any]) -> None:
    advice = f"change `{cls.__name__}` in {FILE}, or `EXAMPLES` in this test"
    assert {field.name for field in fields(cls)} == set(EXAMPLES), advice


@each_class
@each_option
def test_each_option_is_documented(cls: type[Any], option: str) -> None:
    assert f"{option}: " in str(cls.__doc__), f"add {option} to the docstring of `{cls.__name__}`"


@each_class
@each_option
def test_each_option_is_checked(cls: type[Any], option: str) -> None:
    with pytest.raises((TypeError, ValueError), match=option):  # noqa: PT012 - to give advice
        cls(**{"capacity": 9, option: object()})
        pytest.fail(f"check {option} in `_check` in {FILE}")


@each_option
@pytest.mark.parametrize(
    "mailbox",
    [MemoryMailbox(), MemoryMailbox(9), MemoryMailbox(9, order="priority"), ThreadedMailbox(9)],
)
def test_each_option_reaches_the_runtime_or_is_refused(
    mailbox: MemoryMailbox | ThreadedMailbox, option: str
) -> None:
    try:
        changed = replace(mailbox, **{option: EXAMPLES[option]})
    except ValueError:
        return
    advice = f"`{type(mailbox).__name__}.open` in {FILE} ignores {option}"
    assert changed == mailbox or seen_by_runtime(changed) != seen_by_runtime(mailbox), advice


def test_the_inbox_that_the_runtime_bypasses_has_no_further_option() -> None:
    advice = "the live runtime skips `FifoInbox.put` and `take`, so put your option in a subclass"
    assert list(signature(FifoInbox).parameters) == ["capacity", "overflow"], advice
