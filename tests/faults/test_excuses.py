"""A fault excuses only the errors that a fault can cause."""

import asyncio
import socket
import threading
from collections.abc import Callable
from functools import partial
from typing import NoReturn

import pytest
from simulation.nodes import Node

from effactor.errors import AskFailed, StoreFailed
from effactor.interpreters import Simulation, simulate


def caused(error: Exception, cause: Exception) -> Exception:
    error.__cause__ = cause
    return error


def while_handling(error: Exception, earlier: Exception) -> Exception:
    error.__context__ = earlier
    return error


ERRORS: dict[str, tuple[Callable[[], Exception], bool]] = {
    "OSError": (ConnectionResetError, True),
    "EOFError": (partial(asyncio.IncompleteReadError, b"", 1), True),
    "AskFailed": (partial(AskFailed, "lost"), True),
    "StoreFailed": (partial(StoreFailed, "store", "lost"), True),
    "wrapped twice": (lambda: caused(ValueError(), while_handling(ValueError(), OSError())), True),
    "group": (lambda: ExceptionGroup("", [OSError(), EOFError()]), True),
    "KeyError": (KeyError, False),
    "mixed group": (lambda: ExceptionGroup("", [OSError(), KeyError()]), False),
    "typo in except": (lambda: while_handling(NameError(), OSError()), False),
}


def error_after_fault(
    make_error: Callable[[], Exception], place: str, *, allow: bool = False
) -> BaseException | None:
    def fail() -> NoReturn:
        raise make_error()

    async def fail_in_task() -> None:
        fail()

    class FailsAtStop(Node):
        def on_stopped(self) -> None:
            fail()

    async def scenario(sim: Simulation) -> None:
        if allow:
            sim.allow(KeyError)
        sim.crash(await sim.system.spawn(Node))
        listen = partial(socket.create_server, ("127.0.0.1", 0))
        match place:
            case "task":
                await asyncio.wait([asyncio.create_task(fail_in_task())])
            case "thread":
                threading.Thread(target=fail).start()
            case "callback":
                asyncio.get_running_loop().call_soon(fail)
            case "handler of a node":
                (await sim.system.spawn(partial(Node, listen))).tell_nowait(fail)
            case "hook of a node":
                await (await sim.system.spawn(partial(FailsAtStop, listen))).stop()
            case _:
                (await sim.system.spawn(Node)).tell_nowait(fail)
        await asyncio.sleep(1)

    return simulate(scenario).error


PLACES = pytest.mark.parametrize(
    "place", ["task", "thread", "callback", "handler of a node", "hook of a node"]
)


@PLACES
@pytest.mark.parametrize("name", ERRORS)
def test_a_fault_excuses_only_what_it_can_cause(name: str, place: str) -> None:
    make_error, is_excused = ERRORS[name]
    assert (error_after_fault(make_error, place) is None) == is_excused


@PLACES
def test_the_report_names_sim_allow_which_excuses_the_error(place: str) -> None:
    error = error_after_fault(KeyError, place)
    assert error is not None
    assert "sim.allow(KeyError)" in " ".join(error.__notes__)
    assert error_after_fault(KeyError, place, allow=True) is None


def test_a_fault_excuses_the_handler_of_an_actor_without_a_socket() -> None:
    assert error_after_fault(KeyError, "plain handler") is None
