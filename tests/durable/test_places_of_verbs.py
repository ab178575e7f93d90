"""Each verb is wherever it is needed. See "Add a verb of durable runs" in CONTRIBUTING.md."""

from typing import Any, Final, get_args, get_type_hints
from unittest.mock import AsyncMock

import pytest

from effactor._internal.lazy_annotations import signature
from effactor.cli._runs import runs
from effactor.durable import Durable, DurableClient, ui
from effactor_interpreters.durable.engine import Engine
from effactor_interpreters.durable.machine.held_exceptions import StoredState
from effactor_interpreters.durable.pages import actions, rendering, site
from effactor_interpreters.durable.pages.actions import VERBS, Verb
from effactor_interpreters.durable.sql.engine import SqlEngine
from effactor_interpreters.durable.temporal.engine import TemporalEngine

# The methods of `Durable` that are not an operator's action on a run that needs only its id.
OTHER_METHODS: Final = {
    *("run", "start", "signal", "prune"),
    *("result", "read_progress", "status", "history", "runs", "check"),
}


def methods_of(cls: type[Any]) -> set[str]:
    return {name for name, value in vars(cls).items() if callable(value) and name[0] != "_"}


@pytest.mark.parametrize("engine", [SqlEngine, TemporalEngine])
def test_each_engine_has_each_method_of_the_protocol(engine: type[Any]) -> None:
    missing = methods_of(Engine) - methods_of(engine)
    assert not missing, f"add {missing} to `{engine.__name__}` in {engine.__module__}"


def test_durable_has_each_verb_of_the_engines() -> None:
    about_one_run = {
        name
        for name in methods_of(Engine)
        if list(signature(getattr(Engine, name)).parameters) == ["self", "run"]
    }
    missing = about_one_run - methods_of(Durable) - {"snapshot", "ended_journal"}
    assert not missing, f"add {missing} to `Durable` in durable/interpreter.py"


def test_the_blocking_client_has_each_method_of_durable() -> None:
    missing = methods_of(Durable) - methods_of(DurableClient) - {"check"}
    assert not missing, f"add {missing} to `DurableClient` in durable/client.py"


def test_operators_are_offered_each_verb() -> None:
    advice = "change `Verb` in durable/pages/actions.py, or `OTHER_METHODS` in this test"
    assert methods_of(Durable) - OTHER_METHODS == set(VERBS), advice


@pytest.mark.parametrize("verb", VERBS)
def test_each_verb_has_a_command(verb: Verb) -> None:
    assert verb in runs.commands, f"add the command {verb} to effactor/cli/_runs.py"


@pytest.mark.parametrize("verb", VERBS)
async def test_each_verb_calls_the_method_of_its_name(verb: Verb) -> None:
    durable = AsyncMock(Durable)
    database = AsyncMock()
    database.read.return_value = []
    await actions.apply(durable, database, verb, "order-7")
    called = [name for name, _, _ in durable.method_calls]
    assert called == [verb], f"add {verb} to `apply` in durable/pages/actions.py"


@pytest.mark.parametrize("verb", VERBS)
def test_the_page_knows_when_each_verb_is_refused(verb: Verb) -> None:
    try:
        actions.refusal_of(verb, StoredState("order-7", "running"))
    except AssertionError:  # from `assert_never`
        pytest.fail(f"add {verb} to `refusal_of` in durable/pages/actions.py")


def test_the_check_of_permissions_declares_each_verb() -> None:
    expected = {"view", "signal", "retry", "discard", *VERBS}
    assert set(get_args(site.Action)) == expected, "change `Action` in durable/pages/site.py"
    [_request, action], _result = get_args(get_type_hints(ui)["allow"])
    assert set(get_args(action)) == expected, "change `allow` in durable/pages/mounting.py"


def test_the_page_describes_each_verb_in_its_own_words() -> None:
    parts: Any = rendering._environment(has_server=True).get_template("parts.html").module
    texts = {parts.effect_of(verb, skips=False, waits=False) for verb in VERBS}
    assert len(texts) == len(VERBS), "change `effect_of` in durable/pages/templates/parts.html"
