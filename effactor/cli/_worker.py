"""`effactor worker`: run an app of stream agents."""

from typing import TYPE_CHECKING

import click

import effactor.cli._console as console
from effactor.cli._console import FAILURE, SUCCESS, WrongInput, level_option, progress
from effactor.cli._targets import load, load_module

if TYPE_CHECKING:
    from effactor.stream_agents._app.app import App


@click.command
@click.argument("target", metavar="MODULE[:APP]")
@level_option
def worker(target: str) -> int:
    """Run the agents, tasks and timers of an app.

    APP is the name of an App in the module. It can be left out if the module has only one App.

    \b
    effactor worker examples.agent -l info

    Ctrl-C or SIGTERM starts a graceful shutdown: the agents finish their current events. A second
    signal stops the worker immediately. If an agent ends for good, the worker stops with status 1.
    """  # noqa: D301 - \b is click's mark for lines to keep
    import asyncio

    app = _app_of(target)
    try:
        with progress(f"{app.id}: events", None) as show_progress:
            asyncio.run(app.serve(show_progress))
    except (ConnectionError, PermissionError) as error:  # we could not connect to the broker
        console.error(f"effactor: {error}")
        return FAILURE
    return SUCCESS


def _app_of(target: str) -> App:
    """Return the app that MODULE:APP names or, for a plain MODULE, the module's only app."""
    from effactor.stream_agents._app.app import App

    if ":" in target:
        apps = [load(target)]
    else:
        apps = [value for value in vars(load_module(target)).values() if isinstance(value, App)]
    if len(apps) != 1 or not isinstance(apps[0], App):
        module = target.partition(":")[0]
        raise WrongInput(f"{target} must have exactly one App; name the App, such as {module}:app")
    return apps[0]
