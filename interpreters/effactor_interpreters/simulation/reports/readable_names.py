"""Write the sentences of a report with the readable names of the tasks that they mention."""

from collections.abc import Iterator, Mapping

from effactor._internal.quoting import one_line
from effactor.traces._record import on_replica
from effactor_interpreters.fibers.diagnosis.phrases import (
    OrderPhrase,
    PathMention,
    Phrase,
    ResumePhrase,
    phrase,
)
from effactor_interpreters.simulation.events.events import SCENARIO, short
from effactor_interpreters.simulation.events.replica_paths import shown_replica


def render(text: str, names: Mapping[str, str], *, adds_paths: bool = False) -> str:
    """Return *text* with a readable name for each task or program that it mentions.

    Args:
        names: The readable names, by path.
        adds_paths: Whether to add the path in parentheses after each name.
    """
    if isinstance(text, Phrase):
        adds_paths = adds_paths or (isinstance(text, OrderPhrase) and _is_ambiguous(text, names))
        return "".join(render(part, names, adds_paths=adds_paths) for part in text.parts)
    if not isinstance(text, PathMention) or text.path not in names or text.path == SCENARIO:
        return text
    has_slash = text == text.path
    name = names[text.path] if has_slash else short(names[text.path])
    if adds_paths:
        name = f"{name} ({short(text.path).removeprefix(f'{name}/')})"
    return on_replica(name, shown_replica(text.path))


def _is_ambiguous(order: OrderPhrase, names: Mapping[str, str]) -> bool:
    """Return whether *names* would produce a sentence such as "X begins before X continues".

    Two tasks can have the same name, because a library's tasks are named after their caller.
    """
    earlier, _, later = order.parts
    if isinstance(earlier, ResumePhrase) and isinstance(later, Phrase):
        # If *later* has extra details, as in "X continued after time.sleep", take only its first
        # part, "X continued".
        opening = later if isinstance(later, ResumePhrase) else later.parts[0]
        if isinstance(opening, ResumePhrase):
            return render(earlier.parts[0], names) == render(opening.parts[0], names)
    return render(earlier, names) == render(later, names)


def one_line_phrase(text: str, width: int) -> str:
    """Shorten *text* with `one_line`, but remember which of its parts are task names.

    The report can then still rename those tasks. This works only for names that come before the
    first character that `one_line` changes.
    """
    line = one_line(text, width)
    if line == text:
        return text
    kept: list[str] = []
    for part in _flattened(text):
        if not line.startswith(part):
            break
        kept.append(part)
        line = line[len(part) :]
    return phrase(*kept, line)


def _flattened(text: str) -> Iterator[str]:
    if isinstance(text, Phrase):
        for part in text.parts:
            yield from _flattened(part)
    else:
        yield text
