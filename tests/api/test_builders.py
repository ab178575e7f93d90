"""The check of a forgotten `yield from` knows each public function that only builds a program."""

import inspect
from annotationlib import Format, get_annotations

import pytest

import effactor
from effactor import coordination, streams
from effactor.programs._forgotten import _is_builder

OWNERS = [effactor, effactor.Program, effactor.ActorRef, coordination.Queue, streams.Stream]


@pytest.mark.parametrize("owner", OWNERS, ids=lambda owner: owner.__name__)
def test_a_function_that_is_declared_to_return_a_program_is_a_builder(owner: object) -> None:
    functions = [each for each in vars(owner).values() if inspect.isfunction(each)]
    declared = {
        function
        for function in functions
        if get_annotations(function, format=Format.STRING).get("return", "").startswith("Program[")
    }
    assert declared
    assert set(filter(_is_builder, functions)) == declared
