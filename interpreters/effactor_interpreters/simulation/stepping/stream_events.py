"""`StreamEvents`: the events of stream agents in the trace, their errors, and their one fault.

Whatever goes wrong with a worker or its broker, an agent sees the same thing: its event has not
committed, and comes again. So three kinds of faults all have that effect.
"""

from asyncio import Future
from collections.abc import Callable
from copy import deepcopy
from functools import partial
from typing import TYPE_CHECKING, Final, final

from effactor._internal.quoting import quoted
from effactor.faults._fault import Kind
from effactor.topics._codecs import TopicEnvelope
from effactor_interpreters.simulation.faults.events import LOST_COMMIT

if TYPE_CHECKING:
    from effactor_interpreters.simulation.faults.injection import FaultInjector
    from effactor_interpreters.simulation.world.findings import UnreceivedErrors
    from effactor_interpreters.simulation.world.participants import Participants
    from effactor_interpreters.simulation.world.record import RunRecord

_FAULTS: Final[tuple[Kind, ...]] = ("crash", "restart", "duplicate")


@final
class StreamEvents:
    """Implements `StreamObserver`. A topic appears in the trace under its name, without a slash.

    Attributes:
        injector: None in a run without faults.
    """

    def __init__(
        self, participants: Participants, record: RunRecord, unreceived: UnreceivedErrors
    ) -> None:
        self.injector: FaultInjector | None = None
        self._participants = participants
        self._record = record
        self._unreceived = unreceived
        # The reply of each ask, by its reply topic and its correlation id.
        self._replies: dict[tuple[str, str], Future[TopicEnvelope]] = {}

    def prepare_send(self, topic: str, value: object) -> Callable[[], None]:
        event = value.value if isinstance(value, TopicEnvelope) else value
        sender = self._participants.sender()
        return partial(self._record.note, "publish", sender, topic, _copy_of(event))

    def on_ask(self, reply_to: str, correlation_id: str, reply: Future[TopicEnvelope]) -> None:
        self._replies[reply_to, correlation_id] = reply

    def is_awaited(self, request: TopicEnvelope) -> bool:
        reply = self._replies.get((request.reply_to, request.correlation_id))
        return reply is not None and not reply.done()

    def on_received(self, topic: str, value: object) -> None:
        self._record.note("tell", topic, self._participants.sender(), _copy_of(value))

    def on_error(self, agent: str, error: BaseException, *, is_dead_letter: bool) -> None:
        if self._record.has_ended:
            return
        path = self._participants.sender()
        self._record.note("failure", path, path, error)
        self._record.failures.append(f"the agent {agent} raised {quoted(error)}")
        self._unreceived.record_agent_error(agent, error, is_dead_letter=is_dead_letter)

    def loses_commit(self, agent: str) -> bool:
        injector = self.injector
        if injector is None:
            return False
        function = agent.rpartition(".")[2]  # an agent's default name begins with its module
        return any(
            injector.traced_call(kind, f"/{agent}", (LOST_COMMIT,), alias=f"/{function}")
            for kind in _FAULTS
        )


def _copy_of(value: object) -> object:
    """Copy an event for the trace. Each reader decodes its own object, and so may change it."""
    try:
        return deepcopy(value)
    except Exception:  # a `Serde` may return any object
        return value
