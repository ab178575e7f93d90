"""A pydantic-ai capability that makes each model request and tool call a checkpoint.

pydantic-ai splits a run into *operations* for durable engines, and encodes their results as JSON.
Here each operation is a checkpoint. The checkpoint names must not change: they are stored, and
idempotency keys are derived from them.

* A request is identified by its sequence number, not by its text or model. Otherwise a change to
  the instructions would cause a new response, which could repeat a tool call that took effect.
* A tool call is identified by the tool's name and the arguments as the model sent them. Validation
  may add defaults that differ each time, and a deployment may move the tool to another toolset.
* A mark is stored before each tool call, and a repeated step must reach it: see `BegunCalls`.
* The result of an output function is not stored, because it may be of any type. The function's
  idempotency key is derived from its sequence number.
* A response that a limit or a filter has cut off is not stored until another call begins. `retries`
  and `resume` therefore ask the model again, perhaps with more tokens, instead of failing on the
  same response forever.
* A response that the provider has broken off is never stored: its request fails.
* A run with a `timeout` stores its start time, so its deadline survives a crash. The start time is
  deleted if the run's exception ends an attempt, or `retries` and `resume` would have no time left.

This module uses recently added pydantic-ai names, and `_AnyModelOrToolset` uses private ones, which
may change in any release. `_pydantic_names.py` lists them, and checks them before this module is
imported.
"""

import asyncio
from collections.abc import Awaitable, Callable
from copy import copy
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Any, Final, cast, final, override

from pydantic_ai import AbstractToolset, AgentRunResult, RunContext, durable_exec
from pydantic_ai.capabilities import WrapRunHandler
from pydantic_ai.models import Model, ModelRequestContext

from effactor._steps.checkpoints import CheckpointId
from effactor._steps.scopes import KeyScope, current_scope
from effactor.agents._finish_reasons import CUT_OFF
from effactor.agents._pydantic_cut_off import finish_reason_of, require_not_broken_off
from effactor.agents._pydantic_usage import SHARES_AS_JSON, UsageBook, book_of
from effactor.programs._checkpoints import checkpoint
from effactor.programs._current_step import step_attempt
from effactor.programs._exits import Succeeded

if TYPE_CHECKING:
    from pydantic_ai.agent import AbstractAgent, EventStreamHandler

    from effactor._steps.begun_calls import BegunCalls

# A tool may run other agents. We store their token usage in the tool's result, under this key.
_USAGE: Final = "effactor_usage"
_NO_CONFIG: Final = durable_exec.RoleBasedOperationConfig[None](
    model=None, event=None, capability=None, tool=None
)


def _scope() -> KeyScope:
    scope = current_scope.get()
    assert scope is not None  # this module is used only in durable steps
    return scope


@final
class DurableAgentRun:
    """The state of one agent run.

    It is kept outside of the capability because pydantic-ai copies capabilities, and all copies
    must share the state.
    """

    def __init__(self, begun_calls: BegunCalls, write_empty_chunk: Callable[[], None]) -> None:
        self._write_empty_chunk = write_empty_chunk
        self.begun_calls: Final = begun_calls
        self.scope: Final = _scope()
        self.usage: UsageBook  # set by `CheckpointDurability.wrap_run`
        self.model: Model | None = None  # the model of the latest request
        self._start: CheckpointId | None = None

    async def start_time(self) -> datetime:
        """Return the time at which the run first started. It is stored, so it survives a crash."""
        work = self.scope.work
        assert work.records is not None
        start = CheckpointId(work.id, self.scope.inner("start").path, self.scope.within, "start")
        check = work.records.check_for(self.scope)
        if check is None:
            outcome = await work.records.load(start)
        else:
            start = check.describe(start)
            outcome = await check.reach(start, start.path)
        if outcome is None:
            outcome = await work.records.store(start, Succeeded(datetime.now(UTC)))
        self._start = start
        assert isinstance(outcome, Succeeded)
        return cast("datetime", outcome.value)

    async def on_error(self, error: Exception) -> None:
        """Arrange for the stored start time to be deleted if *error* ends the current attempt.

        The next attempt then gets a fresh deadline.
        """
        if self._start is not None:
            self.scope.work.record_error(self._start, error, is_new=False)
            if isinstance(error, TimeoutError):
                await self.begun_calls.mark_all_reached()

    async def stream(self, body: Callable[[], Awaitable[object]]) -> object:
        """Stream a model response, and clear its text from the progress log if the stream fails.

        Otherwise the partial text would stay visible next to a fallback model's response, because
        each request has its own entries in the log.
        """
        try:
            return await body()
        except Exception:
            _scope().restart_progress()
            self._write_empty_chunk()
            raise

    async def call_tool(self, body: Callable[[], Awaitable[object]]) -> object:
        """Call a tool. If the tool runs agents, add their token usage to its encoded result."""
        with self.usage.counting_call(_scope()) as shares:
            # The result is encoded as a JSON object.
            result = cast("dict[str, object]", await body())
        if shares:
            result[_USAGE] = SHARES_AS_JSON.dump_python(shares, mode="json")
        return result

    def take_usage_from(self, result: object) -> None:
        """Remove the token usage that `call_tool` added to a tool's result.

        If the result came from a checkpoint, so that the tool did not run, add that usage to the
        counter.
        """
        stored = cast("dict[str, object]", result).pop(_USAGE, None)  # the result is a JSON object
        if stored is not None:
            self.usage.add_stored(self.scope, SHARES_AS_JSON.validate_python(stored))


class _ResponseCutOff(Exception):
    """Raised inside a checkpoint when a limit or a filter has cut the model's response off.

    Its argument is the encoded response. Raising keeps the checkpoint from storing the response as
    a success, so a retry asks the model again.
    """


def _response_in(result: object) -> dict[str, object]:
    """Extract the model response from a request's encoded result.

    Some streamed results nest it under the key `"response"`.
    """
    fields = cast("dict[str, Any]", result)  # the result is encoded as a JSON object
    response: dict[str, object] = fields.get("response", fields)
    return response


@final
class _CheckpointNamer(durable_exec.JournalOperationNamer):
    """Gives checkpoints names that survive a deployment, for example by omitting the model name."""

    def __init__(self, toolset: str) -> None:
        super().__init__("agent")
        self._toolset = toolset

    @override
    def invocation_name(
        self, operation_id: durable_exec.DurableOperationId, *, label: str | None
    ) -> Any:
        usual = super().invocation_name(operation_id, label=label)
        return replace(usual, operation_name=self._name(operation_id, label))

    def _name(self, operation: durable_exec.DurableOperationId, tool: str | None) -> str:
        match operation:
            case durable_exec.ModelRequestId():
                name = "model"
            case durable_exec.ModelCompactMessagesId():
                name = "compact messages"
            case durable_exec.ModelCountTokensId():
                name = "count tokens"
            case durable_exec.ModelCancelSuspendedResponseId():
                name = "cancel response"
            case durable_exec.ToolsetCallToolId():
                name = f"tool {tool}"
            case durable_exec.ToolsetValidateToolArgumentsId():
                name = f"validate {tool}"
            case durable_exec.ToolsetGetToolsId():
                name = f"list tools of {self._toolset}"
            case durable_exec.ToolsetGetInstructionsId():
                name = f"instructions of {self._toolset}"
            case _:
                name = self.operation_name(operation).removeprefix("agent__")
        return name


@final
class _CheckpointBackend(durable_exec.CallableOperationBackend[None]):
    def __init__(self, toolset: str, run: DurableAgentRun) -> None:
        super().__init__(namer=_CheckpointNamer(toolset), config=_NO_CONFIG)
        self._run = run

    @override
    def execution_attempt(self) -> int:
        return step_attempt()

    @override
    async def execute(
        self,
        *,
        operation_id: durable_exec.DurableOperationId,
        name: str,
        body: Callable[[], Awaitable[object]],
        cache_key: tuple[object, ...],
        config: None,
    ) -> object:
        if isinstance(operation_id, durable_exec.EventStreamHandlerId):
            # Call the event handler directly, without a checkpoint. Events from concurrent tools
            # arrive in no fixed order, so a replay could not know which events were already
            # handled.
            return await body()
        if isinstance(operation_id, durable_exec.ToolsetCallToolId):
            await self._run.begun_calls.mark(name)
            body = partial(self._run.call_tool, body)
        elif isinstance(operation_id, durable_exec.ModelRequestId):
            body = partial(self._request_whole_response, operation_id, body)
            if operation_id.streaming:
                body = partial(self._run.stream, body)
        is_request = isinstance(operation_id, durable_exec.ModelRequestId)
        is_executed = False

        async def call() -> object:
            nonlocal is_executed
            if is_request:
                await self._run.begun_calls.require_all_reached()
            is_executed = True
            result = await body()
            if is_request and finish_reason_of(_response_in(result)) in CUT_OFF:
                raise _ResponseCutOff(result)
            return result

        try:
            result = await checkpoint(name, call)
        except _ResponseCutOff as cut_off:
            [result] = cut_off.args
        finally:
            durable_exec.record_durable_unit(executed=is_executed)
        if isinstance(operation_id, durable_exec.ToolsetCallToolId):
            self._run.take_usage_from(result)
        if isinstance(operation_id, durable_exec.ModelRequestId) and not operation_id.streaming:
            # This request is not streamed, but its stored result may come from an earlier attempt
            # that was. A streamed result can have a wrapper around the response, which we remove.
            return _response_in(result)
        return result

    async def _request_whole_response(
        self, request: durable_exec.ModelRequestId, body: Callable[[], Awaitable[object]]
    ) -> object:
        """Send a request to the model, and raise if the provider breaks its response off."""
        result = await body()
        require_not_broken_off(_response_in(result), self._run.model, is_streamed=request.streaming)
        return result


class _AnyModelOrToolset(durable_exec.BaseDurabilityCapability[Any]):
    """Lets a durable run use models and toolsets that were not registered in advance.

    pydantic-ai normally registers them by name, so that a remote worker can find them. It therefore
    rejects toolsets without an id, and misses toolsets that are passed to `run`. Our calls stay in
    this process, so we need no registration.
    """

    toolset_name = ""

    @override
    def _bind_to_agent(self, agent: AbstractAgent[Any, Any]) -> None:
        """Skip the base class's toolset registration; `get_wrapper_toolset` wraps them per run."""

    @override
    def _bind_models(self, agent: AbstractAgent[Any, Any]) -> None:
        if agent.model is not None:
            super()._bind_models(agent)

    @override
    def _find_model_id(self, model: Model) -> str:
        # This id differs between processes. That is safe, because no checkpoint name or key
        # contains it.
        model_id = f"model {id(model)}"
        self.register_model(model_id, model)
        return model_id

    @override
    def get_wrapper_toolset(self, toolset: AbstractToolset[Any]) -> AbstractToolset[Any]:
        positions = count(1)

        def with_checkpoints(leaf: Any) -> AbstractToolset[Any]:
            # Put the toolset's name into its checkpoint names. All toolsets are asked for their
            # tools concurrently, so their checkpoints cannot be identified by order.
            named = copy(self)
            named.toolset_name = leaf.id or f"toolset {next(positions)}"
            return named._wrap_leaf_toolset(leaf) or named._build_function_toolset(leaf)

        return toolset.visit_and_replace(with_checkpoints)


@final
class CheckpointDurability(_AnyModelOrToolset):
    """Stores each model request and tool call of one agent run as a checkpoint.

    The `event_stream_handler` runs inside the request's checkpoint. It therefore receives tokens as
    they arrive, and does not receive them again when the step is repeated.
    """

    engine_spec = durable_exec.DurabilityEngineSpec(
        engine_name="effactor",
        durable_unit_noun="checkpoint",
        durable_container_noun="step",
        codec=durable_exec.JSON_CODEC,
    )

    def __init__(
        self, run: DurableAgentRun, event_stream_handler: EventStreamHandler[Any] | None
    ) -> None:
        super().__init__(name="agent", event_stream_handler=event_stream_handler)
        self._run = run

    @property
    @override
    def in_durable_context(self) -> bool:
        return True

    @override
    async def prepare_model_request(
        self, ctx: RunContext[Any], request_context: ModelRequestContext
    ) -> ModelRequestContext:
        self._run.model = request_context.model
        return await super().prepare_model_request(ctx, request_context)

    @override
    def get_durable_operation_backend(self) -> _CheckpointBackend:
        return _CheckpointBackend(self.toolset_name, self._run)

    @override
    def get_default_run_id(self) -> str:
        return self._run.scope.key

    @override
    def get_default_conversation_id(self, run_id: str) -> str:
        return durable_exec.conversation_id_from_run_id(run_id)

    @override
    async def get_run_start_time(self, run_id: str) -> datetime:
        return await self._run.start_time()

    @override
    async def durable_sleep(self, seconds: float) -> None:
        # A checkpoint is identified by its arguments, but *seconds* may be random and differ on
        # replay. So we bind *seconds* with `partial` instead of passing it as an argument.
        await checkpoint("sleep", partial(asyncio.sleep, seconds))

    @override
    async def _replay_stable_token(self, ctx: RunContext[Any]) -> str:
        return _scope().inner("workspace").path

    @override
    async def wrap_run(
        self, ctx: RunContext[Any], *, handler: WrapRunHandler
    ) -> AgentRunResult[Any]:
        self._run.usage = book_of(ctx.usage)
        # `replay_scope` keeps telemetry from counting the tokens of a replayed request twice.
        with durable_exec.replay_scope(), self._run.usage.counting_run(self._run.scope):
            return await super().wrap_run(ctx, handler=handler)
