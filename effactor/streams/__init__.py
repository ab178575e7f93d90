"""Streams: sequences of items over time, from many sources."""

from effactor.streams._sources import every, received, replies, stream_of
from effactor.streams._stream import Stream

__all__ = ["Stream", "every", "received", "replies", "stream_of"]
