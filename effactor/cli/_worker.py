"""`effactor worker`: run the agents, tasks and timers of an app, until SIGTERM or Ctrl-C."""

from __future__ import annotations

import asyncio

import click

from effactor.cli._exit_status import FINE
from effactor.cli._log import level_option, show_log
from effactor.cli._progress import progress
from effactor.cli._targets import load, load_module
from effactor.cli._wrong_input import WrongInput
from effactor.stream_agents._app import App


@click.command
@click.argument("target", metavar="MODULE[:APP]")
@level_option
def worker(target: str, level: str) -> int:
    """Run the agents, tasks and timers of an app.

    APP is the name of an App in the module. It can be left out if the module has only one App.

    \b
    effactor worker examples.agent -l info

    Ctrl-C or SIGTERM starts a graceful shutdown: the agents finish their current events. A second
    signal stops the worker at once.
    """  # noqa: D301 - \b is click's mark for lines to keep
    show_log(level)
    app = _app_of(target)
    with progress(f"{app.id}: events", None) as show:
        asyncio.run(app.serve(show))
    return FINE


def _app_of(target: str) -> App:
    """Return the app that the user named, or the only one of a module."""
    if ":" in target:
        found = [load(target).value]
    else:
        found = [each for each in vars(load_module(target)).values() if isinstance(each, App)]
    if len(found) != 1 or not isinstance(found[0], App):
        module = target.partition(":")[0]
        raise WrongInput(f"{target} must have exactly one App; name the App, such as {module}:app")
    return found[0]
