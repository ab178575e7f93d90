"""`Operation`, the base class of all operations, and the checks of their arguments."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple, Self

from typing_extensions import TypeVar

import effactor.programs._structure as structure
from effactor._arguments import check_choice, check_type
from effactor._quoting import quoted
from effactor._typevars import E_co
from effactor.programs._program import Program

# With a default, so that a handler can annotate its argument as `Ask`.
R_co = TypeVar("R_co", covariant=True, default=Any)


class Operation(Program[R_co, E_co]):
    """Base class of all operations. An operation is a program.

    `handle(Ask)(function)(program)` gives each `Ask` of a program to *function*, and
    `handle(Operation)` every operation except the steps of forks, streams, queues, semaphores and
    deferreds. To create operations, use `free_ask` and the like, which check their arguments. Do
    not change the fields of an operation: a program may run again.
    """

    __slots__ = ()

    if TYPE_CHECKING:  # the same types as an `Effect` has, for `handle` and `on`

        def __effect__(self) -> tuple[Self, R_co]:
            """Carry the types for type checkers."""
            ...

        def __answer__(self, answer: R_co) -> None:  # type: ignore[misc]  # pyright: ignore[reportGeneralTypeIssues]
            """Carry the types for type checkers."""

    def describe(self) -> str:
        """Describe the operation in a few words, for traces and errors.

        Returns:
            Text such as `ask /inventory Look('tea')`.
        """
        if structure.fields(self):
            return structure.render(self)
        return structure.in_words(type(self))


class InternalOperation(Operation[R_co, E_co]):
    """A step of forks, scopes, streams or coordination. Handlers do not get it.

    A handler could add a wait around it. If an interrupt came during a wait between an `acquire`
    and its bracket, the permit would never be released.
    """

    __slots__ = ()


def a_ref(where: str, ref: object, argument: str = "ref", *, wanted: str = "an ActorRef") -> None:
    """Check that *ref* is an `ActorRef`."""
    # It looks for an attribute, because the module of `ActorRef` imports this one.
    if not hasattr(ref, "incarnation"):
        hint = ""
        if isinstance(ref, str):
            hint = f"; write ActorRef.at({quoted('/' + ref.removeprefix('/'))})"
        elif hasattr(ref, "on_receive"):  # an actor, or its class
            hint = "; spawn the actor and use the ref that spawn returns"
        elif structure.is_program(ref):
            hint = "; it is a Program: get its result with yield from first"
        raise TypeError(f"{where}: {argument} must be {wanted}, got {quoted(ref)}{hint}")


def is_callable(target: object) -> bool:
    """Do the same as `callable`, without narrowing the type of *target* for type checkers."""
    return callable(target)


def check_options(where: str, options: object) -> None:
    """Check the options of a message, which are not None."""
    # It looks for an attribute, for the same reason as `a_ref`.
    if not hasattr(options, "correlation_id") or isinstance(options, type):
        raise TypeError(f"{where}: options must be SendOptions(...), got {quoted(options)}")


def check_stop_mode(where: str, mode: object) -> None:
    """Check a stop mode."""
    check_choice(where, "mode", mode, ("graceful", "current", "now"))


def is_name(name: object) -> bool:
    """Return whether an actor can have this name: a text without a slash or `#`, not empty."""
    return isinstance(name, str) and name != "" and "/" not in name and "#" not in name


def check_spawn(
    where: str, actor: object, name: object, argument: str = "actor", named: str = "name"
) -> None:
    """Check the arguments of `spawn`."""
    # A class is tested first, because the look-up of an attribute costs as much as a spawn.
    if not isinstance(actor, type) and hasattr(type(actor), "on_receive"):
        raise TypeError(
            f"{where}: {argument} must be an actor class or factory, got the "
            f"instance {quoted(actor)}; write {type(actor).__name__}, or lambda: "
            f"{type(actor).__name__}(...)"
        )
    if not callable(actor):
        if any(_is_agent_of_pydantic_ai(base) for base in type(actor).__mro__):
            raise TypeError(
                f"{where}: {argument} must be an actor class or factory, got an agent of "
                "pydantic-ai; write partial(PydanticAgent, it), or set it as the attribute `agent` "
                "of a subclass of effactor.agents.PydanticAgent"
            )
        check_type(where, argument, actor, Callable, "an actor class or factory")
    if name is None or is_name(name):
        return
    hint = ""
    if isinstance(actor, type) and named == "name":
        hint = f"; for an argument of the actor write lambda: {actor.__name__}({quoted(name)})"
    check_type(where, named, name, str, "a string", hint)
    raise ValueError(
        f"{where}: {named} must not be empty nor contain '/' or '#', got {quoted(name)}{hint}"
    )


def _is_agent_of_pydantic_ai(cls: type) -> bool:
    """Compare names, because the library is optional and slow to import."""
    return cls.__module__.startswith("pydantic_ai.") and cls.__name__ == "AbstractAgent"


class RemoteAddress(NamedTuple):
    """The parts of the address of a mailbox on Redis.

    Attributes:
        url: The server, with the number of its database if that is given.
        key: The key of the mailbox.
    """

    url: str
    key: str


def remote_address(path: str) -> RemoteAddress | None:
    """Take the path of an actor apart; return None if it is in this process."""
    scheme, is_remote, rest = path.partition("://")
    if not is_remote:
        return None
    server, *segments = rest.split("/")
    port = server.rpartition("]")[2].partition(":")[2] or "0"
    # An address is written to traces and journals, so this error does not quote it.
    if "@" in rest or "?" in rest or not port.isdigit():
        raise ValueError(
            "an address must not contain credentials or options, and its port must be a number: "
            "write redis://host/key; for a server with a password, use "
            "RedisMailbox(url, key).ref(system)"
        )
    has_database = len(segments) > 1 and segments[0].isdigit()
    keys = segments[1:] if has_database else segments
    if scheme not in {"redis", "rediss"} or not server or len(keys) != 1 or not keys[0]:
        raise ValueError(
            "an address must name the key of a RedisMailbox, as in 'redis://host/key', or "
            f"'redis://host/2/key' for the database 2, got {quoted(path)}"
        )
    url, _, key = path.rpartition("/")
    return RemoteAddress(url, key)
