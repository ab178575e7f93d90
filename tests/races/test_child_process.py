"""The forked process in which `pytest --races` sends requests again."""

import faulthandler
import fcntl
import os
import resource
import signal
import socket
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest
from waiting import TIMEOUT

from effactor_interpreters.testing.races.capture.child_process import ChildFailed, ChildProcess

pytestmark = pytest.mark.process


def test_a_child_that_hangs_and_ignores_signals_is_killed() -> None:
    def hang(_: None, send: Callable[[int], None]) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        send(os.getpid())
        signal.pause()

    with closing(ChildProcess(hang, TIMEOUT)) as child:
        messages = child.run(None)
        pid = next(messages)
        child._timeout = 0.01
        with pytest.raises(ChildFailed, match="did not end within"):
            next(messages)
    with pytest.raises(ProcessLookupError):
        os.kill(pid, 0)


def test_an_idle_child_that_has_missed_the_signal_exits_by_itself(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    real_exit = os._exit

    def noted_exit(status: int) -> None:
        (tmp_path / "exited").touch()
        real_exit(status)

    def work(*_: object) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        monkeypatch.setattr(os, "_exit", noted_exit)

    with closing(ChildProcess(work, TIMEOUT)) as child:
        list(child.run(None))
    assert (tmp_path / "exited").exists()


def failure_of(end: Callable[[], None]) -> str:
    with closing(ChildProcess[None, None](lambda *_: end(), TIMEOUT)) as child:
        with pytest.raises(ChildFailed) as first:
            list(child.run(None))
        with pytest.raises(ChildFailed) as second:
            list(child.run(None))
    assert str(second.value) == str(first.value)
    return str(first.value)


@pytest.mark.parametrize("platform", ["linux", "darwin"])
@pytest.mark.parametrize("name", ["SIGKILL", "SIGSEGV", "SIGABRT"])
def test_the_signal_that_killed_a_child_is_named_and_only_macos_gets_advice(
    monkeypatch: pytest.MonkeyPatch, platform: str, name: str
) -> None:
    def crash() -> None:
        faulthandler.disable()
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        signal.raise_signal(signal.Signals[name])

    monkeypatch.setattr(sys, "platform", platform)
    failure = failure_of(crash)
    assert f"has died: it was killed by {name}" in failure
    assert ("OBJC_DISABLE_INITIALIZE_FORK_SAFETY=YES" in failure) == (platform == "darwin")


def test_a_child_that_exits_is_reported_with_its_status_and_without_advice(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(sys, "platform", "darwin")
    assert failure_of(lambda: os._exit(3)).endswith("has died: it exited with status 3")


def test_a_child_that_lives_on_without_its_pipe_is_not_called_dead() -> None:
    def close_pipe(*_: object) -> None:
        os.closerange(3, 4096)
        signal.pause()

    with closing(ChildProcess[None, None](close_pipe, TIMEOUT)) as child:
        child._pipe.send(None)
        assert child._pipe.poll(TIMEOUT)
        child._timeout = 0.01
        with pytest.raises(ChildFailed, match="no longer answers"):
            list(child.run(None))


def test_a_child_cannot_write_to_a_socket_of_its_parent() -> None:
    ours, theirs = socket.socketpair()
    with ours, theirs:
        with closing(ChildProcess(lambda *_: os.write(ours.fileno(), b"child"), TIMEOUT)) as child:
            list(child.run(None))
        ours.send(b"parent")
        assert theirs.recv(100) == b"parent"


def test_a_child_keeps_no_lock_of_its_parent(tmp_path: Path) -> None:
    with (tmp_path / "lock").open("w") as first:
        fcntl.flock(first, fcntl.LOCK_EX)
        child = ChildProcess[None, None](lambda *_: None, TIMEOUT)
    with closing(child), (tmp_path / "lock").open("w") as second:
        fcntl.flock(second, fcntl.LOCK_EX | fcntl.LOCK_NB)


def test_a_child_that_is_interrupted_as_it_exits_does_not_return_into_pytest(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    real_exit = os._exit

    def interrupted(_status: int) -> None:
        monkeypatch.setattr(os, "_exit", real_exit)
        raise KeyboardInterrupt

    def work(*_: object) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        monkeypatch.setattr(os, "_exit", interrupted)

    try:
        child = ChildProcess(work, TIMEOUT)
    except KeyboardInterrupt:
        (tmp_path / "returned").touch()
        real_exit(0)
    with closing(child):
        list(child.run(None))
    assert not (tmp_path / "returned").exists()
