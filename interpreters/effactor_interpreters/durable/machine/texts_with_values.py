"""Matches a stored step whose arguments hold the text of one of our errors, with its values.

A stored run may have passed `str(error)` to a step, in a form that quotes the user's values. In a
replay, that error has only outlines of them. The journal has only a digest of a step's arguments,
so the digests differ. We remember which values the replay has outlined, put them into the
arguments, and compare the digest again. A match is exact, so any other change of the arguments
makes the run stuck. If the step has not ended, `former_arguments` gives it the matching texts.

The repr of a program is matched in the same way: a stored run may have it as classes and fields.

Rejected: letting errors show their values in a replay. The journal does not say which form a text
has, and the program would pass those texts on to new steps and to its log.
"""

import re
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from itertools import chain, islice, product
from typing import Final, NamedTuple, final

from effactor_interpreters.storage.values import is_same_digest

_MAX_REMEMBERED: Final = 1_000
_MAX_ATTEMPTS: Final = 1_000


class RewrittenText(NamedTuple):
    """A string in the arguments of a step, and what the stored step had in its place."""

    current: str
    former: str


@final
class TextsWithValues:
    """The outlines that one replay has written, each with the text for which it stands."""

    def __init__(self) -> None:
        self._written: deque[tuple[str, str]] = deque(maxlen=_MAX_REMEMBERED)

    def add(self, outline: str, with_values: str) -> None:
        """Remember that an error has *outline* where a stored run may have *with_values*."""
        if outline != with_values:
            self._written.append((outline, with_values))

    def clear(self) -> None:
        """Free the texts after the replay."""
        self._written.clear()

    def explain(
        self, stored: str, digest_with: Callable[[Callable[[str], str]], str]
    ) -> list[RewrittenText]:
        """Return the texts with values that give a step's arguments the digest *stored*, if any.

        *digest_with* computes the digest, after it has passed each string through its argument.
        """
        candidates: dict[str, list[str]] = {}
        for outline, with_values in self._written:
            candidates.setdefault(outline, []).append(with_values)
        if not candidates:
            return []
        pattern = re.compile("|".join(map(re.escape, sorted(candidates, key=len, reverse=True))))
        unchanged = _Rewriter(pattern, ())
        digest_with(unchanged.rewrite)
        if not unchanged.found:
            return []
        for replacements in islice(_replacements(unchanged.found, candidates), _MAX_ATTEMPTS):
            rewriter = _Rewriter(pattern, replacements)
            if is_same_digest(stored, digest_with(rewriter.rewrite)):
                return rewriter.changed_texts()
        return []


def _replacements(found: list[str], candidates: dict[str, list[str]]) -> Iterator[Iterable[str]]:
    """Yield the texts that the outlines in *found* may stand for, the most likely ones first.

    Different values have the same outline. Usually a step gets the latest error, or a list of the
    latest errors in their order. The program may have formatted each of them twice.
    """
    distinct = {outline: list(dict.fromkeys(texts)) for outline, texts in candidates.items()}
    for texts in candidates, distinct:
        latest = {outline: iter(texts[outline][-found.count(outline) :]) for outline in set(found)}
        yield [next(latest[outline], outline) for outline in found]
    yield from product(*(chain(reversed(distinct[outline]), [outline]) for outline in found))


@final
class _Rewriter:
    """Replaces the outlines in the strings of one value with *replacements*, in their order."""

    def __init__(self, pattern: re.Pattern[str], replacements: Iterable[str]) -> None:
        self.found: list[str] = []
        self._pattern = pattern
        self._replacements = iter(replacements)
        # A digest visits a string several times. Each entry keeps its string, and so its id, alive.
        self._rewritten: dict[int, RewrittenText] = {}

    def rewrite(self, text: str) -> str:
        if id(text) not in self._rewritten:
            self._rewritten[id(text)] = RewrittenText(text, self._pattern.sub(self._replace, text))
        return self._rewritten[id(text)].former

    def changed_texts(self) -> list[RewrittenText]:
        return [each for each in self._rewritten.values() if each.former != each.current]

    def _replace(self, match: re.Match[str]) -> str:
        self.found.append(match[0])
        return next(self._replacements, match[0])
