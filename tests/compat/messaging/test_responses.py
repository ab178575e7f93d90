"""Messages, responses and errors are values."""

import pickle
from typing import Any, cast

import pytest

import effactor.compat.messaging
from effactor.actors import Priority
from effactor.compat.messaging import AgentError, AgentMessage, AgentResponse, NotFoundError


def test_a_message_names_itself_and_its_conversation() -> None:
    first = AgentMessage("add")
    second = AgentMessage("add", correlation_id="c")
    assert first.id != second.id
    assert first.correlation_id == first.id
    assert second.correlation_id == "c"
    assert first.priority == Priority(0)


def test_an_error_becomes_a_response() -> None:
    error = NotFoundError("Seat", 7)
    assert isinstance(error, AgentError)
    expected = AgentResponse.error("NOT_FOUND", "there is no Seat with the id 7", "c")
    assert error.to_response("c") == expected


@pytest.mark.parametrize(
    "value",
    [AgentMessage("add", {"id": 7}), AgentResponse.ok(7)],
    ids=lambda value: type(value).__name__,
)
def test_they_survive_pickle(value: object) -> None:
    assert repr(pickle.loads(pickle.dumps(value))) == repr(value)


@pytest.mark.parametrize(
    ("error", "text"),
    [
        (NotFoundError("Seat", 7), "NOT_FOUND: there is no Seat with the id 7"),
        (NotFoundError(kind="Seat", id=7), "NOT_FOUND: there is no Seat with the id 7"),
        (AgentError(code="FULL", message="no room"), "FULL: no room"),
    ],
)
def test_errors_have_a_text_and_survive_pickle(error: AgentError, text: str) -> None:
    copy = pickle.loads(pickle.dumps(error))
    assert type(copy) is type(error)
    assert str(copy) == text
    assert str(error) == text


def test_a_bare_number_is_no_priority() -> None:
    with pytest.raises(TypeError, match=r"priority must be a Priority such as .*, got 5"):
        AgentMessage("add", priority=cast("Any", 5))


def test_every_name_is_there_and_no_other() -> None:
    names = dir(effactor.compat.messaging)
    assert all(getattr(effactor.compat.messaging, name) is not None for name in names)
    other = "ActorSystem"
    with pytest.raises(AttributeError, match="has no attribute 'ActorSystem'"):
        getattr(effactor.compat.messaging, other)
