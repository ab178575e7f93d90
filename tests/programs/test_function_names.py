"""Each kind of callable has a short name."""

from functools import partial
from operator import itemgetter

from effactor.programs._names import name_of_function


def test_each_kind_of_callable_is_named() -> None:
    def local() -> None: ...

    assert name_of_function(local) == "local"
    assert name_of_function(lambda: 1) == "lambda"
    assert name_of_function("".upper) == "str.upper"
    assert name_of_function(partial(max, 1)) == "max"
    assert name_of_function(itemgetter(1)) == "<itemgetter>"
