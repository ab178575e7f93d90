"""Request and reply ("ask") over topics: the envelope, and matching replies with requests.

To ask an agent in memory, other systems publish a message of type `effactor:Envelope`
to its topic. On Kafka, `kafka/records.py` writes the same parts in Faust's form.

    {"type": "bank:Add", "value": {"a": 4, "b": 4},
     "reply_to": "replies-of-web-1", "correlation_id": "17"}

The reply is published to the topic `reply_to`, with the same correlation id. Its `value` is the
item that the agent yielded. Otherwise `error` is the exception of the agent, or `dropped` is the
reason for the missing reply. An event without a reply needs no envelope.

- All agents of a topic receive a request, but only the agent that was asked replies. For the others
  it is an ordinary event, which is retried if it fails.
- A reply is sent only where the app's `ReplyRules` allow it.
- A reply that is refused, or cannot be sent, is a dead letter of the system. Its event still counts
  as handled, because the agent has done its part.
- Unrelated messages on a reply topic do not disturb the asks that are waiting.
"""

import builtins
import json
from asyncio import Future, Task
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final, final
from uuid import uuid4

from effactor._internal.quoting import error_text, quoted
from effactor.actors._errors import ActorStopped, AskTimeout
from effactor.stream_agents._records.outgoing import OutgoingEvent
from effactor.stream_agents._records.reply_rules import ReplyRules
from effactor.topics._codecs import ENVELOPE_NAME, Codec, Encoded, TopicEnvelope, encoded_from
from effactor.topics._errors import Undecodable, Unencodable
from effactor.topics._topic import Key, Topic, is_reply_topic
from effactor_interpreters.runtime.interface.losses import Loss
from effactor_interpreters.runtime.interface.services import Services

_HINT: Final = "declare the type of the events with app.topic(..., value_type=...)"
_REPLY_HINT: Final = f"{_HINT}, and that of the replies with `-> AsyncIterator[...]`"


def with_envelope_support(codec: Codec) -> Codec:
    """Extend *codec* so that it can also encode its types inside a `TopicEnvelope`."""
    encode = partial(_envelope_to_json, codec._with_hint(_REPLY_HINT))
    extended = codec.with_(
        TopicEnvelope, name=ENVELOPE_NAME, encode=encode, decode=_envelope_from_json
    )
    return extended._with_hint(_HINT)


def _envelope_to_json(codec: Codec, envelope: TopicEnvelope) -> dict[str, object]:
    encoded = codec.encode(envelope.value)
    return {
        "type": encoded.type_name,
        "value": json.loads(encoded.data),
        "reply_to": envelope.reply_to,
        "correlation_id": envelope.correlation_id,
        "error": None if envelope.error is None else error_text(envelope.error),
        "dropped": envelope.dropped,
        "asked_group": envelope.asked_group,
        "details": encoded._details.decode(),
    }


def _envelope_from_json(fields: dict[str, object]) -> TopicEnvelope:
    type_name = fields["type"]
    if not isinstance(type_name, str):
        raise TypeError("type must be a string")
    error = fields.get("error")
    details = _optional_text(fields, "details").encode()
    return TopicEnvelope(
        encoded_from(type_name, json.dumps(fields["value"]).encode(), details),
        correlation_id=_optional_text(fields, "correlation_id"),
        reply_to=_optional_text(fields, "reply_to"),
        error=None if error is None else RuntimeError(error),
        dropped=_optional_text(fields, "dropped"),
        asked_group=_optional_text(fields, "asked_group"),
    )


def _optional_text(fields: Mapping[str, object], name: str) -> str:
    text = fields.get(name) or ""  # other systems may write null for a missing field
    if not isinstance(text, str):
        raise TypeError(f"{name} must be a string")
    return text


_ENVELOPES: Final = with_envelope_support(Codec())


def _reply_topic(name: str, codec: Codec) -> Topic[Any]:
    return Topic(name, TopicEnvelope, None, 1, codec, external=True)


@dataclass(eq=False, slots=True)
class _WaitingAsk:
    """A request that this process has sent, and that is waiting for its reply."""

    agent: str
    value: object
    reply: Future[TopicEnvelope]
    # The agent's original exception, if the agent runs in this process.
    cause: Exception | None = None

    def fail(self, error: Exception) -> None:
        """Raise *error* in the waiting caller, unless the request has already completed."""
        if not self.reply.done():
            self.reply.set_exception(error)


@final
class ReplyTopics:
    """Sends requests and replies, and listens for the replies to this process's requests.

    Attributes:
        sending: The tasks that are waiting for the broker to store a request or a reply.
    """

    def __init__(self, system: Services, app_id: str, rules: ReplyRules) -> None:
        self.sending: Final[set[Task[None]]] = set()
        self._system = system
        self._rules = rules
        self._broker = system.groups.broker
        self._own_topic = f"{app_id}-replies-{uuid4().hex}"
        self._subscribed: set[str] = set()
        self._waiting: dict[str, _WaitingAsk] = {}  # by correlation id
        self._unsubscribe = [self._broker.attach(self)]

    async def ask(
        self, agent: str, request: TopicEnvelope, event: OutgoingEvent, timeout: float
    ) -> TopicEnvelope:
        """Send an event immediately, even from inside an agent, and wait for the reply.

        Args:
            agent: Name of the agent, for errors.
            request: The event. Without `reply_to`, the reply goes to this process's reply topic.
                Without a `correlation_id`, we generate one.
            event: The same event, prepared for the broker.
            timeout: Seconds to wait.

        Raises:
            AskTimeout: If no reply comes in time.
            ActorStopped: If the app stops first.
            ValueError: If another ask waits with the same id.
        """
        reply_to = request.reply_to or self._own_topic
        correlation_id = request.correlation_id or uuid4().hex
        if correlation_id in self._waiting:
            raise ValueError(
                "ask: correlation_id must be unique, but another ask already waits with "
                f"{quoted(correlation_id)}"
            )
        self._subscribe(reply_to)
        loop = self._system.loop
        ask = _WaitingAsk(agent, request.value, loop.create_future())
        # Register the request before sending it, because with the in-memory broker the reply can
        # arrive immediately.
        self._waiting[correlation_id] = ask
        if self._system.stream_observer is not None:
            self._system.stream_observer.on_ask(reply_to, correlation_id, ask.reply)
        timer = loop.call_later(timeout, ask.fail, AskTimeout(agent, request.value, timeout))
        try:
            self._send_request(
                ask, event.in_envelope(correlation_id, reply_to, request.asked_group)
            )
            return await ask.reply
        except AskTimeout as error:
            error.add_note(f"only a worker of the consumer group {request.asked_group!r} replies")
            raise
        finally:
            timer.cancel()
            del self._waiting[correlation_id]

    def _subscribe(self, name: str) -> None:
        """Listen to the topic *name*.

        Subscribing is slow, so stay subscribed until the app stops.
        """
        if name not in self._subscribed:
            topic = _reply_topic(name, _ENVELOPES)
            self._unsubscribe.append(self._broker.listen(topic, temporary=name == self._own_topic))
            self._subscribed.add(name)

    def _send_request(self, ask: _WaitingAsk, event: OutgoingEvent) -> None:
        topic, request, key, partition, metadata = event
        stored = self._broker.publish(topic, request, key, None, partition, metadata)
        if self._system.stream_observer is not None:
            self._system.stream_observer.prepare_send(topic.name, request)()
        if stored is not None:
            sending = self._wait_in_task(stored, ask.fail)
            # Cancel the send when the caller stops waiting. Otherwise the event could be stored
            # late, after the caller's next event with the same key.
            ask.reply.add_done_callback(lambda _: sending.cancel())

    def may_be_awaited(self, request: TopicEnvelope) -> bool:
        """Return whether an ask may still wait for the reply to *request*.

        The simulator sees all apps, so its answer is exact. A real worker cannot see another
        process, and assumes that it waits; there the answer only decides what is logged.
        """
        if self._system.stream_observer is not None:
            return self._system.stream_observer.is_awaited(request)
        if request.correlation_id in self._waiting:
            return True
        return request.reply_to != self._own_topic and is_reply_topic(request.reply_to)

    def send(self, name: str, reply: TopicEnvelope, codec: Codec) -> Task[None] | None:
        """Send *reply* to the topic *name*, using *codec* for the envelope and its value.

        Return a task that finishes when the broker has stored the reply, or None if there is
        nothing to wait for.

        Raises:
            Unencodable: If the reply's value cannot be encoded.
        """
        if why := self._rules.why_refused(name):
            self._dead_letter(name, reply, f"the reply is refused: {why}")
            return None
        if reply.error is not None and (ask := self._waiting.get(reply.correlation_id)):
            ask.cause = reply.error
        try:
            stored = self._broker.publish(_reply_topic(name, codec), reply, None, None)
        except Exception as error:
            self._on_send_error(name, reply, error)
            return None
        if stored is None:
            return None
        return self._wait_in_task(stored, partial(self._on_send_error, name, reply))

    def _wait_in_task(
        self, stored: Awaitable[None], on_error: Callable[[Exception], None]
    ) -> Task[None]:
        """Await *stored* in a background task. The app waits for that task when it stops."""

        async def wait() -> None:
            try:
                await stored
            except Exception as error:
                on_error(error)

        task = self._system.loop.create_task(wait(), name="sends for an ask")
        self.sending.add(task)
        task.add_done_callback(self.sending.discard)
        return task

    def _on_send_error(self, name: str, reply: TopicEnvelope, error: Exception) -> None:
        has_value = reply.error is None and not reply.dropped
        if isinstance(error, Unencodable) and has_value:
            # The agent's result cannot be encoded. Raising makes the current event fail, and the
            # sender then gets this error as its reply.
            raise error
        self._dead_letter(name, reply, f"the reply cannot be sent: {quoted(error)}")

    def _dead_letter(self, name: str, reply: TopicEnvelope, reason: str) -> None:
        self._system.dead_letter(reply, f"topic {quoted(name)}", reason, Loss.FAILED)

    def end(self, agent: str | None, why: str) -> None:
        """Fail the pending requests to *agent* with `ActorStopped`. None means all agents."""
        for ask in self._waiting.values():
            if agent in (None, ask.agent):
                ask.fail(ActorStopped(ask.agent, ask.value, why))

    def close(self) -> None:
        """Stop listening for replies, and fail all pending requests."""
        for unsubscribe in self._unsubscribe:
            unsubscribe()
        self.end(None, "did not reply before the app stopped")

    # ------------------------------------------------------------ callbacks from the broker

    def wants(self, name: str) -> bool:
        """Return whether we are listening for replies on the topic *name*."""
        return name in self._subscribed

    def receive(self, name: str, message: object, key: Key | None, sender: object) -> None:
        """Deliver a reply to the request that is waiting for it. Ignore any other message."""
        if name not in self._subscribed:
            return
        try:
            reply = _ENVELOPES.decode(message) if type(message) is Encoded else message
        except Undecodable:
            return  # not a reply; other programs may use this topic too
        if type(reply) is not TopicEnvelope or reply.reply_to:
            return
        ask = self._waiting.get(reply.correlation_id)
        if ask is None or ask.reply.done():
            return
        if reply.error is not None:
            error = _as_built_in(reply.error)
            error.__cause__ = ask.cause
            reply = replace(reply, error=error)
        ask.reply.set_result(reply)

    def on_gap(self, make_error: Callable[[], Exception], name: str | None = None) -> None:
        """Do nothing. An ask whose reply is lost ends with its timeout."""

    def lost(self, topic: str, message: object, reason: str) -> None:
        """Do nothing.

        The broker reports messages that consumer groups have missed, and we do not read replies
        through a group.
        """


@final
class OpenAsks:
    """Tracks the received events whose senders await a reply, so that each is answered once.

    Attributes:
        waiting: The unanswered requests, by the sequence number of their event.
        hint: Advice that is appended to the error "the agent sent no reply".
    """

    def __init__(self, send: Callable[[str, TopicEnvelope], Task[None] | None]) -> None:
        """Start with no requests. `send(topic_name, reply)` must publish a reply."""
        self._send = send
        self.waiting: Final[dict[int, TopicEnvelope]] = {}
        self.hint: str = ""

    async def reply(self, number: int, value: object) -> None:
        """Send *value* to the sender of event *number*, if that sender still awaits a reply.

        Raises:
            Unencodable: If the value cannot be encoded. The request stays open, so that this error
                can be sent as its reply.
        """
        ask = self.waiting.pop(number, None)
        if ask is None:
            return
        try:
            sending = self._send(ask.reply_to, TopicEnvelope(value, ask.correlation_id))
            if sending is not None:
                await sending
        except Unencodable:
            self.waiting[number] = ask
            raise

    def refuse(self, number: int, reason: str = "", error: Exception | None = None) -> None:
        """Answer event *number* with an *error*, or with the *reason* why there is no result.

        Do nothing if its sender is not waiting for a reply.
        """
        ask = self.waiting.pop(number, None)
        if ask is not None:
            reply = TopicEnvelope(None, ask.correlation_id, error=error, dropped=reason)
            self._send(ask.reply_to, reply)


def _as_built_in(error: Exception) -> Exception:
    """Rebuild a built-in exception from error text such as "ValueError: bad amount".

    If the text does not name a built-in exception class, return *error* unchanged.
    """
    # A reply on Kafka has only this text in its field `error`: see `brokers/kafka/records.py`.
    class_name, _, text = str(error).partition(": ")
    cls = vars(builtins).get(class_name)
    if isinstance(cls, type) and issubclass(cls, Exception):
        with suppress(TypeError):  # some exception classes need more arguments than a message
            return cls(text)
    return error
