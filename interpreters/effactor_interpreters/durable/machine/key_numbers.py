"""Key numbers: the part of an idempotency key, or of a random draw, that names its place in a run.

After a restore, a run repeats its lost steps, and must give each step the key that it had. Journal
positions cannot do that, because each further attempt of a `retry` and each wait for a permit takes
a position. So a branch has a second counter. It advances with the positions, but goes back when an
attempt begins or a wait for a permit ends. In a run that needs neither, both counters are equal.

A *key position* such as `2.1.4+1@1799118000` consists of:

* `2.1.`: the path of the branch, made of the key positions of its groups and forks.
* `4`: the number.
* `+1`: how often that number was used before, if at all. For example, an ask gets a new key after
  its reply was rejected, and each attempt has draws of its own.
* `@1799118000`: the latest due time that `free_cron` has returned, if any, in seconds since 1970. A
  restored schedule skips the times that it has missed, so its numbers stand for other times.

A branch begins with the due time of its parent, and passes its own on with its result. A due time
does not reach other branches, because their keys would then depend on which branch was quicker.

A stream starts its background programs whenever one of its parts is ready. So they do not count in
the branch that happens to start them: see `StreamKeys`.

Invariants:

* No key position is handed out twice, and no two draws have the same name.
* The journal stores each key position that differs from its position, and a replay continues from
  the stored one. So a step keeps its key if new code adds or removes a `retry`.
* In a run of format 6, the key positions are the positions.
"""

import re
from collections.abc import Hashable
from hashlib import blake2b
from typing import Final, NamedTuple, final

from effactor_interpreters.durable.records.formats import RunRules

PERMIT_SUFFIX: Final = "p"
"""Follows the position in the key of a permit's step, so that no other step has that key.

Each attempt needs a ticket of its own. No other service sees a ticket, so it may depend on luck.
"""

_LAST_PART: Final = re.compile(r"([0-9]+)(?:\+([0-9]+))?(?:@(-?[0-9]+))?")
_LONGEST_PATH: Final = 60  # a longer path is replaced by its hash; this is a file format
_PATH_DIGEST_BYTES: Final = 10


def path_of_branch(parent: str, index: Hashable) -> str:
    """Return the path of a branch of the group or fork at the position or key position *parent*."""
    if len(parent) > _LONGEST_PATH:
        parent = blake2b(parent.encode(), digest_size=_PATH_DIGEST_BYTES).hexdigest()
    return f"{parent}.{index}."


class KeyPosition(NamedTuple):
    """The parts of a key position. *earlier_uses* and *due* are 0 if it has no such part."""

    path: str
    number: int
    earlier_uses: int
    due: int

    @classmethod
    def parse(cls, text: str) -> KeyPosition:
        """Split *text*, or raise `ValueError` if it is damaged."""
        start = text.rfind(".") + 1
        match = _LAST_PART.fullmatch(text, start)
        if match is None:
            raise ValueError(f"{text!r} is not the position of a key")
        return cls(text[:start], int(match[1]), int(match[2] or 0), int(match[3] or 0))

    def text(self, draw: str = "") -> str:
        uses = f"+{self.earlier_uses}" if self.earlier_uses else ""
        due = f"@{self.due}" if self.due else ""
        return f"{self.path}{self.number}{draw}{uses}{due}"


class _Draws(NamedTuple):
    """The draws of one kind since the counter last moved."""

    earlier_uses: int
    total: int


@final
class KeyCounter:
    """Hands out the key positions within one concurrent branch of a run.

    Attributes:
        number: The number of the next key position.
        due: The latest due time that `free_cron` has returned to the branch, or 0.
    """

    __slots__ = ("_draws", "_path", "_rules", "_uses", "_uses_by_draws", "due", "number")

    def __init__(self, rules: RunRules, path: str = "", due: int = 0) -> None:
        self.number: int = 0
        self.due: int = due
        self._rules = rules
        self._path = path
        self._uses: dict[int, int] = {}  # how many key positions have had each number
        self._uses_by_draws: dict[tuple[int, str], int] = {}  # likewise, for each kind of draw
        self._draws: dict[str, _Draws] = {}

    @property
    def next_key_position(self) -> str:
        uses = self._uses.get(self.number, 0)
        return KeyPosition(self._path, self.number, uses, self.due).text()

    def take(self, key_position: str) -> None:
        """Continue after *key_position*, which is `next_key_position` or comes from the journal."""
        number, earlier_uses = self.number, 0
        if key_position != f"{self._path}{number}":  # the usual position needs no parsing
            _, number, earlier_uses, _ = KeyPosition.parse(key_position)
        self._uses[number] = max(self._uses.get(number, 0), earlier_uses + 1)
        self._move_to(number + 1)

    def skip(self) -> None:
        """Pass over the number of a sleep, a wait, a permit, or a step that repeats a key."""
        self._move_to(self.number + 1)

    def go_back_to(self, number: int) -> None:
        """Take back the numbers that a failed attempt or a wait for a permit has used."""
        if self._rules.attempts_keep_keys:
            self._move_to(number)

    def take_renewed(self, key_position: str) -> str:
        """Return another key position for the step that has had *key_position*."""
        old = KeyPosition.parse(key_position)
        uses = max(self._uses.get(old.number, 0), old.earlier_uses + 1)
        self._uses[old.number] = uses + 1
        return old._replace(earlier_uses=uses).text()

    def take_draw(self, mark: str) -> str:
        """Return a name such as `2u0` for a random draw of the kind *mark*."""
        draws = self._draws.get(mark)
        if draws is None:
            draws = _Draws(self._uses_by_draws.get((self.number, mark), 0), 0)
            self._uses_by_draws[self.number, mark] = draws.earlier_uses + 1
        self._draws[mark] = _Draws(draws.earlier_uses, draws.total + 1)
        place = KeyPosition(self._path, self.number, draws.earlier_uses, self.due)
        return place.text(f"{mark}{draws.total}")

    def on_due_time(self, due: int) -> None:
        """Let all further keys of the branch depend on the due time of a `free_cron`."""
        self.due = max(self.due, due)

    def of_branch(self, parent: KeyPosition, index: Hashable) -> KeyCounter:
        """Create the counter for a branch of the group or fork at *parent*."""
        path = path_of_branch(parent._replace(due=0).text(), index)
        return KeyCounter(self._rules, path, parent.due)

    def _move_to(self, number: int) -> None:
        self.number = number
        self._draws.clear()


@final
class StreamKeys:
    """The counters for the background programs of one stage of a stream, such as a `merge`.

    The stage takes one key position, like a group. Each of its items and each of its sources is a
    branch of that group, and all pulls from one source continue the same counter.
    """

    def __init__(self, keys: KeyCounter, key_position: KeyPosition) -> None:
        self._keys = keys
        self._key_position = key_position
        self._of_sources: dict[Hashable, KeyCounter] = {}

    def counter_for(self, name: Hashable, *, is_pull: bool) -> KeyCounter:
        counter = self._keys.of_branch(self._key_position, name)
        return self._of_sources.setdefault(name, counter) if is_pull else counter
