"""No traceback, pickle or stored value depends on where effactor defines a class."""

import pickle
import subprocess
import sys
import traceback
from typing import Any

import pytest

from effactor import errors, flow
from effactor.compat import messaging
from effactor.schedules import recurs
from effactor.topics import Codec
from effactor_interpreters.storage.database import CommitUnknown
from effactor_interpreters.storage.values import Values


class AskTimeout(errors.AskTimeout):
    pass


def output_of(script: str, *arguments: str) -> str:
    return subprocess.check_output([sys.executable, "-c", script, *arguments], encoding="utf-8")


@pytest.mark.parametrize("module", [errors, flow, messaging], ids=lambda module: module.__name__)
def test_each_error_is_pickled_by_its_public_module(module: Any) -> None:
    for name in module.__all__:
        cls = getattr(module, name)
        if isinstance(cls, type) and issubclass(cls, BaseException):
            assert f"{module.__name__}\n{name}\n".encode() in pickle.dumps(cls, protocol=0)


def test_a_traceback_names_the_public_module() -> None:
    [line] = traceback.format_exception_only(errors.AskTimeout("/stock", "count", 1))
    assert line.startswith("effactor.errors.AskTimeout: ")


def test_a_subclass_of_a_user_keeps_its_module() -> None:
    assert AskTimeout.__module__ == __name__


@pytest.mark.process
def test_an_error_has_its_name_before_anyone_has_used_its_public_module() -> None:
    script = """
import cloudpickle, pickle
from effactor import AskLost, Timeout
from effactor_interpreters.durable.step_catalog import StepCatalog

def body():
    return Timeout

print(cloudpickle.dumps(AskLost, 5) == pickle.dumps(AskLost, 5))
print(StepCatalog([body], {}, {}).name_of(Timeout))
"""
    assert output_of(script).split() == ["True", "effactor:Timeout"]


@pytest.mark.process
def test_a_fresh_process_reads_classes_that_effactor_does_not_export() -> None:
    text = Values().dumps([recurs(3), CommitUnknown("runs.db", "lost")])
    assert '"$effactor.schedules:Recurs"' in text
    assert "effactor_interpreters" not in text
    script = """
import sys
from effactor_interpreters.storage.values import Values

print(Values().dumps(Values().loads(sys.argv[1])))
"""
    assert output_of(script, text).strip() == text


def test_a_private_error_that_a_release_has_removed_is_read_as_its_public_base() -> None:
    text = Values().dumps(CommitUnknown("runs.db", "lost"))
    assert isinstance(Values().loads(text.replace("CommitUnknown", "Gone")), errors.StoreFailed)


def test_a_message_names_no_private_module() -> None:
    assert repr(Codec(type(recurs(3)))) == "Codec(effactor.schedules:Recurs)"
