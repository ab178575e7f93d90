"""`RunState`: track logged errors, mocks and users while two recorded requests are resent."""

import logging
import sys
from typing import TYPE_CHECKING, NamedTuple
from unittest.mock import Mock

from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.testing.races.capture import django_support
from effactor_interpreters.testing.races.capture.mock_answers import (
    rewound,
    use_answers,
    watch_mocks,
)
from effactor_interpreters.testing.races.capture.own_connections import current_request
from effactor_interpreters.testing.races.racing.owners import StatementOwners, watch_endpoints

if TYPE_CHECKING:
    from effactor_interpreters.testing.races.racing.pairs import Start
    from effactor_interpreters.testing.races.racing.workers import TwoWorkers


class LoggedError(NamedTuple):
    """A logged exception. *request* is the index of the request that logged it, if known."""

    request: int | None
    error: Exception


class RunState:
    """The state of the current run. A process reuses one instance, and resets it for each run.

    Attributes:
        errors: The logged exceptions. When a framework answers 500, the log is the only place where
            we can see the exception.
        owners: Which endpoint or middleware sent each statement.
        workers: The two workers, unless the requests share one event loop.
    """

    def __init__(self) -> None:
        self.errors: list[LoggedError] = []
        self.owners: StatementOwners = StatementOwners(())
        self.workers: TwoWorkers | None = None

    def install(self, patches: Patches) -> None:
        """Patch logging, mocks and the web frameworks for the rest of the process."""
        patches.put(logging.Logger, "handle", self._on_log_record)
        # Always enable warnings and errors. Many test suites disable logging, which would hide
        # crashes from us. We need to patch `Logger` for as long as a disabled logger drops records
        # before any handler sees them:
        # https://github.com/python/cpython/blob/v3.14.8/Lib/logging/__init__.py
        patches.put(logging.Logger, "isEnabledFor", staticmethod(logging.WARNING.__le__))
        watch_endpoints(patches, self._on_endpoint)
        watch_mocks(patches, self._before_mock_call)
        django_support.intercept_users(patches, self._user_for_request)

    def reset(self, start: Start) -> None:
        """Clear the state, and prepare for a new run of the two requests in *start*."""
        self.errors = []
        self.owners = StatementOwners([each.sent.route for each in start])
        self._credentials = [each.sent.content.credentials for each in start]
        own, other = (each.mock_answers.value for each in start)
        # If a request has no saved results for a mock, use the other request's results. This is
        # needed if the application rejected the request in the original test. When resent, the
        # request may be accepted, and reach mocks that it never called before.
        self._answers = [rewound(other | own), rewound(own | other)]

    def _on_log_record(self, record: logging.LogRecord) -> None:
        # A workflow that fails with an error that it has named logs a warning with a traceback.
        if record.name == "effactor.durable" and record.levelno < logging.ERROR:
            return
        error = record.exc_info[1] if record.exc_info else None
        if error is None and record.levelno >= logging.ERROR:
            error = sys.exception()
        if isinstance(error, Exception):
            self.errors.append(LoggedError(current_request(), error))

    def _on_endpoint(self) -> None:
        request = current_request()
        if request is not None:
            self.owners.on_endpoint(request)

    def _before_mock_call(self, mock: Mock) -> None:
        request = current_request()
        if request is not None:
            use_answers(self._answers[request], mock)

    def _user_for_request(self, found: object) -> object:
        request = current_request()
        if request is None:
            return found
        credentials = self._credentials[request]
        if credentials.is_borrowed and credentials.username:
            return django_support.load_user(credentials.username)
        return found
