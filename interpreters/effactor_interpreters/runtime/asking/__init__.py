"""How an ask is sent, and how long it waits.

* `ask`: sends an ask, on the sender's stack or by the mailbox; its timer and cancellation token
* `subtasks`: gives a `Task` from a step or its agent an id that is stable across retries
* `asker`: chooses between an ask's own timeout and the system's default; who is waiting
* `deadlocks`: finds asks and tells that wait in a cycle, and fails one with `Deadlock`
* `streamed_reply`: the handler's end of a streamed reply, with its flow control (credits) and
  timeout
* `reply_consumers`: the consumer's end, including `ask_stream`, and leaving the loop early
* `channel`: `Channel`, the bounded buffer that feeds a stream
* `stream_sources`: how a stream takes the items of an iterable or an async iterable

Does not belong here: the reply objects (they are in `state`); running the handler (that is in
`handling`); concurrent asks (that is in `system/orchestration.py` and in `fibers`).
"""
