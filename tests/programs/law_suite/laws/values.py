"""Laws of programs as values: neither pickling nor running a program changes it."""

import copy
import pickle

from programs.law_suite.functions import AnyProgram
from programs.law_suite.law import Same, law


@law("values", "loads(dumps(u)) = u, and ~ u")
def a_pickled_program_is_equal_and_has_the_same_behavior(same: Same, u: AnyProgram) -> None:
    again = pickle.loads(pickle.dumps(u))
    assert again == u, f"not equal after pickling: {u!r}"
    assert hash(again) == hash(u), f"another hash after pickling: {u!r}"
    same(again, u)


@law("values", "to run p changes nothing in p")
def a_run_does_not_change_the_program(same: Same, u: AnyProgram) -> None:
    before = pickle.dumps(u)
    same(u, copy.deepcopy(u))
    assert pickle.loads(before) == u, f"not equal to itself before the run: {u!r}"
