"""The errors that the simulator reports or raises."""

from typing import Final, override

from effactor._internal.errors import EffactorError
from effactor._internal.quoting import quoted


class NonDeterminism(EffactorError):
    """Two runs with the same choices differ, so the program is not deterministic.

    Attributes:
        expected: The event in the token, or in the first run, as text.
        found: The event that happened instead, as text.
        where: The first difference between the two runs of an audit; empty for a token.
        likely: The likely cause and how to fix it; empty if unknown.
    """

    def __init__(self, expected: str, found: str, where: str = "", likely: str = "") -> None:
        super().__init__(expected, found, where, likely)
        self.expected = expected
        self.found = found
        self.where = where
        self.likely = likely

    @override
    def __str__(self) -> str:
        if self.where:
            text = f"two runs of one schedule differ at {self.where}; "
            text += f"first run: {self.expected}; second run: {self.found}"
        else:
            text = f"the replay differs from its token: expected {self.expected}, got {self.found}"
        return f"{text}\nlikely cause: {self.likely}" if self.likely else text


class EscapedEffect(EffactorError):
    """Simulated code called a function that has real effects, such as the start of a process.

    Attributes:
        call: The function that was called, such as `subprocess.Popen`.
        site: File and line of the call.
        advice: How to avoid the call.
    """

    def __init__(self, call: str, site: str, advice: str = "") -> None:
        super().__init__(call, site, advice)
        self.call = call
        self.site = site
        self.advice = advice

    @override
    def __str__(self) -> str:
        advice = self.advice or "wrap the call in free_call and stub it with sim.answer(...)"
        return f"{self.call} at {self.site} is not available in a simulation; {advice}"


class BadToken(EffactorError):
    """The replay token cannot be read, or belongs to another scenario.

    Attributes:
        token: The token.
        reason: What is wrong with it.
    """

    def __init__(self, token: str, reason: str) -> None:
        super().__init__(token, reason)
        self.token = token
        self.reason = reason

    @override
    def __str__(self) -> str:
        return f"bad token {quoted(self.token)}: {self.reason}"


class Violation(EffactorError, AssertionError):
    """A property that a scenario checks does not hold.

    Attributes:
        kind: The kind of check: `always`, `eventually`, `goal`, `sometimes` and so on.
        name: Name of the property.
        step: The number of the step after which the property was false.
        detail: Details, perhaps of several lines; may be empty.
        within: The time limit, in seconds of virtual time; None if there was none.
    """

    def __init__(
        self, kind: str, name: str, step: int, detail: str = "", within: float | None = None
    ) -> None:
        super().__init__(kind, name, step, detail, within)
        self.kind = kind
        self.name = name
        self.step = step
        self.detail = detail
        self.within = within

    @override
    def __str__(self) -> str:
        wordings = _VIOLATIONS if self.within is None else _VIOLATIONS_WITH_TIME_LIMIT
        wording = wordings.get(self.kind, "{name!r} does not hold after step {step}")
        text = wording.format(name=self.name, step=self.step, within=self.within)
        return f"{text}: {self.detail}" if self.detail else text


_VIOLATIONS: Final = {
    "always": "{name!r} must always hold, but was false after step {step}",
    "eventually": "{name!r} must become true, but was false until the end of the run",
    "goal": "the goal {name!r} was not reached at the end of the run",
    "sometimes": "{name!r} must be true in some run, but was false in all runs",
    "faults": (
        "none of the faults that the test asks for can happen in it ({name}); check their targets "
        "and moments, or remove faults="
    ),
    "returned": "{name} returned False; state what must hold with assert, and return nothing",
    "no_dead_letters": "unhandled messages",
    "no_leaks": "some actors did not stop",
    "no_failures": "a handler failed, and no sender received the error",
}


_VIOLATIONS_WITH_TIME_LIMIT: Final = {
    "eventually": "{name!r} must become true within {within:g} s, but did not",
}


class NotComparable(EffactorError):
    """The operations' sequential runs give no baseline for judging their concurrent runs.

    Attributes:
        reason: What is wrong with these runs.
        advice: The likely cause, or what to do.
    """

    def __init__(self, reason: str, advice: str) -> None:
        super().__init__(reason, advice)
        self.reason = reason
        self.advice = advice

    @override
    def __str__(self) -> str:
        return f"the operations are not comparable: {self.reason}; {self.advice}"


class MessageChanged(EffactorError):
    """A simulation found a message that was changed after it was sent and before it arrived.

    Attributes:
        target: Path of the actor.
        message: The message, with its changes.
        sender: Path of the sender.
    """

    def __init__(self, target: str, message: object, sender: str) -> None:
        super().__init__(target, message, sender)
        self.target = target
        self.message = message
        self.sender = sender

    @override
    def __str__(self) -> str:
        return (
            f"{quoted(self.message)} was changed after {self.sender} sent it and before it arrived "
            f"at {self.target}; send immutable messages, or a copy"
        )
