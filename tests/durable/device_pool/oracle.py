"""Replays the log of a pool on a plain model, and fails at the first event that cannot be right.

* No two requests have one address, and no attempt requests twice.
* An inbox receives at most one message: the grant that the model has made to its attempt, while
  that attempt has the device. So no device is used twice at once, and no late grant is received.
* Each request leaves once, and all devices are idle in the end. So no device is lost.
* A job makes its attempts in order, until one gets a device. An attempt without a timeout gets one,
  so no grant is lost. Only a job that the test has interrupted may stop earlier.
"""

from collections.abc import Collection
from dataclasses import dataclass, field

from durable.device_pool.pool import (
    Added,
    Attempt,
    Event,
    Grant,
    Job,
    Left,
    Received,
    Requested,
    State,
)


@dataclass
class Model:
    """The pool without effactor. Waiters are the addresses of their inboxes.

    Attributes:
        late: The attempts that have left without receiving their grant.
    """

    idle: list[str] = field(default_factory=list)
    line: list[str] = field(default_factory=list)
    granted: dict[str, Grant] = field(default_factory=dict)
    attempts: dict[str, Attempt] = field(default_factory=dict)
    served: set[Attempt] = field(default_factory=set)
    left: set[str] = field(default_factory=set)
    late: list[Attempt] = field(default_factory=list)

    def apply(self, event: Event) -> None:
        match event:
            case Added(device):
                self.idle.append(device)
            case Requested(address, attempt):
                _require(address not in self.attempts, "an address is used again", event)
                _require(address not in self.left, "a request comes after its leave", event)
                _require(attempt not in self.attempts.values(), "a request is repeated", event)
                self.attempts[address] = attempt
                self.line.append(address)
            case Received(address, grant):
                _require(self.granted.get(address) == grant, "a foreign grant is received", event)
                _require(grant.attempt not in self.served, "a grant is received twice", event)
                self.served.add(grant.attempt)
            case Left(address):
                _require(address not in self.left, "an attempt leaves twice", event)
                self._leave(address)
        while self.idle and self.line:
            address = self.line.pop(0)
            self.granted[address] = Grant(self.idle.pop(0), self.attempts[address])

    def _leave(self, address: str) -> None:
        self.left.add(address)
        if address in self.line:
            self.line.remove(address)
        if address in self.granted:
            grant = self.granted.pop(address)
            self.idle.append(grant.device)
            if grant.attempt not in self.served:
                self.late.append(grant.attempt)


def _require(condition: bool, fault: str, subject: object) -> None:
    if not condition:
        raise AssertionError(f"{fault}: {subject}")


def check(
    state: State, devices: Collection[str], jobs: Collection[Job], interrupted: Collection[str]
) -> Model:
    """Check a pool whose *jobs* have all ended. *interrupted* has names of jobs."""
    model = Model()
    for event in state.log:
        model.apply(event)
    _require(not model.line, "a request has not left", model.line)
    _require(sorted(model.idle) == sorted(devices), "a device is lost or doubled", model)
    _require(state.idle == model.idle, "the pool differs from its log", state)
    for job in jobs:
        _check_job(model, job, is_interrupted=job.name in interrupted)
    return model


def _check_job(model: Model, job: Job, *, is_interrupted: bool) -> None:
    made = [attempt for attempt in model.attempts.values() if attempt.job == job.name]
    numbers = [attempt.number for attempt in made]
    _require(numbers == list(range(len(made))), "the attempts are out of order", made)
    _require(model.served.isdisjoint(made[:-1]), "a job continues after its work", made)
    if is_interrupted or (made and made[-1] in model.served):
        return
    _require(len(made) == len(job.timeouts), "a job has stopped early", job)
    _require(job.timeouts[-1] is not None, "a job without a timeout has got no device", job)
