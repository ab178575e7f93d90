"""Makes the runs of blocking actors independent of the machine's speed, and counts their paths."""

from collections import Counter
from concurrent.futures import Future
from typing import TYPE_CHECKING, Any, Final

from waiting import TIMEOUT

from effactor_interpreters.runtime.state import thread_run
from effactor_interpreters.runtime.state.thread_run import ThreadRun
from effactor_interpreters.runtime.system import block_on
from effactor_interpreters.runtime.threads.dispatchers import OwnThread

if TYPE_CHECKING:
    import pytest

PATHS: Final = (
    "a tell is finished in the thread",
    "a reply goes straight to a thread",
    "a reply goes through the event loop",
    "a plain thread appends a tell",
    "a plain thread appends an ask",
    "a handler appends a tell",
    "a handler appends an ask",
    "block_on appends an ask",
    "the event loop adds an item",
    "the event loop works for a handler",
    "a failure is handed back",
    "a value is handed back",
    "a run ends between two messages",
    "a run is cancelled",
)


def force_runs(monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    """Let each simple message begin a run, which never ends by itself. Count each of `PATHS`."""
    monkeypatch.setattr(thread_run, "LINGER", 10 * TIMEOUT)
    monkeypatch.setattr(OwnThread, "was_just_used", lambda *_: True)
    seen = Counter[str]()

    def count_calls(owner: object, name: str, path: str) -> None:
        function = getattr(owner, name)

        def counted(*args: object) -> object:
            seen[path] += 1
            return function(*args)

        monkeypatch.setattr(owner, name, counted)

    count_calls(block_on, "block_for_reply", "block_on appends an ask")
    count_calls(ThreadRun, "put", "the event loop adds an item")
    count_calls(ThreadRun, "_do", "the event loop works for a handler")
    count_calls(ThreadRun, "_on_cancelled", "a run is cancelled")
    finish = thread_run._finish
    try_append = ThreadRun.try_append
    work = ThreadRun.work

    def counted_finish(envelope: Any, answer: object) -> None:
        if envelope.reply is None:
            seen["a tell is finished in the thread"] += 1
        elif isinstance(envelope.reply, Future):
            seen["a reply goes straight to a thread"] += 1
        else:
            seen["a reply goes through the event loop"] += 1
        finish(envelope, answer)

    def counted_append(run: ThreadRun, envelope: Any) -> bool:
        is_appended = try_append(run, envelope)
        sender = "a plain thread" if envelope.sender is None else "a handler"
        seen[f"{sender} appends {'a tell' if envelope.kind == 'tell' else 'an ask'}"] += is_appended
        return is_appended

    def counted_work(run: ThreadRun) -> object:
        try:
            answer = work(run)
        except BaseException:
            seen["a failure is handed back"] += 1
            raise
        is_between = run.envelope is None
        seen["a run ends between two messages" if is_between else "a value is handed back"] += 1
        return answer

    monkeypatch.setattr(thread_run, "_finish", counted_finish)
    monkeypatch.setattr(ThreadRun, "try_append", counted_append)
    monkeypatch.setattr(ThreadRun, "work", counted_work)
    return seen
