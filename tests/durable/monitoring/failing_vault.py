"""An actor that fails in several ways. Its module is small, because hosts import it."""

import asyncio
from typing import Any

from effactor import Actor, Program, actormethod, fail


def crash(*_values: object, **_options: object) -> None:
    raise ConnectionError("the database is down")


class Vault(Actor):
    @actormethod
    def crash(self, value: object) -> None:
        crash(value)

    @actormethod(raises=LookupError)
    def refuse(self, value: object) -> None:
        raise LookupError("no such account")

    @actormethod
    def fail_with(self, value: object) -> Program[Any, Any]:
        return fail(value)

    @actormethod
    def decode(self, value: object) -> None:
        (repr(value).encode() + b"\xff").decode()

    @actormethod
    async def hang(self, value: object) -> None:
        await asyncio.Event().wait()
