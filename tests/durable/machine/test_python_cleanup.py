"""Which do-blocks clean up in Python's own way. `test_cleanup` has what a run then does."""

import importlib.util
import linecache
import sys
from collections.abc import Callable
from contextlib import ExitStack
from itertools import count
from pathlib import Path
from textwrap import indent
from typing import Any, Final

import pytest
from durable.every_engine import on_every_engine
from format_6 import starting_in_format_6
from lives import Engine, process

from effactor import ActorSystem, Do, free_wait_for_signal, program
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor.interpreters import simulate
from effactor_interpreters.durable.machine.python_cleanup import (
    CleanupStep,
    cleanup_step_of_function,
    cleanup_step_of_helpers,
    cleanup_steps_from,
)

type Load = Callable[[str], Any]

_HEAD: Final = """\
import builtins, contextlib, functools, effactor
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from unittest.mock import Mock
from effactor import fail, free_call, free_log, free_now, free_sleep, program, pure
from effactor import free_log as log

ALL = (KeyError, Exception)
SOME = (KeyError, OSError)
refund = free_call(print)

class Settings:
    errors = Exception

    @property
    def never_read(self):
        raise AssertionError

settings = Settings()

@program
def report():
    yield from log("info", str((yield from free_now())))

@program
def report_and_refund():
    yield from report()
    yield from refund

@program
def report_twice():
    yield from report()
    yield from report()

def note(text):
    return log("info", text)

def note_or_refund(text):
    if text:
        return log("info", text)
    return refund

def decline(error):
    return fail(error)

def recursive_in_parts():
    return pure(1).then(pure(1) if ALL else recursive_in_parts())

exec("@program\\ndef without_source(): yield from refund")
mock = Mock()
held = []
ignoring = suppress(KeyError)

def tolerant():
    return suppress(KeyError)

@contextmanager
def reserved():
    held.append("seat")
    try:
        yield
    finally:
        held.pop()

@program
def recursive():
    yield from recursive()

"""
_MODULE_NUMBERS: Final = count()


@pytest.fixture
def load(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Load:
    """Import some source, which follows `_HEAD`, as a module with a file."""

    def load_source(source: str) -> Any:
        name = f"blocks_{next(_MODULE_NUMBERS)}"
        file = tmp_path / f"{name}.py"
        file.write_text(_HEAD + source)
        spec = importlib.util.spec_from_file_location(name, file)
        assert spec is not None
        assert spec.loader is not None
        module = importlib.util.module_from_spec(spec)
        monkeypatch.setitem(sys.modules, name, module)
        spec.loader.exec_module(module)
        return module

    return load_source


def block_with(clauses: str, name: str = "block") -> str:
    body = f"try:\n    yield from free_sleep(0)\n{clauses}\n"
    return f"@program\ndef {name}():\n{indent(body, '    ')}"


def body_of(function: Any) -> Any:
    return function.__effactor_program__.function


REFUSED: Final = [
    "finally: yield from refund",
    "finally: yield refund",
    "finally: yield from free_sleep(1)",
    "finally:\n    if False or ALL: print((yield from refund))",
    "finally: yield from report_and_refund()",
    "finally: yield from recursive()",
    "finally: yield from recursive_in_parts()",
    "finally: yield from free_log('info', '').then(refund)",
    "finally: yield from refund.then(free_log('info', ''))",
    "finally: yield from settings.never_read.report()",
    "finally: yield from effactor.unknown()",
    "finally: yield from [report][0]()",
    "finally:\n    report = lambda: refund\n    yield from report()",
    "finally: yield from without_source()",
    "finally: yield from mock()",
    "finally: yield from note_or_refund('')",
    "finally: yield from (pure(1) if ALL else refund)",
    "except Exception as error: yield from refund; yield from decline(error)",
    "except: yield from refund; raise",
    "except Exception: yield from refund; raise",
    "except BaseException as error: yield from refund; raise KeyError from error",
    "except (KeyError, Exception): yield from refund; raise",
    "except ALL: yield from refund; raise",
    "except builtins.Exception: yield from refund; raise",
    "except Settings.errors: yield from refund; raise",
    "except* Exception: yield from refund; raise",
    "except Exception as error: yield from refund; yield from fail(error)",
    "except Exception as error: yield from refund.then(effactor.fail(error))",
    "except KeyError: pass\nexcept Exception:\n    yield from refund\n    if ALL: raise",
    "except KeyError:\n    try: pass\n    finally: yield from refund",
]
ALLOWED: Final = [
    "finally: pass",
    "finally: yield from free_log('info', '')",
    "finally: yield from log('info', '')",
    "finally: yield from effactor.free_log('info', '').then(pure(1))",
    "finally:\n    from effactor import free_uuid\n    yield from free_uuid()",
    "finally: yield from report()",
    "finally: yield from note('')",
    "finally: yield from (pure(1) if ALL else note(''))",
    "finally: yield from report().then(report_twice())",
    "finally:\n    def later(): yield from refund",
    "except Exception: yield from refund",
    "except Exception: yield from refund; return 1",
    "except Exception: yield from report(); raise",
    "except Exception as error: yield from fail(error)",
    "except Exception:\n    yield from refund\n    def later(): raise",
    "except KeyError: yield from refund; raise",
    "except SOME as error: yield from refund; yield from fail(error)",
    "except Exception: raise\nelse: yield from refund",
]


@pytest.mark.parametrize("clauses", [*REFUSED, *ALLOWED])
def test_which_clauses_are_refused(clauses: str, load: Load) -> None:
    step = cleanup_step_of_function(body_of(load(block_with(clauses)).block))
    assert (step is not None) == (clauses in REFUSED)


EARLY: Final = [
    "with reserved(): yield from refund",
    "with reserved(): yield from report_and_refund()",
    "with mock: yield from refund",
    "with ExitStack(): yield from refund",
    "with suppress(KeyError), reserved(): yield from refund",
    "with reserved(), nullcontext((yield from refund)): pass",
    "with reserved() if ALL else nullcontext(): yield from refund",
    "with suppress(KeyError):\n    with reserved(): yield from refund",
    "guard = nullcontext()\nif ALL: guard = reserved()\nwith guard: yield from refund",
    "guard = nullcontext()\nfor guard in ALL: pass\nwith guard: yield from refund",
    "if ALL: given = nullcontext()\nwith given: yield from refund",
    "guard = guard\nwith guard: yield from refund",
    "from contextlib import closing as suppress\nwith suppress(mock): yield from refund",
    "try: yield from refund\nfinally: held.pop()",
    "try: yield from refund\nfinally: seat = held.pop()",
    "try: yield from refund\nfinally:\n    if held: len(held.pop())",
    "try: pass\nexcept KeyError: yield from refund\nfinally: held.pop()",
    "try: pass\nexcept KeyError: pass\nelse: yield from refund\nfinally: held.pop()",
    "try: yield from refund\nexcept: held.pop(); raise",
    "try: yield from refund\nexcept (KeyError, BaseException): held.pop(); raise",
    "try: yield from refund\nexcept GeneratorExit: held.pop(); raise",
]
NOT_EARLY: Final = [
    "with reserved(): pass\nyield from refund",
    "with reserved(): yield from report()",
    "with reserved(): yield 1",
    "with reserved():\n    def later(): yield from refund\nyield from refund",
    "with ExitStack((yield from refund)): pass",
    "with suppress(KeyError), nullcontext(): yield from refund",
    "with contextlib.suppress(KeyError): yield from refund",
    "with ignoring: yield from refund",
    "with tolerant(): yield from refund",
    "with suppress(KeyError) if ALL else nullcontext(): yield from refund",
    "guard = nullcontext()\nif ALL: guard = tolerant()\nwith guard: yield from refund",
    "from contextlib import suppress as quiet\nwith quiet(KeyError): yield from refund",
    "import contextlib\nwith contextlib.suppress(KeyError): yield from refund",
    "try: held.pop()\nfinally: held.pop()\nyield from refund",
    "try: yield from report()\nfinally: held.pop()",
    "try: yield from refund\nfinally: seats = len(held)",
    "try: yield from refund\nfinally: yield from log('info', ' '.join(held))",
    "try: yield from refund\nexcept Exception: held.pop(); raise",
    "try: yield from refund\nexcept BaseException as error: raise KeyError(error)",
    "try: yield from refund\nexcept GeneratorExit: raise\nexcept: held.pop(); raise",
]


@pytest.mark.parametrize("body", [*EARLY, *NOT_EARLY])
def test_which_plain_cleanups_around_a_step_are_refused(body: str, load: Load) -> None:
    module = load(f"@program\ndef block(given=None):\n{indent(body, '    ')}\n")
    cleanup = cleanup_step_of_function(body_of(module.block))
    assert (cleanup is not None) == (body in EARLY)


held_seats: list[str] = []


def hold_seat() -> Do[None]:
    with ExitStack() as stack:
        held_seats.append("7A")
        stack.callback(held_seats.pop)
        yield from free_wait_for_signal("paid")


@program
def book() -> Do[None]:
    yield from hold_seat()


@on_every_engine
async def test_a_run_refuses_a_with_block_around_a_wait(engine: Engine) -> None:
    async with engine.process(book) as durable:
        with pytest.raises(RunStuck, match=r"a `with` block around a step.*bracket.*ensure"):
            await durable.run(book(), id=engine.id)
        [key] = await durable.check()
    assert key == f"{__file__}:{hold_seat.__code__.co_firstlineno + 1}"
    assert held_seats == []


async def test_a_run_of_format_6_is_refused_only_a_step_in_finally(
    load: Load, tmp_path: Path
) -> None:
    module = load(
        block_with("finally: held.clear()")
        + "def helper():\n    with reserved(): yield from step_in_finally()\n"
        + block_with(REFUSED[0], "step_in_finally").removeprefix("@program\n")
        + "@program\ndef both(): yield from helper()\n"
    )
    async with process(book, module.block, module.both, path=tmp_path / "runs.db") as durable:
        with starting_in_format_6():
            await durable.start(book(), id="with")
            await durable.start(module.block(), id="call")
            await durable.start(module.both(), id="step")
        await durable.signal("with", "paid")
        await durable.result("with")
        await durable.result("call")
        with pytest.raises(RunStuck, match="has a step in `finally`"):
            await durable.result("step")
        with pytest.raises(RunStuck, match="has a call in `finally` around a step"):
            await durable.run(module.block(), id="new")


def test_the_first_step_is_named_with_its_line_and_its_cure(load: Load) -> None:
    clauses = "except Exception:\n    yield from free_call(print, 1)\n    raise\n"
    module = load(block_with(clauses + "finally:\n    yield from refund"))
    line = _HEAD.count("\n") + 6
    step = cleanup_step_of_function(body_of(module.block))
    assert isinstance(step, CleanupStep)
    assert (step.block, step.file, step.line) == ("block", module.__file__, line)
    assert "has a step in an `except` that takes every exception" in step.refusal
    assert step.advice.startswith("move the `try` block into a function with @program")
    assert step.advice.endswith("write `yield from work().on_error(free_call(print, 1))`")


@pytest.mark.parametrize(
    ("body", "clause", "advice"),
    [
        ("other = 1", "finally: yield from free_call(print, paid)", "(free_call(print, paid))`"),
        ("paid = 1", "finally: yield from free_call(print, paid)", "work().ensure(undo())"),
        ("ALL.paid = 1", "finally: yield from free_call(print, ALL.paid)", "undo()"),
        ("pass", "except Exception as e: yield from free_call(print, e); raise", "undo()"),
        ("pass", "except: yield from refund; yield from refund; raise", "on_error(undo())"),
        ("pass", "finally:\n        if ALL: yield from refund", "undo()"),
        ("pass", "finally: print((yield from refund), 1); print(2)", "undo()"),
        ("pass", "finally: print(1); yield from refund", "undo()"),
        ("pass", "except: yield from free_sleep(1); raise", "step.retry("),
        ("pass", "finally: yield from free_sleep(1)", "ensure(free_sleep(1))"),
    ],
)
def test_a_step_is_only_advised_as_the_cleanup_if_it_does_the_same_there(
    body: str, clause: str, advice: str, load: Load
) -> None:
    module = load(f"@program\ndef block():\n    try: {body}\n    {clause}\n")
    [step] = cleanup_steps_from([body_of(module.block)])
    assert advice in step.refusal


@pytest.mark.parametrize(
    "wrapped", ["Shop().sell", "functools.wraps(Shop.sell)(functools.partial(Shop.sell, 1))"]
)
def test_a_block_may_be_a_bound_method_or_a_partial(wrapped: str, load: Load) -> None:
    method = block_with(REFUSED[0], "sell").removeprefix("@program\n").replace("()", "(self)", 1)
    module = load(f"class Shop:\n{indent(method, '    ')}block = program({wrapped})\n")
    [step] = cleanup_steps_from([body_of(module.block)])
    assert "has a step in `finally`" in step.refusal
    assert step.refusal.endswith("write `yield from work().ensure(refund)`")


def test_equal_blocks_of_two_files_each_name_their_own(load: Load) -> None:
    modules = [load(block_with(REFUSED[0])) for _ in range(2)]
    steps = cleanup_steps_from([body_of(module.block) for module in modules])
    assert [step.file for step in steps] == [module.__file__ for module in modules]


def test_the_variables_of_a_closure_are_looked_up(load: Load) -> None:
    block = indent(
        block_with("except errors:\n yield from note('info', '')\n yield from x\n raise"), " "
    )
    module = load(f"def make(errors, note):\n{block} return block\n x = refund\n")
    step = cleanup_step_of_function(body_of(module.make(Exception, module.log)))
    assert step is not None
    assert step.line == _HEAD.count("\n") + 8


def test_a_search_follows_the_blocks_and_generators_that_a_workflow_names(load: Load) -> None:
    plain = block_with(REFUSED[0], "plain").removeprefix("@program\n")
    module = load(
        block_with(REFUSED[0], "far")
        + block_with(REFUSED[0], "unnamed")
        + block_with(REFUSED[0], "captured")
        + plain
        + "@program\ndef near():\n    yield from pure(1).bind(lambda _: far())\n"
        + "    yield from plain()\n    yield from far()\n"
        + "def make(helper):\n    @program\n    def workflow():\n"
        + "        yield from near()\n        yield from helper()\n    return workflow\n"
    )
    steps = cleanup_steps_from([body_of(module.make(module.captured))])
    assert sorted(step.block for step in steps) == ["captured", "far", "plain"]


def test_a_running_block_is_searched_through_all_its_plain_generators(load: Load) -> None:
    inner = block_with("except errors: yield from refund; raise", "inner").removeprefix(
        "@program\n"
    )
    module = load(
        f"def middle(errors):\n{indent(inner, '    ')}    yield from inner()\n"
        "def block():\n    yield from pure(1)\n    yield from middle(Exception)\n"
    )
    running = module.block()
    next(running)
    assert cleanup_step_of_helpers(running) is None
    next(running)
    step = cleanup_step_of_helpers(running)
    assert step is not None
    assert step.block == "inner"


def test_nothing_is_refused_without_source() -> None:
    variables: dict[str, Any] = {}
    exec(_HEAD + block_with(REFUSED[0]), variables)  # noqa: S102 - as a notebook may
    assert cleanup_step_of_function(body_of(variables["block"])) is None


@pytest.mark.parametrize("new_source", ["def (", "", block_with(REFUSED[0]).replace("    ", "  ")])
def test_nothing_is_refused_for_a_file_that_was_replaced(
    new_source: str, load: Load, tmp_path: Path
) -> None:
    module = load(block_with(ALLOWED[0]))
    (tmp_path / f"{module.__name__}.py").write_text(_HEAD + new_source)
    assert cleanup_step_of_function(body_of(module.block)) is None


async def test_durable_reads_the_source_before_a_deploy_can_replace_it(
    load: Load, tmp_path: Path
) -> None:
    module = load(block_with(REFUSED[0]) + "@program\ndef order():\n    yield from block()\n")
    async with ActorSystem() as system:
        durable = Durable(system, tmp_path / "runs.db", [module.order])
        (tmp_path / f"{module.__name__}.py").write_text("")
        linecache.clearcache()
        async with durable:
            with pytest.raises(RunStuck, match="has a step in `finally`"):
                await durable.run(module.order(), id="r")


@pytest.mark.parametrize("has_source", [True, False])
async def test_a_worker_logs_once_if_it_has_no_source(
    load: Load, tmp_path: Path, caplog: pytest.LogCaptureFixture, *, has_source: bool
) -> None:
    module = load(block_with(ALLOWED[0]))
    if not has_source:
        (tmp_path / f"{module.__name__}.py").unlink()
        linecache.clearcache()
    async with ActorSystem() as system:
        durable = Durable(system, tmp_path / "runs.db", [module.block, module.report])
        assert caplog.messages == []  # it is not a worker yet
        for run in "first", "second":
            async with durable:
                await durable.run(module.block(), id=run)
    assert caplog.text.count(f"has no source for {module.__file__}, so") == (0 if has_source else 1)


@pytest.mark.thorough
def test_a_simulated_worker_does_not_log_that_it_has_no_source(
    load: Load, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    module = load(block_with(ALLOWED[0]))
    (tmp_path / f"{module.__name__}.py").unlink()
    linecache.clearcache()

    async def scenario() -> None:
        async with ActorSystem() as system, Durable(system, "runs.db", [module.block]):
            pass

    assert simulate(scenario).ok
    assert "has no source" not in caplog.text
