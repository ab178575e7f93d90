"""`WrongInput`: the error for an argument that names nothing, or something that cannot be used."""

from __future__ import annotations

import click

from effactor.cli._exit_status import WRONG_INPUT


class WrongInput(click.ClickException):
    """What the user gave cannot be used; the message says why, in one line."""

    exit_code = WRONG_INPUT
