"""`PydanticAgent`: runs a pydantic-ai agent as an effactor agent."""

from asyncio import CancelledError
from collections.abc import AsyncIterable, AsyncIterator, Generator, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, override

from effactor._internal.arguments import check_data, check_type, import_optional
from effactor._internal.context_managers import contextmanager
from effactor._internal.lazy import lazy_module
from effactor._steps.begun_calls import BegunCalls
from effactor._steps.scopes import current_scope
from effactor._steps.work import UnstoredWork, unstored_work
from effactor.actors._handler import handler
from effactor.actors._task import Task, TaskResult
from effactor.agents._agent import AgentActor
from effactor.agents._events import CURRENT_SPAN, add_to_progress_log
from effactor.agents._models import is_rejection

if TYPE_CHECKING:
    import pydantic_ai
    from pydantic_ai import agent as pydantic_agent
else:
    pydantic_ai = lazy_module("pydantic_ai")
    pydantic_agent = lazy_module("pydantic_ai.agent")


type _Prompt = str | Sequence[pydantic_ai.UserContent] | None


class PydanticAgent[In = str, Out = str](AgentActor[In, Out]):
    """An agent that runs a pydantic-ai agent: `class Triage(PydanticAgent[str, Ticket])`.

    It needs the extra `pydantic-ai`. Subscribers of its task get the model's text as chunks, and
    each call of a tool as progress: `{"tool": name, "args": {...}}`. A structured output is parsed
    at the end. Cancelling the task cancels the request to the model and the running tools.

    In a durable run, each call of the model or of a tool is a `checkpoint`. So a repeated task
    continues at the call that was in flight, and `step_key()` gives each tool call its own key.
    The durable run becomes stuck if the repeated task skips a tool call that had already begun, or
    if the installed pydantic-ai lacks features that durable runs need.

    **In a repeated task,** an output function and a tool with `durable=False` run again, with the
    same key. Validators, hooks and pydantic-ai's handler of deferred tool calls run again too, so
    put their effects and decisions into a `checkpoint`. The `event_stream_handler=` of `run` gets
    the events of tool calls again, but not the tokens of saved responses. The ids of the run and of
    the conversation in a tool's context stay the same. The `timeout=` of `run` keeps counting after
    a crash, and includes the downtime. After an exception of `run`, that timeout begins again.

    **Usage in a durable run.** The result's usage, your own `usage=` and usage limits count each
    complete response once. They do not count a response that was cut off, although the provider may
    bill it. An agent inside a tool is counted if it runs with `usage=ctx.usage`. Give a subtask
    that counter through its constructor, as in `partial(Researcher, deps=ctx.usage)`, and not in
    its input. After a crash, a new counter lacks the responses of earlier steps, of your own
    skipped checkpoints, and of a plain pydantic-ai agent whose tool call did not finish. You pay
    for the requests of that plain agent again.

    In the messages of a durable run, a tool's result and its metadata are plain JSON data, even in
    the first attempt.

    A task of a durable run cannot wait for an external event of pydantic-ai, and gets that
    library's ``UserError``. Let the workflow wait instead.
    """

    agent: pydantic_agent.AbstractAgent[Any, Out]
    """The pydantic-ai agent, with its model, instructions, tools and output type."""

    deps: Any = None
    """What its tools get as `ctx.deps`."""

    streams: bool | None = None
    """Whether to stream the model's responses; None streams only if the task has a subscriber.
    Without streaming, subscribers get no chunks. With True, a durable run also writes the chunks
    and the tool calls to its progress log. Set False for a server that never sends a finish reason.
    """

    @override
    def __init_subclass__(cls, **kwargs: Any) -> None:
        """Check the class's settings, so that a mistake fails at import and not during a run.

        Args:
            kwargs: Arguments for `AgentActor`.

        Raises:
            TypeError: If `streams` is not a bool or None.
        """
        super().__init_subclass__(**kwargs)
        if not hasattr(cls.streams, "__get__"):
            check_type(cls.__qualname__, "streams", cls.streams, bool | None, "True, False or None")

    def __init__(
        self, agent: pydantic_agent.AbstractAgent[Any, Out] | None = None, *, deps: Any = None
    ) -> None:
        """Create an agent.

        Args:
            agent: The pydantic-ai agent; None uses the class attribute.
            deps: The dependencies of its tools; None uses the class attribute.

        Raises:
            TypeError: If there is no pydantic-ai agent.
            ImportError: If pydantic-ai is missing.
        """
        name = type(self).__name__
        kind = import_optional(
            name, "pydantic_ai.agent", "pydantic-ai", "pydantic-ai"
        ).AbstractAgent
        chosen: Any = agent or getattr(self, "agent", None)
        hint = f"; set it in the class, or create the agent with partial({name}, agent)"
        check_type(name, "agent", chosen, kind, "an Agent of pydantic-ai", hint)
        self.agent = chosen
        if deps is not None:
            self.deps = deps

    @override
    def can_retry(self, error: Exception, /) -> bool:
        """Refuse to retry what would fail again, such as a wrong API key or an exceeded limit.

        Args:
            error: The exception of `execute`.

        Returns:
            False for a `ModelFailed`, an exceeded usage limit or quota, a wrong use of pydantic-ai,
            and a request that the provider has rejected. True for others, such as a rate limit or
            an outage.
        """
        return super().can_retry(error) and not _is_permanent(error)

    @override
    async def execute(self, input: In, /) -> Out:
        """Return the output for a prompt. For another type of input, override this and call `run`.

        Args:
            input: The message of the user.
        """
        hint = "; override execute, and call self.run(prompt) there"
        check_data(type(self).__name__, "input", input, str, "a string", hint)
        return (await self.run(str(input))).output

    async def run(
        self, prompt: str | Sequence[pydantic_ai.UserContent] | None, /, **options: Any
    ) -> pydantic_ai.AgentRunResult[Out]:
        """Run the pydantic-ai agent, and send its events to the task's subscribers.

        Within a durable step, runs are identified by their order, so a prompt may change between
        attempts. A run in its own asyncio task, as under `gather`, is identified by its prompt, and
        then by its order among runs with the same prompt.

        Args:
            prompt: The message of the user.
            options: Arguments of pydantic-ai's `Agent.run`, such as `message_history`.

        Returns:
            The result, with the output, the messages and the usage.

        Raises:
            ModelFailed: If the last response was cut off by a limit of tokens or a content filter.
            pydantic_ai.exceptions.ModelAPIError: If the provider has ended a response with an error
                or an unknown reason, or its stream without a reason.
            CancelledError: If the run was cancelled in pydantic-ai, such as by `ctx.cancel()`.
            ValueError: In a durable run, if concurrent runs differ only in their options.
            Exception: Any exception of pydantic-ai or of a tool.
        """
        from effactor.agents._pydantic_cut_off import require_complete

        given: dict[str, Any] = {"deps": self.deps, "infer_name": False, **options}
        _require_durable_release()
        try:
            with _scope_of_run(prompt, given):
                begun_calls = _begun_calls()
                if begun_calls is None:
                    result = await self._run_unstored(prompt, given)
                else:
                    result = await self._run_durably(prompt, given, begun_calls)
        except _recent_exceptions("RunCancelled") as error:
            if isinstance(error, TimeoutError):
                raise
            raise CancelledError(str(error)) from error
        if begun_calls is not None:
            await begun_calls.require_all_reached()
        require_complete(result.response)
        return result

    @handler(Task)
    @override
    async def _perform(self, task: Task[In]) -> TaskResult[Out]:
        begun_calls = _begun_calls()
        if begun_calls is None:
            return await super()._perform(task)  # pyright: ignore[reportUnknownMemberType]
        try:
            result = await super()._perform(task)  # pyright: ignore[reportUnknownMemberType]
        except Exception:
            await begun_calls.require_all_reached()
            raise
        await begun_calls.require_all_reached()
        return result

    async def _run_unstored(
        self, prompt: _Prompt, options: dict[str, Any]
    ) -> pydantic_ai.AgentRunResult[Out]:
        from pydantic_ai.capabilities import ProcessEventStream

        from effactor.agents._pydantic_cut_off import FailWhenBrokenOff

        capabilities = self._capabilities(options, None)
        capabilities.append(FailWhenBrokenOff(self._wants_chunks()))
        if self._wants_chunks():
            capabilities.append(ProcessEventStream[Any](self._forward))
        options = {**options, "capabilities": capabilities}
        with _refusing_keys_under_durable_step():
            result: pydantic_ai.AgentRunResult[Out] = await self.agent.run(prompt, **options)
        return result

    async def _run_durably(
        self, prompt: _Prompt, options: dict[str, Any], begun_calls: BegunCalls
    ) -> pydantic_ai.AgentRunResult[Out]:
        from effactor.agents._pydantic_durability import CheckpointDurability, DurableAgentRun

        await begun_calls.begin_run()
        # Give the user's event handler to `CheckpointDurability`. If it were passed to `agent.run`,
        # it would not see a response until the whole response had been stored.
        on_events = options.get("event_stream_handler")
        if self._wants_chunks():
            on_events = partial(self._consume, on_events)
        run = DurableAgentRun(begun_calls, self._write_empty_chunk)
        capabilities = self._capabilities(options, begun_calls)
        capabilities.append(CheckpointDurability(run, on_events))
        options = {**options, "capabilities": capabilities, "event_stream_handler": None}
        try:
            result: pydantic_ai.AgentRunResult[Out] = await self.agent.run(prompt, **options)
        except Exception as error:
            await run.on_error(error)
            raise
        return result

    def _write_empty_chunk(self) -> None:
        if self._wants_chunks():
            add_to_progress_log(self, "task_chunk", "")

    def _wants_chunks(self) -> bool:
        return CURRENT_SPAN.get() is not None if self.streams is None else self.streams

    def _capabilities(
        self, options: dict[str, Any], begun_calls: BegunCalls | None
    ) -> list[object]:
        from effactor.agents._pydantic_cut_off import FailWhenCutOff
        from effactor.agents._pydantic_tool_calls import ToolCallKeys

        report = self.emit_progress if self.streams or CURRENT_SPAN.get() is not None else None
        theirs: Sequence[object] = options.get("capabilities") or ()
        return [*theirs, FailWhenCutOff(), ToolCallKeys(report, begun_calls)]

    async def _consume(
        self,
        users_handler: pydantic_agent.EventStreamHandler[Any] | None,
        context: pydantic_ai.RunContext[Any],
        events: AsyncIterable[Any],
    ) -> None:
        forwarded = self._forward(context, events)
        if users_handler is not None:
            await users_handler(context, forwarded)
        async for _ in forwarded:
            pass

    async def _forward(self, _context: object, events: AsyncIterable[Any]) -> AsyncIterator[Any]:
        from pydantic_ai import messages

        # Emit only the text, not pydantic-ai's event objects. Their timestamps would make
        # simulations nondeterministic.
        async for event in events:
            match getattr(event, "delta", None) or event:
                case messages.PartStartEvent(part=messages.TextPart(text)) if text:
                    await self.emit_chunk(text)
                case messages.TextPartDelta(text) if text:
                    await self.emit_chunk(text)
                case messages.PartStartEvent(index=0):
                    # This response may have no text. Log an empty chunk, so that the progress log
                    # stops showing the partial text of an earlier, interrupted attempt.
                    add_to_progress_log(self, "task_chunk", "")
                case _:
                    pass
            yield event


def _require_durable_release() -> None:
    """Make the current durable run stuck if the installed pydantic-ai is incompatible.

    The step does not simply fail, because the workflow is not at fault.
    """
    from effactor.agents._pydantic_names import why_not_durable

    scope = current_scope.get()
    if scope is not None and scope.work.records is not None:
        reason = why_not_durable()
        if reason is not None:
            scope.work.records.refuse_step(reason)


def _begun_calls() -> BegunCalls | None:
    """Return a `BegunCalls`, which records started tool calls, or None outside a durable run."""
    scope = current_scope.get()
    if scope is None or scope.work.records is None:
        return None
    return BegunCalls(scope, scope.work.records)


@contextmanager
def _refusing_keys_under_durable_step() -> Generator[None]:
    """Deny tools an idempotency key if a durable step cannot store this agent's responses.

    After a crash, the step would ask the model again. The model might then choose different tool
    calls with different keys, so the keys would not prevent duplicate effects.
    """
    outer = unstored_work.get()
    if outer is None or outer.refusal:
        yield
        return
    refusal = (
        "a durable step cannot store this agent's responses, so after a crash the model could "
        "choose other tool calls, with other keys; reach the agent with ask and not with tell, on "
        "the step's own event loop, and without a host or Redis"
    )
    work = UnstoredWork(has_stable_id=False, refusal=refusal)
    unstored_work.set(work)
    try:
        yield
    finally:
        # Restore the context variable only if it still has our value. If this coroutine was
        # abandoned, the garbage collector may close it in an unrelated task's context.
        if unstored_work.get() is work:
            unstored_work.set(outer)


@contextmanager
def _scope_of_run(prompt: object, options: dict[str, object]) -> Generator[None]:
    """Give an agent run its own checkpoint scope, separate from other runs in the same step."""
    outer = current_scope.get()
    if outer is None:
        yield
        return
    # Sequential runs are identified by their order. Concurrent runs may start in a different order
    # when the step is repeated, so they are identified by their prompt.
    scope = outer.inner("run", None if outer.is_sequential() else prompt)
    if scope.is_stored and outer.calls.get(scope.identity, options) != options:
        raise ValueError(
            "PydanticAgent: two concurrent runs have the same prompt but different "
            "options, so they could swap their calls after a crash; put what differs into the "
            "prompt, or call each run in a checkpoint with a name of its own"
        )
    with outer.in_flight(scope, options):
        yield


def _recent_exceptions(*names: str) -> tuple[type[Exception], ...]:
    """Look up pydantic-ai exception classes by name, skipping any that this release lacks."""
    from pydantic_ai import exceptions

    return tuple(getattr(exceptions, name) for name in names if hasattr(exceptions, name))


def _is_permanent(error: BaseException) -> bool:
    from pydantic_ai import exceptions

    if isinstance(error, exceptions.FallbackExceptionGroup):
        return all(map(_is_permanent, error.exceptions))
    permanent: tuple[type[Exception], ...] = (
        exceptions.UsageLimitExceeded,
        exceptions.UserError,
        *_recent_exceptions("ModelQuotaExceededError", "ModelRequestRejectedError"),
        *_recent_exceptions("OutputTokenLimitExceeded", "ContentFilterError"),
    )
    if isinstance(error, permanent):
        return True
    return isinstance(error, exceptions.ModelHTTPError) and is_rejection(error.status_code)
