"""The lines below a diagram: what its signs mean, and the full form of each shortened text.

Invariants:

* A diagram explains only the signs that it uses.
* Two texts that differ are never shortened to the same text.
* The shortened texts get a limited number of lines, and the last says how many are left out.

Rejected: wider columns, because some name is always longer.
"""

from collections.abc import Collection
from enum import Enum
from itertools import count
from textwrap import wrap
from typing import Final, final

from effactor_interpreters.simulation.choices.conditions import plural
from effactor_interpreters.simulation.events.packets import LOST, PART_OF

FULL_WIDTH: Final = 160
"""How many characters of a text the legend shows."""

_KEY_WIDTH: Final = 30  # of a longer shortened text, the legend repeats only the end

LATE: Final = "late"
"""The first word on the arrow of a message that a timer has overtaken."""


class Sign(Enum):
    """The signs of a diagram that do not explain themselves, each with its meaning."""

    ASK = "-->>", "an ask; its reply may be left out"
    TELL = "-->", "a tell or a reply"
    PACKET = "-->", "a packet arrives; the arrow has its first readable words, or its size"
    FAILURE = "!", "the handler has failed, and the sender gets this error"
    LATE_MESSAGE = LATE, "this message was still on its way when the timer above it fired"
    SPLIT_PACKET = PART_OF, "the simulator has split this packet"
    LOST_PACKET = LOST, "this packet was dropped or cut off, or has found no open socket"
    WAKE_UP = "continues", "a task or a handler resumes after an await"

    def __init__(self, text: str, meaning: str) -> None:
        self.text = text
        self.meaning = meaning


def explain_signs(signs: Collection[Sign], width: int) -> list[str]:
    """Return lines of at most *width* characters that say what each of *signs* means."""
    longest = max((len(sign.text) for sign in signs), default=0)
    lines: list[str] = []
    for sign in Sign:
        if sign in signs:
            title = "" if lines else "legend:"
            margin = f"{title:8}{sign.text:{longest}}  "
            indent = " " * len(margin)
            lines += wrap(sign.meaning, width, initial_indent=margin, subsequent_indent=indent)
    return lines


def cut(text: str, width: int) -> str:
    """Return *text* as one line of at most *width* characters, with `~` where it was cut."""
    text = text.replace("\n", " ")
    return text if len(text) <= width else text[: max(1, width - 1)] + "~"


def cut_in_middle(text: str, width: int) -> str:
    """Like `cut`, but keep the end too, where a name has its number."""
    text = text.replace("\n", " ")
    end = width // 2 - 1
    return text if len(text) <= width else f"{text[: width - end - 1]}~{text[-end:]}"


@final
class Legend:
    """The texts that one diagram has shortened.

    If the legend lacks room, it keeps the important texts, and then the latest.
    """

    def __init__(self) -> None:
        self._full_texts: dict[str, str] = {}  # by the text that the legend names them with
        self._entries: dict[str, bool] = {}  # whether each is important

    def add(self, entry: str, *, is_important: bool) -> None:
        """Add a line, for a text that the caller has shortened."""
        self._entries[entry] = is_important or self._entries.get(entry, False)

    def shorten(self, text: str, full: str, width: int, *, is_important: bool = False) -> str:
        """Cut *text* to *width*, and add a line with *full* unless the result says as much.

        If the result already stands for another text, it gets a number, as in `Wake('bu~2`.
        """
        full = cut_in_middle(full, FULL_WIDTH)
        shown = cut(text, width)
        if shown == full:
            return shown
        numbers = count(2)
        while self._full_texts.setdefault(_key(shown), full) != full:
            mark = f"~{next(numbers)}"
            shown = cut(text, width)[: max(0, width - len(mark))].removesuffix("~") + mark
        self.add(f"{_key(shown)} is {full}", is_important=is_important)
        return shown

    def lines(self, width: int, most: int) -> list[str]:
        """Return at most *most* lines of at most *width* characters."""
        wrapped = {
            entry: wrap(f"({entry})", width, subsequent_indent=" ", break_on_hyphens=False)
            for entry in self._entries
        }
        # The sort is stable, so the earliest of the less important texts comes first.
        to_drop = sorted(self._entries, key=self._entries.__getitem__)
        count_of_lines = sum(map(len, wrapped.values()))
        dropped = 0
        while count_of_lines > (most - 1 if dropped else most):
            count_of_lines -= len(wrapped.pop(to_drop[dropped]))
            dropped += 1
        lines = [line for entry in wrapped.values() for line in entry]
        return [*lines, f"(and {plural(dropped, 'more shortened text')})"] if dropped else lines


def _key(shown: str) -> str:
    return shown if len(shown) <= _KEY_WIDTH else f"~{shown[1 - _KEY_WIDTH :]}"
