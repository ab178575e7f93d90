"""The rules of a deferred."""

from effactor import FailedWith, Succeeded
from effactor.coordination._deferred import DeferredState


def test_only_the_first_completion_of_a_deferred_counts() -> None:
    rules: DeferredState[str] = DeferredState()
    rules.waiting["a"] = None
    assert list(rules.settle()) == []
    assert rules.complete(FailedWith("first"))
    assert not rules.complete(Succeeded("second"))
    rules.waiting["b"] = None
    assert list(rules.settle()) == [("a", FailedWith("first")), ("b", FailedWith("first"))]
    assert list(rules.settle()) == []
