"""`AgentActor`, the base class of agents, and the `AgentCard` that describes one."""

import typing
from asyncio import CancelledError
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass, replace
from functools import partial
from inspect import isasyncgenfunction, isawaitable, iscoroutinefunction, isgeneratorfunction
from types import AsyncGeneratorType, CoroutineType, GeneratorType
from typing import Any, ClassVar, Final, Generic, TypeIs, TypeVar, cast, final, override

from effactor._internal.arguments import Duration, bad_argument, check_type, seconds
from effactor._internal.quoting import quoted
from effactor._steps.scopes import current_scope, new_attempt
from effactor.actors._actor import Actor
from effactor.actors._handler import handler
from effactor.actors._task import Assignment, Out, Task, TaskResult
from effactor.actors._task_events import StreamResult, TaskEventType
from effactor.agents._events import (
    CURRENT_SPAN,
    TaskEnvelope,
    TaskSpan,
    add_to_progress_log,
    outlet_of,
)
from effactor.programs._call import free_call
from effactor.programs._errors import Failed, is_permanent
from effactor.programs._program import Program
from effactor.programs._structure import is_program
from effactor.programs._type_hints import arguments_of, unaliased_or_any
from effactor.schedules._kinds import checked_schedule
from effactor.schedules._schedule import Schedule
from effactor_interpreters.runtime.interface.handler_support import support_of


@final
@dataclass(frozen=True, slots=True)
class AgentCard:
    """The description of an agent: `card = AgentCard("search", skills=("web",))` in its class.

    Attributes:
        name: The name; empty for the name of the class.
        description: What the agent does, for people and language models.
        skills: The skills.
        input_type: The type of the input, the first argument of `AgentActor[...]`.
        output_type: The type of the output, the second argument.
    """

    name: str = ""
    description: str = ""
    skills: tuple[str, ...] = ()
    input_type: Any = Any
    output_type: Any = Any

    def __post_init__(self) -> None:
        """Convert `skills` to a tuple. A single string is rejected."""
        skills: Any = self.skills
        if isinstance(skills, str) or not all(isinstance(skill, str) for skill in skills):
            raise TypeError(f"AgentCard: skills must be a tuple of strings, got {quoted(skills)}")
        object.__setattr__(self, "skills", tuple(skills))


def types_of(agent: type[Any], base: type[Any]) -> tuple[Any, Any]:
    """Return an agent's input and output types, as declared in `AgentActor[In, Out]`.

    A type is `Any` if it is not declared, or is a forward reference that cannot be resolved.
    """
    unknown = (typing.TypeVar, typing.ForwardRef, str)
    found = map(unaliased_or_any, arguments_of(agent, base) or (Any, Any))
    takes, answers = (Any if isinstance(each, unknown) else each for each in found)
    return takes, answers


In = TypeVar("In")

# Typed as `Any` so that `type(x) is _COROUTINE` does not make type checkers narrow `x`.
_COROUTINE: Final[Any] = CoroutineType


class AgentActor(Actor[Assignment[In, Out]], Generic[In, Out]):  # noqa: UP046
    """Base class of agents, actors that run tasks: `class Summary(AgentActor[str, str])`.

    Define `execute`. `await ref.ask(Task(text))` returns a `TaskResult`, or raises the exception of
    `execute`. `ref.ask_stream` and `AgentSystem.run` also return the events of the task and its
    subtasks. An agent may have handlers for other messages, too.
    """

    card: ClassVar[AgentCard] = AgentCard()
    """The description of the agent, for `AgentSystem.discover_all` and `discover_one`."""

    time_limit: ClassVar[Duration | None] = None
    """The time limit for one run of `execute`, in seconds; None for no limit."""

    retries: ClassVar[Schedule[Any] | int | None] = None
    """The schedule for retries of `execute` after an exception, such as
    `exponential(0.1) & recurs(3)`; a number means that many retries without delay; None for no
    retries. In a durable run, a retry skips the checkpoints that have succeeded.
    """

    # Marks the class as an agent. The supervision code looks for this attribute, because a failed
    # `Task` has a different default strategy than other failed messages.
    __effactor_runs_tasks__: ClassVar[bool] = True
    # Whether `execute` is a plain `def`, which may block. Set by `__init_subclass__`, and read by
    # `_execute_function` and by the code that validates an actor's dispatcher.
    __effactor_may_block__: ClassVar[bool] = False

    @override
    def __init_subclass__(cls, **kwargs: Any) -> None:
        """Check the settings of the class.

        Args:
            kwargs: Arguments for `Actor`.

        Raises:
            ValueError: If `time_limit` is negative or not finite, or `retries` a negative number.
        """
        super().__init_subclass__(**kwargs)
        said = cls.__dict__
        if "execute" in said:
            work = said["execute"]
            cls.__effactor_may_block__ = not (
                iscoroutinefunction(work) or isasyncgenfunction(work) or isgeneratorfunction(work)
            )
        if "card" in said:
            card = said["card"]
            hint = f"; write card = AgentCard({quoted(card)})" if isinstance(card, str) else ""
            check_type(cls.__qualname__, "card", card, AgentCard, "an AgentCard", hint)
        # `time_limit` and `retries` may be properties, whose values we cannot check without an
        # instance.
        limit = said.get("time_limit")
        retries = said.get("retries")
        if not hasattr(limit, "__get__"):
            seconds(cls.__qualname__, "time_limit", limit)
        if retries is not None and not hasattr(retries, "__get__"):
            checked_schedule(cls.__qualname__, retries, "retries")

    def execute(self, input: In, /) -> Awaitable[Out] | AsyncIterator[Any] | Program[Out, Any]:  # noqa: A002
        """Run a task.

        Args:
            input: The task's input.

        Returns:
            A coroutine or a program that returns the output. Or an async generator of chunks; then
            the output is the list of chunks.
        """
        raise NotImplementedError(
            f"{type(self).__name__} has no method execute(self, input): define it to run tasks"
        )

    def can_retry(self, error: Exception, /) -> bool:
        """Return whether `retries` applies to an exception. Override it for permanent errors.

        Args:
            error: The exception of `execute`, or the `Timeout` of `time_limit`.

        Returns:
            False for a `ModelFailed`, also that of a subtask. True for all other exceptions.
        """
        return not is_permanent(error)

    async def emit_progress(self, data: Any) -> None:
        """Send a progress event to the subscribers of the task.

        It waits if a subscriber is slow. Outside of `execute` it does nothing. In a durable run
        it also appends `{"type": "task_progress", "agent": class name, "data": data}` to the run's
        progress log.

        Args:
            data: Any value. The progress log skips a value that it cannot store, with a warning.
        """
        await _emit(self, "task_progress", data)

    async def emit_chunk(self, chunk: Any) -> None:
        """Send a part of the output to the subscribers of the task, before `execute` returns.

        It works like `emit_progress`, with the type `"task_chunk"`. An async generator does not
        need it, because it yields chunks.

        Args:
            chunk: The part.
        """
        await _emit(self, "task_chunk", chunk)

    @handler(Task)
    async def _perform(self, task: Task[In]) -> TaskResult[Out]:
        support = support_of(self)
        envelope: TaskEnvelope | None = support.current_envelope()
        task_id = task.id
        scope = current_scope.get()
        if scope is not None and scope.work.step is not None:
            # In a durable step, use the idempotency key as the default task id, because it stays
            # the same after a crash. The id must be stable because it is part of the task's result.
            # That result may become the input of another agent's task, and we recognize a repeated
            # task by its input.
            task_id = task_id or scope.key
            await scope.store_errors_of_senders()
        task_id = task_id or support.next_task_id()
        if envelope is not None and (envelope.trail is not None or outlet_of(envelope) is not None):
            span = TaskSpan(envelope, task_id, support.ref.path)
            return await self._run_with_events(task, span, envelope)
        if self.time_limit is not None or self.retries is not None:
            return TaskResult(task_id, await self._execute_with_retries(task.input))
        work: Any = self._execute_function()(task.input)
        # Fast path: `execute` is usually an `async def`, whose coroutine we can await directly.
        coroutine = work if type(work) is _COROUTINE else self._output(work)
        return TaskResult(task_id, await coroutine)

    async def _run_with_events(
        self, task: Task[In], span: TaskSpan, envelope: TaskEnvelope
    ) -> TaskResult[Out]:
        """Run a task that has subscribers, and send them events for its start, progress and end."""
        CURRENT_SPAN.set(span)
        try:
            if not span.emit("task_started", task.input):
                await span.room()
            output: Any = await self._execute_with_retries(task.input)
        except GeneratorExit:
            # This coroutine is being closed, because the actor has crashed or its event loop or
            # simulation has ended. We send no final event in this case.
            raise
        except Exception as error:
            if not span.end("task_failed", error):
                await span.room()
            raise
        except BaseException:
            span.end("task_cancelled", None)
            raise
        finally:
            CURRENT_SPAN.set(None)
        if not span.end("task_completed", output):
            await span.room()
        result: TaskResult[Out] = TaskResult(span.task_id, output)
        outlet = outlet_of(envelope)
        if outlet is not None:
            outlet.push(StreamResult(result))
        return result

    async def _execute_with_retries(self, given: In) -> Any:
        """Call `execute` with the time limit and the retries of the class."""
        limit = self.time_limit
        retries = self.retries
        execute = self._execute_function()
        if limit is None and retries is None:
            return await self._output(execute(given))
        attempt: Program[Any, Any] = free_call(self._attempt, given, execute).refine(Exception)
        if limit is not None:
            attempt = attempt.named(f"the task of {type(self).__name__}").timeout(limit)
        if retries is not None:
            schedule = checked_schedule(type(self).__name__, retries, "retries")
            attempt = attempt.retry(schedule.while_(self._should_retry), on=Exception)
        try:
            return await self.context.run_free(attempt)
        except Failed as error:
            # `run_free` has wrapped a `CancelledError` from `execute` in `Failed`. Raise the
            # original, just as an agent without a time limit or retries would.
            if isinstance(error.__cause__, CancelledError):
                raise error.__cause__ from None
            raise

    def _should_retry(self, error: Exception) -> bool:
        # When a durable step is refused, its subtasks fail before the cancellation reaches us.
        scope = current_scope.get()
        if scope is not None and scope.work.records is not None and scope.work.records.has_ended:
            return False
        return self.can_retry(error)

    async def _attempt(self, given: In, execute: Callable[[In], Any]) -> Any:
        async with new_attempt():
            return await self._output(execute(given))

    def _execute_function(self) -> Callable[[In], Any]:
        """Return `self.execute`, or a wrapper that runs it in a thread.

        We use the wrapper if `execute` is a plain `def` and the actor has a thread dispatcher.
        """
        if self.__effactor_may_block__:
            threaded = support_of(self).threaded(type(self).execute)
            if threaded is not None:
                return partial(self._in_thread, threaded)
        return self.execute

    async def _in_thread(self, threaded: Callable[[In], Any], given: In) -> Any:
        return await self._output(await threaded(given))

    async def _output(self, work: Any) -> Any:
        """Return the task's output, given the return value of `execute`.

        *work* may be an awaitable, a program, an async generator, or the output itself.
        """
        if isinstance(work, AsyncGeneratorType):
            return await _chunks(self, cast("AsyncGeneratorType[Any, None]", work))
        if is_program(work):
            return await self.context.run_free(work)
        if isinstance(work, GeneratorType):
            work.close()
            raise TypeError(
                f"{type(self).__name__}.execute is a generator: "
                "write async def to yield chunks, or @program above it to yield from programs"
            )
        return (await work) if isawaitable(work) else work

    @staticmethod
    def __effactor_message_of__(given: Any) -> Task[Any]:
        """Wrap a plain input in a task, for `self.context.traverse(inputs, Agent)`.

        The runtime looks for this method on the class of each actor that it gives such inputs.
        """
        return given if given.__class__ is Task else Task(given)

    @classmethod
    def describe(cls) -> AgentCard:
        """Return the card of this class.

        Returns:
            The card. A missing name, description or type is filled in from the class itself.
        """
        card = cls.card
        takes, answers = types_of(cls, AgentActor)
        return replace(
            card,
            name=card.name or cls.__name__,
            description=card.description or (cls.__doc__ or "").partition("\n")[0],
            input_type=takes if card.input_type is Any else card.input_type,
            output_type=answers if card.output_type is Any else card.output_type,
        )


def check_agent(where: str, agent: Any) -> None:
    """Raise `TypeError` if *agent* is a class that does not derive from `AgentActor`.

    A factory function is accepted, because we cannot know what it will return.
    """
    if isinstance(agent, type) and not issubclass(agent, AgentActor):
        raise bad_argument(
            TypeError,
            where,
            f"{agent.__name__} is not an agent: derive it from AgentActor[input, output]",
        )


async def _emit(agent: object, kind: TaskEventType, data: Any) -> None:
    add_to_progress_log(agent, kind, data)
    span = CURRENT_SPAN.get()
    if span is not None and not span.emit(kind, data):
        await span.room()


async def _chunks(agent: object, work: AsyncGeneratorType[Any, None]) -> list[Any]:
    """Return all chunks that *work* yields, and send each to the subscribers as it arrives."""
    span = CURRENT_SPAN.get()
    chunks: list[Any] = []
    try:
        async for chunk in work:
            chunks.append(chunk)
            add_to_progress_log(agent, "task_chunk", chunk)
            if span is not None and not span.emit("task_chunk", chunk):
                await span.room()
    finally:
        # Close the generator explicitly, so that its `finally` blocks run as part of this task and
        # not during garbage collection.
        await work.aclose()
    return chunks


def is_agent(value: object) -> TypeIs[type[AgentActor[Any, Any]]]:
    return isinstance(value, type) and issubclass(value, AgentActor)


def not_a_flow(where: str, argument: str, value: object) -> TypeError:
    """Build the error for an argument that should be a `Flow`, with a hint on how to wrap it."""
    hint = ""
    if is_agent(value):
        hint = f"; write agent({value.__name__})"
    elif isinstance(value, type):
        hint = f"; write pure({value.__name__})"
    elif callable(value):
        hint = "; write pure(function)"
    return bad_argument(TypeError, where, f"{argument} must be a Flow, got {quoted(value)}{hint}")
