"""`effactor ui`: serve a web page about a database's durable runs, on localhost only."""

import getpass
import os
import socket
from contextlib import suppress
from typing import TYPE_CHECKING, Final

import click

from effactor._internal.arguments import import_optional
from effactor.cli import _console as console
from effactor.cli._console import WrongInput

if TYPE_CHECKING:
    from effactor.cli._run_databases import StoredRuns

_DEFAULT_PORT: Final = 8470
SUMMARY: Final = "Show and repair durable runs in a browser."
_HELP: Final = f"""{SUMMARY}

    DATABASE is a SQLite file or a `postgresql://` URL. The page listens on 127.0.0.1, and only the
    printed address opens it. It imports none of your code, and needs the extra `ui`. It also shows
    the states, timers and undelivered messages of persistent actors, even without any runs.
"""


@click.command(help=_HELP)
@click.argument("database")
@click.option(
    "--port",
    type=click.IntRange(0, 65_535),
    default=_DEFAULT_PORT,
    help="The port; 0 picks a free one.",
)
@click.option("--store", metavar="STORE", help="The database of persistent actors, if separate.")
@click.option("--redact", metavar="REGEX", help="Text to remove from the pages.")
@console.level_option
def ui(database: str, port: int, store: str | None, redact: str | None) -> None:
    from effactor.cli._run_databases import run_on_database
    from effactor_interpreters.durable.pages.mounting import ui as make_page

    uvicorn = import_optional("the command ui", "uvicorn", "uvicorn", "ui")
    user = _user_name()

    async def serve(stored: StoredRuns) -> None:
        page = make_page(stored.durable, allow=lambda _request, _action: user, redact=redact)
        from effactor_interpreters.durable.pages.loopback import HOST, TokenGate

        # Fail early if the tables belong to an incompatible release of effactor.
        await stored.engine.database.start()
        with _listening(HOST, port) as listener:
            gate = TokenGate(page, listener.getsockname()[1])
            # Disable the access log, because the first request's URL contains the secret token.
            config = uvicorn.Config(
                gate, lifespan="off", ws="none", access_log=False, log_config=None
            )
            console.text(f"Open {gate.address}\nPress Ctrl-C to stop.")
            await uvicorn.Server(config).serve([listener])

    run_on_database(database, serve, store=store)


def _user_name() -> str:
    with suppress(OSError, KeyError):  # in a container, a user may have no name
        return getpass.getuser()
    return "the operator"


def _listening(host: str, port: int) -> socket.socket:
    try:
        return socket.create_server((host, port))
    except OSError as error:
        reason = os.strerror(error.errno or 0).lower()
        raise WrongInput(
            f"cannot listen on port {port}: {reason}; choose another with --port"
        ) from None
