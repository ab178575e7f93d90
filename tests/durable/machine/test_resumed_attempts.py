"""`resume` grants a used-up `retry` a whole attempt, which asks for its own permit."""

import asyncio
from collections import defaultdict
from itertools import pairwise
from typing import Any, Final

import pytest
from lives import DAY, as_main, outsider, process, simulated

from effactor import free_call, free_wait_for_signal
from effactor.coordination import Limit
from effactor.errors import RunStuck
from effactor.programs import step_attempt, step_key

EMAILS: Final = Limit("emails", 1, per=60)


class Provider:
    def __init__(self) -> None:
        self.is_up = False
        self.times: list[float] = []
        self.attempts: dict[str, list[int]] = defaultdict(list)

    async def send(self) -> None:
        self.times.append(asyncio.get_running_loop().time())
        self.attempts[step_key()].append(step_attempt())
        if not self.is_up:
            raise ConnectionError


@pytest.mark.thorough
@pytest.mark.parametrize("shape", ["on", "or_defect"])
@simulated
async def test_each_resume_keeps_the_rate_and_the_key(shape: str) -> None:
    provider = Provider()
    attempt = EMAILS.with_permit(free_call(provider.send))
    job: Any = attempt.retry(1, on=OSError)
    main = as_main(job if shape == "on" else attempt.refine(OSError).retry(1).or_defect())
    async with process(main) as durable:
        for run in "abc":
            await durable.start(main(), id=run)
        for is_up in (False, True):
            await asyncio.sleep(DAY)
            provider.is_up = is_up
            for run in "abc":
                await durable.resume(run)
        for run in "abc":
            await durable.result(run)
    assert min(later - earlier for earlier, later in pairwise(provider.times)) > 59
    assert list(provider.attempts.values()) == [[1, 2, 3, 4]] * 3


@simulated
async def test_resume_repeats_the_step_after_a_deployment_has_removed_the_retry() -> None:
    provider = Provider()
    old = as_main(free_call(provider.send).retry(0, on=OSError))
    async with process(old) as durable:
        with pytest.raises(RunStuck):
            await durable.run(old(), id="r")
    provider.is_up = True
    async with process(as_main(free_call(provider.send))) as durable:
        await asyncio.sleep(DAY)
        await durable.resume("r")
        await durable.result("r")
    assert list(provider.attempts.values()) == [[1, 2]]


@pytest.mark.parametrize("is_resumed_first", [False, True])
@pytest.mark.parametrize("change", ["timeout", "no or_defect", "on", "more attempts"])
@simulated
async def test_a_granted_attempt_outlasts_a_deployment(change: str, is_resumed_first: bool) -> None:
    provider = Provider()
    step = free_call(provider.send)
    retried = step.refine(OSError).retry(1)
    changed: dict[str, Any] = {
        "timeout": retried.timeout(99).or_defect(),
        "no or_defect": retried,
        "on": step.retry(1, on=OSError),
        "more attempts": step.retry(5, on=OSError),
    }
    old = as_main(retried.or_defect().then(free_wait_for_signal("go")))
    async with process(old) as durable:
        with pytest.raises(RunStuck):
            await durable.run(old(), id="r")
    provider.is_up = True
    async with process(old) if is_resumed_first else outsider(old) as durable:
        await durable.resume("r")
        await asyncio.sleep(1)
    async with process(as_main(changed[change].then(free_wait_for_signal("go")))) as durable:
        await durable.signal("r", "go")
        await durable.result("r")
    assert list(provider.attempts.values()) == [[1, 2, 3]]


@simulated
async def test_resume_keeps_the_rate_after_a_deployment_has_added_the_retry() -> None:
    provider = Provider()
    job = EMAILS.with_permit(free_call(provider.send))
    old = as_main(job)
    async with process(old) as durable:
        with pytest.raises(RunStuck):
            await durable.run(old(), id="r")
    provider.is_up = True
    async with process(as_main(job.retry(0, on=OSError))) as durable:
        await asyncio.sleep(10)
        await durable.resume("r")
        await durable.result("r")
    first, second = provider.times
    assert second - first > 59
