"""`ModelFailed`, raised when a language model gives no complete reply."""

from typing import override

from effactor._internal.errors import EffactorError


class ModelFailed(EffactorError):
    """A language model returned no reply, or an incomplete one.

    Neither an agent's `retries` nor a `retry` without `on=` repeats the request, because it would
    be paid for again, and would probably end in the same way.

    Attributes:
        model: The name of the model.
        reason: What happened.
        advice: What to do next.
    """

    # Read by `is_permanent`, which `retry` and `AgentActor.can_retry` call.
    __effactor_permanent__ = True

    def __init__(self, model: str, reason: str, advice: str) -> None:
        super().__init__(model, reason, advice)
        self.model = model
        self.reason = reason
        self.advice = advice

    @override
    def __str__(self) -> str:
        return f"{self.model}: {self.reason}; {self.advice}"
