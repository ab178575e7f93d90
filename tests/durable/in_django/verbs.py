"""Apply the verbs of an operator inside of the project. test_project.py calls this in a shell."""

import asyncio
import io
from contextlib import redirect_stderr, redirect_stdout

from django.core.management import call_command
from operator_situations import (
    Answer,
    Case,
    answer_of_command,
    answer_of_method,
    fill,
    wrong_answers,
)

from effactor.django import _project, durable


def ask_client(verb: str, run: str) -> Answer:
    return answer_of_method(getattr(durable, verb), run)


def ask_command(verb: str, run: str) -> Answer:
    output = io.StringIO()
    status = 0
    with redirect_stdout(output), redirect_stderr(output):
        try:
            call_command("effactor", "runs", verb, run, "--yes")
        except SystemExit as end:
            status = int(str(end.code))
    return answer_of_command(status, output.getvalue())


def wrong_answers_of(way: str) -> list[tuple[Case, Answer]]:
    asyncio.run(fill(_project.address_of_runs()))
    return wrong_answers(ask_client if way == "client" else ask_command)
