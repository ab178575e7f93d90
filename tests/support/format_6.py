"""Lets this code begin runs in format 6, so that a test can check the rules of that format."""

from collections.abc import Generator
from contextlib import contextmanager
from unittest.mock import patch

from effactor_interpreters.durable.records import formats
from effactor_interpreters.durable.records.programs import ProgramCall


@contextmanager
def starting_in_format_6() -> Generator[None]:
    """Within this block, each new run, child, round and `Again` of this process has format 6."""
    with (
        patch.object(formats, "START_FORMAT", formats.FIRST_FORMAT),
        patch.object(ProgramCall, "with_start_format", lambda call: call),
    ):
        yield
