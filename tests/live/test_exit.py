"""The end of a synchronous process: its system shuts down, and no message vanishes."""

import subprocess
import sys
from pathlib import Path
from textwrap import dedent
from typing import Final, NamedTuple

import pytest
from waiting import TIMEOUT

pytestmark = pytest.mark.process

# Each mailer is held up until the shutdown has begun. So its messages are really handled at exit.
_PROGRAM: Final = """
import asyncio, atexit, os, signal, sys, threading, time
from effactor import Actor, ActorSystem, free_thread

def say(text):
    os.write(1, f"{text}\\n".encode())

def wait_for_shutdown():
    while "closing" not in repr(system):
        time.sleep(0.01)

class Mailer(Actor, dispatcher="thread"):
    def on_receive(self, letter):
        wait_for_shutdown()
        return letter(self) if callable(letter) else say(letter)

    def on_stopped(self):
        say("closed")

def start(**options):
    return system.block_on(system.spawn(Mailer, **options))

system = ActorSystem(dispatchers={"smtp": 2}, store=os.environ.get("STORE"))
"""


class Ended(NamedTuple):
    code: int
    lines: list[str]
    log: str


def run(main: str, **environment: str) -> Ended:
    command = [sys.executable, "-W", "error", "-c", _PROGRAM + dedent(main)]
    ended = subprocess.run(
        command, capture_output=True, text=True, timeout=TIMEOUT, env=environment, check=False
    )
    return Ended(ended.returncode, ended.stdout.splitlines(), ended.stderr)


_CTRL_C: Final = """
signal.signal(signal.SIGINT, signal.default_int_handler)
async def wait_for_ever():
    signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
    try:
        await asyncio.Event().wait()
    finally:
        cancelled.set()
cancelled = threading.Event()
try:
    system.block_on(wait_for_ever())
finally:
    cancelled.wait()
"""


@pytest.mark.parametrize(
    ("end", "code", "last_line"),
    [
        pytest.param("", 0, [], id="the end of main"),
        pytest.param("sys.exit(3)", 3, [], id="sys.exit"),
        pytest.param("raise KeyError('boom')", 1, ["KeyError: 'boom'"], id="an exception"),
        pytest.param(_CTRL_C, -2, ["KeyboardInterrupt"], id="Ctrl-C"),
    ],
)
def test_accepted_messages_are_handled_however_main_ends(
    end: str, code: int, last_line: list[str]
) -> None:
    ended = run(f"mailer = start()\nfor letter in 'abc': mailer.tell_threadsafe(letter)\n{end}")
    assert ended.lines == ["a", "b", "c", "closed"]
    assert ended.code == code
    assert ended.log.splitlines()[-1:] == last_line


def test_so_they_are_in_each_kind_of_thread_and_with_what_they_send() -> None:
    ended = run("""
        last = start()
        mailers = [start(), start(dispatcher="smtp"), start(concurrency=2)]
        for mailer in mailers:
            mailer.tell_threadsafe("handled")
            mailer.tell_threadsafe(lambda _: free_thread(say, "in a step"))
            mailer.tell_threadsafe(lambda _: last.tell_threadsafe("told"))
            mailer.tell_threadsafe(lambda _: last.ask_threadsafe("asked").result())
            mailer.tell_threadsafe(lambda _: system.block_on(last.ask("awaited")))
    """)
    expected = ["handled", "in a step", "told", "asked", "awaited"] * 3 + ["closed"] * 4
    assert sorted(ended.lines) == sorted(expected)
    assert ended.log == ""


def test_actors_that_share_a_pool_can_wait_for_each_other_at_exit() -> None:
    ended = run("""
        last, first = start(dispatcher="smtp"), start(dispatcher="smtp")
        first.tell_threadsafe(lambda _: last.ask_threadsafe("asked").result())
    """)
    assert ended == (0, ["asked", "closed", "closed"], "")


def test_a_large_message_reaches_a_host_at_exit_and_so_does_its_reply() -> None:
    ended = run("""
        class Echo(Actor):
            def on_receive(self, message):
                return message

        echo = system.block_on(system.spawn(Echo, dispatcher="process"))
        large = bytes(30_000_000)
        start().tell_threadsafe(lambda _: say(echo.ask_threadsafe(large).result() == large))
    """)
    assert ended == (0, ["True", "closed"], "")


@pytest.mark.parametrize("can_start_threads", [True, False])
def test_a_persistent_actor_stores_what_it_handles_at_exit(
    tmp_path: Path, can_start_threads: bool
) -> None:
    main = f"""
        class Counter(Actor, persistent="counter", dispatcher="thread"):
            total = 0
            def on_receive(self, message):
                wait_for_shutdown()
                self.total += 1
                say(self.total)
            def save_state(self):
                return self.total
            def load_state(self, total):
                self.total = total

        system.block_on(system.spawn(Counter, "counter")).tell_threadsafe("count")

        def refuse(thread):
            raise RuntimeError("can't start new thread")

        if not {can_start_threads}:
            threading.Thread.start = refuse
    """
    store = str(tmp_path / "store.db")
    assert [run(main, STORE=store) for _ in range(2)] == [(0, ["1"], ""), (0, ["2"], "")]


def test_a_thread_of_the_application_uses_the_system_after_main_has_ended() -> None:
    ended = run("""
        def after_main():
            threading.main_thread().join()
            system.block_on(mailer.tell("late, but accepted"))

        mailer = start()
        threading.Thread(target=after_main).start()
    """)
    assert ended == (0, ["late, but accepted", "closed"], "")


def test_a_later_function_of_atexit_still_uses_the_system() -> None:
    ended = run("""
        mailer = start()
        atexit.register(mailer.tell_threadsafe, "told")
        atexit.register(lambda: system.block_on(mailer.tell("awaited")))
    """)
    assert ended == (0, ["awaited", "told", "closed"], "")


def test_what_an_earlier_function_of_atexit_sends_is_refused_or_logged() -> None:
    ended = run("""
        def too_late():
            system.block_on(system.shutdown())
            for ask in (lambda: system.block_on(a.ask(1)), lambda: a.ask_threadsafe(1).result()):
                try:
                    ask()
                except Exception as error:
                    say(type(error).__name__)
            system.block_on(a.tell("awaited"))
            b.tell_threadsafe("told")
            os._exit(0)  # the event loop gets no further turn

        sys.setswitchinterval(10)
        atexit.register(too_late)
        a, b = start(), start()
    """)
    assert ended.lines == ["closed", "closed", "ActorStopped", "ActorStopped"]
    assert "Mailer#1: unhandled message" in ended.log
    assert "Mailer#2: unhandled message" in ended.log


def test_no_system_starts_while_the_process_exits() -> None:
    ended = run("atexit.register(start)")
    assert "block_on: the process is exiting" in ended.log


def test_threads_that_outlast_the_timeout_do_not_delay_the_exit_and_are_logged() -> None:
    ended = run("""
        have_begun = threading.Barrier(4)
        def hang(*_):
            have_begun.wait()
            try:
                threading.Event().wait()
            finally:
                say("never")

        class Hanging(Actor):
            def on_receive(self, function):
                return function()

        for dispatcher in ("thread", "smtp"):
            system.block_on(system.spawn(Hanging, dispatcher=dispatcher)).tell_threadsafe(hang)
        system.block_on(system.spawn(Hanging)).tell_threadsafe(lambda: free_thread(hang))
        have_begun.wait()
        system.block_on(system.shutdown(timeout=0))
    """)
    assert ended.code == 0
    assert ended.lines == []
    assert ended.log.count("without its finally blocks") == 3


def test_a_forked_process_is_refused_and_leaves_the_system_to_its_parent() -> None:
    ended = run("""
        import warnings
        warnings.simplefilter("ignore", DeprecationWarning)  # for a fork beside threads
        mailer = start()
        mailer.tell_threadsafe("once")
        if os.fork() == 0:
            awaited = lambda letter: system.block_on(mailer.ask(letter))
            for send in (awaited, mailer.tell_threadsafe, mailer.ask_threadsafe):
                try:
                    send("of the child")
                except RuntimeError as error:
                    say("forked" in str(error))
            sys.exit()
        os.wait()
    """)
    assert ended == (0, ["True", "True", "True", "once", "closed"], "")


def test_a_system_that_has_not_started_can_start_in_each_forked_process() -> None:
    ended = run("""
        if os.fork() != 0:
            os.wait()
        start().tell_threadsafe("sent")
    """)
    assert ended == (0, ["sent", "closed"] * 2, "")


@pytest.mark.parametrize("dispatcher", ["thread", None])
def test_sys_exit_in_a_handler_stops_only_its_actor(dispatcher: str | None) -> None:
    ended = run(f"""
        class Quitting(Actor):
            def on_receive(self, message):
                sys.exit(5)

        mailer = start()
        mailer.tell_threadsafe("before")
        quitting = system.block_on(system.spawn(Quitting, dispatcher={dispatcher!r}))
        say(type(quitting.ask_threadsafe("quit").exception(20)).__name__)
        mailer.tell_threadsafe("after")
    """)
    assert ended.lines == ["ActorStopped", "before", "after", "closed"]
    assert "SystemExit cannot end the process" in ended.log


def test_a_forked_child_of_multiprocessing_shuts_down_after_its_threads() -> None:
    ended = run("""
        import multiprocessing

        def after_main(mailer):
            threading.main_thread().join()
            mailer.tell_threadsafe("late")

        def work():
            threading.Thread(target=after_main, args=[start()]).start()

        child = multiprocessing.get_context("fork").Process(target=work)
        child.start()
        child.join()
    """)
    assert ended == (0, ["late", "closed"], "")


def test_a_name_lookup_and_to_thread_work_at_exit() -> None:
    ended = run("""
        async def connect():
            addresses = await asyncio.get_running_loop().getaddrinfo("localhost", 5432)
            await asyncio.to_thread(say, bool(addresses))

        start().tell_threadsafe(lambda _: system.block_on(connect()))
    """)
    assert ended == (0, ["True", "closed"], "")


_INTERRUPT: Final = """
signal.signal(signal.SIGINT, signal.default_int_handler)
def ctrl_c():
    signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
"""


def test_ctrl_c_is_raised_after_the_cleanup_of_the_coroutine() -> None:
    main = """
        async def upload():
            try:
                ctrl_c()
                await asyncio.Event().wait()
            finally:
                await system.run_free(free_thread(time.sleep, 0.1))
                say("cleaned")

        try:
            system.block_on(upload())
        except KeyboardInterrupt:
            say("interrupted")
    """
    assert run(_INTERRUPT + dedent(main)) == (0, ["cleaned", "interrupted"], "")


def test_ctrl_c_during_a_blocking_on_started_does_not_skip_on_stopped() -> None:
    main = """
        class Server(Mailer):
            def on_started(self):
                ctrl_c()
                while self._cell.killed is None:
                    time.sleep(0.01)
                say("opened")

        system.block_on(system.spawn(Server))
    """
    assert run(_INTERRUPT + dedent(main)).lines == ["opened", "closed"]


def test_one_ctrl_c_does_not_end_the_shutdown_at_exit() -> None:
    main = """
        import logging
        is_logged = threading.Event()
        logging.getLogger("effactor.actor").addFilter(lambda _: is_logged.set() or True)
        mailer = start()
        mailer.tell_threadsafe(lambda _: ctrl_c() or is_logged.wait() and None)
        mailer.tell_threadsafe("handled")
    """
    ended = run(_INTERRUPT + dedent(main))
    assert ended.lines == ["handled", "closed"]
    assert "a second signal stops it immediately" in ended.log


def test_block_on_in_a_del_at_exit_raises() -> None:
    ended = run("""
        class Client:
            def __del__(self):
                self.block_on(self.mailer.tell("flush"))

        # No actor refers to this module, so Python deletes the client.
        import types
        client = Client()
        client.block_on, client.mailer = system.block_on, start()
        sys.modules["clients"] = types.ModuleType("clients")
        sys.modules["clients"].client = client
        del client
    """)
    assert "RuntimeError: Python is exiting" in ended.log


@pytest.mark.parametrize("lock", ["of a future", "of logging", "of the user"])
def test_a_signal_handler_whose_thread_holds_a_needed_lock_gets_an_error(lock: str) -> None:
    ended = run(f"""
        import concurrent.futures, functools, logging
        from effactor_interpreters.runtime.threads import loop_thread
        loop_thread._SECONDS_BETWEEN_LOOKS = 0.01

        class Future(concurrent.futures.Future):
            def interrupt(self):
                with self._condition:
                    signal.raise_signal(signal.SIGTERM)

        class Handler(logging.Handler):
            def emit(self, record):
                if record == "x":
                    signal.raise_signal(signal.SIGTERM)

        def interrupt_with_own_lock():
            with own_lock:
                signal.raise_signal(signal.SIGTERM)

        async def on_loop():
            with own_lock:
                pass

        def on_signal(*_):
            try:
                system.block_on(work())
            except RuntimeError as error:
                say("on_signal has interrupted" in str(error))

        future, handler, own_lock = Future(), Handler(), threading.Lock()
        interrupt, work = {{
            "of a future": (future.interrupt, lambda: asyncio.to_thread(future.done)),
            "of logging": (
                lambda: handler.handle("x"), lambda: asyncio.to_thread(handler.handle, "y")
            ),
            "of the user": (interrupt_with_own_lock, on_loop),
        }}[{lock!r}]
        start()
        signal.signal(signal.SIGTERM, functools.partial(on_signal))
        interrupt()
    """)
    assert ended == (0, ["True", "closed"], "")


@pytest.mark.parametrize(
    "work",
    [
        "auditor.ask('audited')",
        "asyncio.to_thread(audit, 'audited')",
        "shut_down_without_timeout()",
    ],
)
def test_so_does_one_whose_lock_another_thread_needs(work: str) -> None:
    ended = run(f"""
        from effactor_interpreters.runtime.threads import loop_thread
        loop_thread._SECONDS_BETWEEN_LOOKS = 0.01

        def audit(message):
            with lock:
                say(message)

        class Auditor(Actor, dispatcher="thread"):
            def on_receive(self, message):
                audit(message)

        async def shut_down_without_timeout():
            await auditor.tell("audited")
            await system.shutdown(timeout=None)

        def on_signal(*_):
            try:
                system.block_on({work})
            except RuntimeError as error:
                say("on_signal has interrupted" in str(error))

        lock = threading.Lock()
        auditor = system.block_on(system.spawn(Auditor))
        signal.signal(signal.SIGTERM, on_signal)
        with lock:
            signal.raise_signal(signal.SIGTERM)
    """)
    assert (ended.code, ended.lines[0]) == (0, "True")


def test_a_shutdown_in_a_signal_handler_gives_a_blocking_actor_its_whole_timeout() -> None:
    ended = run("""
        from effactor_interpreters.runtime.threads import interruptions
        from effactor_interpreters.runtime.threads import loop_thread
        loop_thread._SECONDS_BETWEEN_LOOKS = 0.01
        interruptions._MAX_UNANSWERED_CHECKS = 1000

        start().tell_threadsafe(lambda _: time.sleep(1))
        signal.signal(signal.SIGTERM, lambda *_: system.block_on(system.shutdown()))
        signal.raise_signal(signal.SIGTERM)
    """)
    assert ended == (0, ["closed"], "")


def test_a_signal_handler_may_wait_long_for_a_system_that_works() -> None:
    ended = run("""
        start()
        signal.signal(signal.SIGTERM, lambda *_: say(system.block_on(asyncio.sleep(1.2, "done"))))
        signal.raise_signal(signal.SIGTERM)
    """)
    assert ended == (0, ["done", "closed"], "")


def test_a_start_that_fails_after_on_started_runs_on_stopped(tmp_path: Path) -> None:
    main = """
        class Counter(Mailer, persistent="counter"):
            total = 0
            def on_started(self):
                self.total += 1  # a hook may not change the saved state
            def save_state(self):
                return self.total
            def load_state(self, total):
                self.total = total

        system.block_on(system.spawn(Counter, "counter")).tell_threadsafe("saved")
    """
    store = str(tmp_path / "store.db")
    run(main, STORE=store)
    ended = run(main, STORE=store)
    assert (ended.code, ended.lines) == (1, ["closed"])


def test_a_signal_handler_that_interrupts_the_start_of_the_system_gets_an_error() -> None:
    ended = run("""
        start_thread = threading.Thread.start
        def start_with_signal(thread):
            threading.Thread.start = start_thread
            signal.raise_signal(signal.SIGTERM)
            start_thread(thread)

        threading.Thread.start = start_with_signal
        signal.signal(signal.SIGTERM, lambda *_: start())
        start()
    """)
    assert "has interrupted the start of the actor system" in ended.log


def test_a_system_that_starts_when_a_fork_server_child_imports_main_shuts_down(
    tmp_path: Path,
) -> None:
    script = tmp_path / "service.py"
    main = """
        import multiprocessing

        def work():
            mailer.tell_threadsafe("sent")

        if __name__ == "__main__":
            context = multiprocessing.get_context("forkserver")
            context.set_forkserver_preload([])
            child = context.Process(target=work)
            child.start()
            child.join()
        else:
            mailer = start()
    """
    script.write_text(_PROGRAM + dedent(main))
    output = subprocess.check_output([sys.executable, script], text=True, timeout=TIMEOUT)
    assert output.splitlines() == ["sent", "closed"]
