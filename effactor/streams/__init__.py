"""Streams: sequences of items over time, from many sources."""

# `_stream` must be imported first: the steps are subclasses of `Stream`, and `_stream` imports them
# at its end.
from effactor.streams._stream import Stream

# isort: split
from effactor.streams._sources import every, received, replies, stream_of

__all__ = ["Stream", "every", "received", "replies", "stream_of"]
