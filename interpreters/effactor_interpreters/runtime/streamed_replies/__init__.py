"""Streamed replies: a handler yields items, and the consumer takes them one by one.

Belongs here: both ends of a stream, the limit on how far the handler may be ahead, what happens if
the consumer leaves early or no item comes in time.
Does not belong here: replies of one value (they are in `messages.replies`); streams of ephemeral
children (that is in `context.orchestration`); streams of events (that is in `system.event_stream`).
"""
