"""Streams: sequences of items over time, from many sources."""

# The modules:
#
# * `_stream`: `Stream`, its methods and the checks of their arguments; the other modules run them
# * `_sources`: `stream_of`, `received`, `replies` and `every`
# * `_own_context`: the context variables of a generator that a stream advances
# * `_steps`: `map`, `filter`, `scan`, `take`, and `flat_map` without concurrency
# * `_concurrent`: `merge`, `traverse`, `batch` and `throttle`
# * `_combining`: `zip`, and `flat_map` with concurrency
# * `_endings`: `take_while`, `refine`, `ensure` and `timeout`
# * `_join`: pairs two streams by key and time, in memory; which items are late, and which are kept
# * `_event_fields`: reads the key and the time of an item, for joins and windows
# * `_sinks`: `to` and `for_each`
# * `_running`: runs a stream, and decides the chunk size and when messages are acknowledged
# * `_forks`: the pulls and timers that a step runs in the background
# * `_iterated`: notices that an `async for` was left early

from typing import TYPE_CHECKING

from effactor._internal.lazy import public_names
from effactor.streams._sources import every, received, replies, stream_of
from effactor.streams._stream import Stream

if TYPE_CHECKING:
    from effactor_interpreters.runtime.asking.channel import Channel

__all__ = ["Channel", "Stream", "every", "received", "replies", "stream_of"]

# A channel needs an event loop, so its code is in the runtime. This package only hands its name on.
_LAZY_NAMES = {"Channel": "effactor_interpreters.runtime.asking.channel"}

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__, _LAZY_NAMES)
