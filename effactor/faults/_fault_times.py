"""The time of a planned fault: `before_event=`, `after_effect=`, `at=` and the like."""

from __future__ import annotations

from typing import Any

from effactor._arguments import count, number
from effactor.faults._fault import Anchor


def anchor_of(where: str, target: str, **when: float | None) -> Anchor:
    """Read when a fault happens, of which one argument must tell."""
    given = [(name, value) for name, value in when.items() if value is not None]
    if len(given) != 1:
        raise ValueError(
            f"{where}: set exactly one of {', '.join(f'{name}=' for name in when)}, "
            f"got {len(given) or 'none'}"
        )
    [(name, value)] = given
    if name == "at":
        return Anchor("", "time", round(number(where, name, value) * 1e9))
    place: Any = name.replace("_", " ")
    return Anchor("" if name == "call" else target, place, count(where, name, value))


def lasting_of(where: str, lasting: float | None) -> float | None:
    """Check how long a fault lasts; None is for ever."""
    return None if lasting is None else float(number(where, "lasting", lasting, above=True))
