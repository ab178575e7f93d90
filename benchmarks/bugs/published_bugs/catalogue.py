"""The bugs, each with a release that has it and one that has its fix."""

from collections.abc import Callable, Coroutine
from dataclasses import dataclass, field
from typing import Any, Final, Literal

from benchmarks.bugs.published_bugs import scenarios
from benchmarks.bugs.published_bugs.scenarios import Cancel


@dataclass(frozen=True)
class Release:
    """What is installed for a search.

    Attributes:
        packages: Requirements for pip, separated by spaces; the library is the first.
        module: What is imported before the search. The test gets its top-level package.
    """

    packages: str
    module: str

    @property
    def name(self) -> str:
        """The library and its version."""
        library = self.packages.partition(" ")[0]
        return library.replace("==", " ")


@dataclass(frozen=True)
class Bug:
    """A published bug.

    Attributes:
        report: The repository on GitHub and the number of the issue or pull request.
        needs: What the test uses besides tasks and sleeps.
        for_detangle: Options with which detangle does better than with those for all bugs.
    """

    test: Callable[[Any, Cancel], Coroutine[Any, Any, None]]
    title: str
    report: tuple[str, int]
    before: Release
    after: Release
    needs: tuple[Literal["network", "thread", "cancellation"], ...] = ()
    for_detangle: dict[str, object] = field(default_factory=dict[str, object])

    @property
    def name(self) -> str:
        """Identifies it, as in `--only`."""
        return self.test.__name__


BUGS: Final = (
    Bug(
        scenarios.close_code,
        "a WebSocket client gets the wrong close code",
        ("aio-libs/aiohttp", 8680),
        Release("aiohttp==3.10.3", "aiohttp.web"),
        Release("aiohttp==3.10.4", "aiohttp.web"),
        ("network",),
    ),
    Bug(
        scenarios.one_writer,
        "two writers have the lock",
        ("aio-libs/aiorwlock", 235),
        Release("aiorwlock==1.1.0", "aiorwlock"),
        Release("aiorwlock==1.2.0", "aiorwlock"),
    ),
    Bug(
        scenarios.lock,
        "a cancelled task keeps a lock",
        ("agronholm/anyio", 398),
        Release("anyio==3.4.0", "anyio._backends._asyncio"),
        Release("anyio==3.5.0", "anyio._backends._asyncio"),
        ("cancellation",),
    ),
    Bug(
        scenarios.limiter,
        "a limiter no longer wakes up its waiters",
        ("agronholm/anyio", 947),
        Release("anyio==4.9.0", "anyio._backends._asyncio"),
        Release("anyio==4.10.0", "anyio._backends._asyncio"),
        ("cancellation",),
    ),
    Bug(
        scenarios.cleared_cache,
        "`KeyError` if the cache is cleared during a call",
        ("aio-libs/async-lru", 503),
        Release("async-lru==2.0.3", "async_lru"),
        Release("async-lru==2.0.4", "async_lru"),
    ),
    Bug(
        scenarios.http_pool,
        "a pool loses a connection",
        ("encode/httpcore", 1093),
        Release("httpcore==1.0.9 anyio==4.16.0", "httpcore"),
        Release("httpcore2==2.18.2 anyio==4.16.0", "httpcore2"),  # only this fork has the fix
        ("network", "cancellation"),
        {"reorder": False},  # otherwise the fixed release fails too
    ),
    Bug(
        scenarios.joined_queue,
        "`join` blocks the event loop",
        ("aio-libs/janus", 715),
        Release("janus==1.1.0", "janus"),
        Release("janus==1.2.0", "janus"),
        ("thread",),
    ),
    Bug(
        scenarios.database_pool,
        "a pool loses a connection",
        ("psycopg/psycopg", 509),
        Release("psycopg-pool==3.1.6 psycopg==3.1.18", "psycopg_pool"),
        Release("psycopg-pool==3.1.7 psycopg==3.1.18", "psycopg_pool"),
        ("cancellation",),
    ),
    Bug(
        scenarios.own_reply,
        "a request gets the reply to another request",
        ("redis/redis-py", 2624),
        Release("redis==4.5.1", "redis.asyncio"),
        Release("redis==4.5.5", "redis.asyncio"),
        ("network", "cancellation"),
    ),
    Bug(
        scenarios.last_message,
        "the last message is lost",
        ("python-websockets/websockets", 1538),
        Release("websockets==14.0", "websockets.asyncio.server"),
        Release("websockets==14.1", "websockets.asyncio.server"),
        ("network",),
        {"timer_jitter": 0.03},
    ),
)
