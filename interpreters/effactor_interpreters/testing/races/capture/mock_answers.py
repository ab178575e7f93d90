"""Rewind each `Mock(side_effect=[...])`, so that a resent request gets the same mock results.

These mocks return each result only once, but a race needs it for two requests, in many runs. So the
recorder saves a copy of the mock's iterator when a request first calls the mock. Each raced request
then reads its own copy of that iterator.

Other mocks cannot be rewound. `session` races their requests in a process that was forked before
the request.

We patch `Mock.__call__`, and read the private `_MockIter.obj`. Both can go if `unittest.mock` gets
a way to observe and rewind all mocks:
https://github.com/python/cpython/blob/v3.14.8/Lib/unittest/mock.py
"""

from collections.abc import Callable, Iterator
from copy import copy
from typing import Any, Final, NamedTuple
from unittest.mock import Mock

from effactor_interpreters.simulation.internals.patches import Patches

_COPYABLE: Final = (type(iter([None])), type(iter((None,))))


class _SavedAnswers(NamedTuple):
    mock: Mock  # keeps the mock alive, so that no other object gets its id
    remaining: Iterator[object]


type MockAnswers = dict[int, _SavedAnswers]
"""The saved `side_effect` iterators for one request, keyed by `id(mock)`."""


def watch_mocks(patches: Patches, before_call: Callable[[Mock], None]) -> None:
    """Patch `unittest.mock`, so that *before_call* runs before every call to any mock."""
    real_call = Mock.__call__

    def call(mock: Mock, /, *args: object, **kwargs: object) -> object:
        before_call(mock)
        return real_call(mock, *args, **kwargs)

    patches.put(Mock, "__call__", call)


def save_answers(answers: MockAnswers, mock: Mock) -> None:
    """Save a copy of the mock's `side_effect` iterator, unless *answers* already has one."""
    effect: Any = mock.side_effect
    if id(mock) in answers or effect is None or callable(effect):
        return
    # With `autospec`, the iterator is inside a wrapper, in the attribute `obj`.
    remaining = getattr(effect, "obj", effect)
    if type(remaining) in _COPYABLE:
        answers[id(mock)] = _SavedAnswers(mock, copy(remaining))


def rewound(answers: MockAnswers) -> MockAnswers:
    """Return fresh copies of the saved iterators, which one request can then consume."""
    return {key: each._replace(remaining=copy(each.remaining)) for key, each in answers.items()}


def use_answers(answers: MockAnswers, mock: Mock) -> None:
    """Set the mock's `side_effect` to its iterator in *answers*, if there is one."""
    if id(mock) in answers:
        mock.side_effect = answers[id(mock)].remaining
