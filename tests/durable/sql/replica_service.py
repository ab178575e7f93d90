"""A web service with durable runs, for `uvicorn --workers`. EFFACTOR_STORE names its database."""

import os
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager

from replica_programs import note, through
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse
from starlette.routing import Route

from effactor.durable import Durable
from effactor.interpreters import ActorSystem


@asynccontextmanager
async def lifespan(_app: Starlette) -> AsyncGenerator[dict[str, Durable]]:
    where = os.environ["EFFACTOR_STORE"]
    async with ActorSystem() as system, Durable(system, where, [through], lease=1.5) as durable:
        note("serving")
        yield {"durable": durable}


def pid(_request: Request) -> JSONResponse:
    return JSONResponse(os.getpid())


async def run(request: Request) -> JSONResponse:
    """Start or join the run that waits at a gate, and answer with its result."""
    durable: Durable = request.state.durable
    gate = request.path_params["gate"]
    return JSONResponse(await durable.run(through(gate), id=gate))


app = Starlette(routes=[Route("/pid", pid), Route("/run/{gate}", run)], lifespan=lifespan)
