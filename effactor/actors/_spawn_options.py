"""The keywords of `spawn`: an actor's mailbox, middleware, dispatcher and concurrency."""

import math
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, TypedDict, final

from effactor._internal.arguments import check_type, count
from effactor._internal.quoting import quoted
from effactor.actors._envelope import Middleware
from effactor.actors._mailboxes import Mailbox


def _max_overlap(where: str, *, reentrant: bool | None, concurrency: int | None) -> float | None:
    """Combine `reentrant` and `concurrency` into the maximum number of concurrent handlers.

    Return `math.inf` for no limit, or None if neither option is set. Raise `ValueError` if the two
    options contradict each other.
    """
    check_type(where, "reentrant", reentrant, bool | None, "True or False")
    if concurrency is None:
        if reentrant is None:
            return None
        return math.inf if reentrant else 1
    limit = count(where, "concurrency", concurrency)
    if reentrant or (reentrant is False and limit != 1):
        means = "sets no limit" if reentrant else "allows one handler at a time"
        raise ValueError(
            f"{where}: reentrant={reentrant} {means}, which contradicts "
            f"concurrency={quoted(concurrency)}; leave one of them out"
        )
    return limit


@final
@dataclass(frozen=True, slots=True)
class Props:
    """The validated options of `spawn`. An option that was not given is None.

    Attributes:
        mailbox: The mailbox.
        middlewares: The middleware, outermost first.
        dispatcher: The dispatcher of `def` handlers: `"thread"`, the name of one of the system's
            dispatchers, or `""` for the event loop.
        concurrency: The maximum number of overlapping handlers; `math.inf` for no limit.
    """

    mailbox: Mailbox | None = None
    middlewares: tuple[Middleware, ...] | None = None
    dispatcher: str | None = None
    concurrency: float | None = None

    def as_options(self) -> SpawnOptions:
        """Return the options of `spawn` that give these props."""
        options: SpawnOptions = {}
        if self.mailbox is not None:
            options["mailbox"] = self.mailbox
        if self.middlewares is not None:
            options["middlewares"] = list(self.middlewares)
        if self.dispatcher is not None:
            options["dispatcher"] = self.dispatcher or None
        if self.concurrency == math.inf:
            options["reentrant"] = True
        elif self.concurrency is not None:
            options["concurrency"] = int(self.concurrency)
        return options

    def with_defaults(self, declared: Props) -> Props:
        """Return these options, with each unset option taken from *declared*."""
        if declared is DEFAULT:
            return self
        return Props(
            declared.mailbox if self.mailbox is None else self.mailbox,
            declared.middlewares if self.middlewares is None else self.middlewares,
            declared.dispatcher if self.dispatcher is None else self.dispatcher,
            declared.concurrency if self.concurrency is None else self.concurrency,
        )


DEFAULT = Props()


class SpawnOptions(TypedDict, total=False):
    """Keyword arguments of `spawn` and similar methods.

    Attributes:
        mailbox: The mailbox, by default `MemoryMailbox()`.
        middlewares: The middleware, outermost first.
        dispatcher: Where the actor runs: None for the event loop, `"thread"` for `def` handlers and
            hooks in a thread of its own, `"process"` for a child process, or the name of a
            dispatcher of the system.
        reentrant: Whether the actor's handlers may overlap without a limit.
        concurrency: The maximum number of overlapping handlers, by default 1.

    An actor class can set defaults, as in `class Report(Actor[str], dispatcher="thread")`. The
    options of `spawn` override them.
    """

    mailbox: Mailbox | None
    middlewares: Iterable[Middleware]
    dispatcher: str | None
    reentrant: bool | None
    concurrency: int | None


def props(where: str, options: SpawnOptions) -> Props:
    """Validate the keyword arguments of `spawn`, and convert them to `Props`."""
    if not options:
        return DEFAULT
    unknown = [name for name in options if name not in SpawnOptions.__annotations__]
    if "strategy" in unknown:
        raise TypeError(
            f"{where}: unknown option 'strategy'; write ActorSystem(strategy=...), or return the "
            "strategy from supervisor_strategy() of the actor's parent"
        )
    if unknown:
        known = ", ".join(SpawnOptions.__annotations__)
        raise TypeError(f"{where}: unknown option {quoted(unknown[0])}; the options are {known}")
    mailbox = options.get("mailbox")
    if mailbox is not None:
        expected = "a Mailbox such as MemoryMailbox(100)"
        check_type(where, "mailbox", mailbox, Mailbox, expected, _hint_for_class(mailbox))
    middlewares = None
    if "middlewares" in options:
        middlewares = _middlewares(where, options["middlewares"])
    dispatcher = None
    if "dispatcher" in options:
        dispatcher = _dispatcher(where, options["dispatcher"])
    concurrency = _max_overlap(
        where, reentrant=options.get("reentrant"), concurrency=options.get("concurrency")
    )
    checked = Props(mailbox, middlewares, dispatcher, concurrency)
    # Return the shared default object if possible, because callers test `is DEFAULT`.
    return DEFAULT if checked == DEFAULT else checked


def _hint_for_class(given: object) -> str:
    return f"; write {given.__name__}()" if isinstance(given, type) else ""


def _middlewares(where: str, given: Any) -> tuple[Middleware, ...]:
    if isinstance(given, Middleware | type) or not hasattr(given, "__iter__"):
        cls = type(given) if isinstance(given, Middleware) else given
        hint = f"; write [{cls.__name__}()]" if isinstance(cls, type) else ""
        raise TypeError(f"{where}: middlewares must be a list, got {quoted(given)}{hint}")
    middlewares = tuple(given)
    for middleware in middlewares:
        hint = _hint_for_class(middleware)
        check_type(where, "middlewares", middleware, Middleware, "objects of Middleware", hint)
    return middlewares


def _dispatcher(where: str, given: object) -> str:
    if given is None:
        return ""
    if not isinstance(given, str) or not given:
        raise TypeError(
            f"{where}: dispatcher must be 'thread' or the name of one of the system's "
            f"dispatchers, got {quoted(given)}"
        )
    return given
