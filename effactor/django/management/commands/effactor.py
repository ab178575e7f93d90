"""`manage.py effactor`. Django needs this module; the subcommands are in `_command`."""

import argparse
from typing import Any, override

from django.core.management import BaseCommand

from effactor._internal.arguments import import_optional


class Command(BaseCommand):
    """Passes its arguments on to effactor's own command line parser."""

    help = (
        "Run, show and repair durable workflows. The subcommands are worker, runs, ui and check, "
        'and each has its own help, as in "effactor runs --help".'
    )

    @override
    def add_arguments(self, parser: Any) -> None:
        parser.add_argument("args", metavar="SUBCOMMAND", nargs=argparse.REMAINDER)

    @override
    def handle(self, *args: Any, **options: Any) -> None:
        import_optional("manage.py effactor", "click", "click", "django")
        from effactor.cli._main import run_command
        from effactor.django._command import command

        # Drop `--settings` and `--pythonpath`. Django has already handled them, even if they come
        # after the subcommand.
        of_django = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
        of_django.add_argument("--settings")
        of_django.add_argument("--pythonpath")
        _, arguments = of_django.parse_known_args(args)
        status = run_command(command, arguments, "manage.py effactor")
        if status:
            raise SystemExit(status)
