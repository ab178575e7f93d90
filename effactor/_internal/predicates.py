"""Read the answer of a user's predicate that effactor does not await."""

from inspect import isawaitable, iscoroutine

from effactor._internal.durable_advice import for_durable_runs


def holds(where: str, answer: object, advice: str, durable_advice: str = "") -> bool:
    """Return the truth of *answer*, which the predicate of *where* has returned.

    The error ends with *advice*, and in a process with a `Durable` also with *durable_advice*.

    Raises:
        TypeError: If it is awaitable, as the result of `lambda user: is_allowed(user)` is for an
            `async def`. Such a value is always true. A program counts as awaitable.
    """
    if answer is True or answer is False:
        return answer
    if not isawaitable(answer):
        return bool(answer)
    if iscoroutine(answer):
        answer.close()  # avoid the warning "coroutine was never awaited"
    raise TypeError(
        f"{where}: the function must return True or False, but returned a "
        f"{type(answer).__name__}, which has no result before it is awaited or run; {advice}"
        f"{for_durable_runs(durable_advice)}"
    )
