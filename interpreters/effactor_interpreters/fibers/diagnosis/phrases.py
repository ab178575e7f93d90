"""Texts that remember which tasks and programs they mention, so that reports can rename them.

The simulator describes events and deadlocks with paths, because a task's readable name may not be
known until the run has ended. An f-string or `str.join` would lose the mentions, so combine such
texts with `phrase` and `join_phrases`.
"""

from collections.abc import Iterable
from typing import Self, final, override

from effactor._internal.annotated_text import AnnotatedText


@final
class PathMention(AnnotatedText):
    """The words that refer to the task, program or actor at `path`."""

    __slots__ = ("path",)

    path: str

    @classmethod
    def of(cls, path: str, text: str) -> Self:
        mention = cls(text)
        mention.path = path
        return mention


class Phrase(AnnotatedText):
    """A text that keeps the `parts` from which it was concatenated."""

    __slots__ = ("parts",)

    parts: tuple[str, ...]

    @classmethod
    def of(cls, *parts: str) -> Self:
        text = cls("".join(parts))
        text.parts = parts
        return text

    @override
    def __str__(self) -> str:
        return self  # by default, `str()` would return a plain copy without the parts


@final
class ResumePhrase(Phrase):
    """A phrase such as "X began" or "X continues". Its two parts are the subject and the verb."""

    __slots__ = ()


@final
class OrderPhrase(Phrase):
    """The phrase "A before B". Its first and last parts describe the two events."""

    __slots__ = ()


def phrase(*parts: str) -> str:
    """Concatenate *parts* and keep their mentions. Without mentions, return a plain `str`."""
    has_mentions = any(isinstance(part, PathMention | Phrase) for part in parts)
    return Phrase.of(*parts) if has_mentions else "".join(parts)


def join_phrases(separator: str, texts: Iterable[str]) -> str:
    """Like `separator.join(texts)`, but keep the mentions of tasks and programs."""
    parts = [part for text in texts for part in (separator, text)]
    return phrase(*parts[1:])
