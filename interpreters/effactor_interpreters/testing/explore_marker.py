"""`ExploredItem`: replaces pytest's `setup` and `runtest` for a test that is simulated.

The fixtures that all schedules share are created as usual, and then the test is explored. A trio
test runs normally instead, so that a module-level mark can be used with anyio tests.

Invariant: `reset` is called before each run, and only while this process has locked the databases.
"""

from contextlib import ExitStack

import pytest

from effactor_interpreters.simulation.choices.servers import NO_SERVERS, real_servers
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.server_setup import claim, prepare
from effactor_interpreters.testing.scenario_runs import ItemSearch
from effactor_interpreters.testing.scenarios import (
    is_for_trio,
    server_options_of,
    set_up_as_usual,
    set_up_shared,
    shared_async_fixtures,
)
from effactor_interpreters.testing.server_options import ServerOptions
from effactor_interpreters.testing.session_summary import Finding
from effactor_interpreters.testing.shared_loops import SharedLoopWatch
from effactor_interpreters.testing.stash_keys import SERVER_OPTIONS


class ExploredItem:
    """A test that the simulator runs many times, each time with a different order of events.

    Args:
        finding: The object in which the results are stored for pytest's report.
    """

    def __init__(self, item: pytest.Function, finding: Finding) -> None:
        self._item = item
        self._finding = finding
        self._token: str | None = item.config.getoption("effactor_replay")
        self._server_options = ServerOptions()
        self._servers = NO_SERVERS
        self._unusable_server = ""
        self._is_for_trio = False

    def set_up(self) -> None:
        """Create the fixtures that all runs of the test share, and lock the test's databases."""
        __tracebackhide__ = True
        item = self._item
        self._is_for_trio = is_for_trio(item)
        set_up_shared(item)
        self._server_options = server_options_of(item)
        item.stash[SERVER_OPTIONS] = self._server_options
        try:
            self._claim_servers()
        except (TypeError, ValueError, ConnectionError) as error:
            # `run` reports this error, so that it counts as a test failure and not as a setup
            # error.
            self._unusable_server = str(error)
            return
        if self._is_for_trio:
            self._reset()
            set_up_as_usual(item)

    def run(self) -> None:
        """Run the test. If it fails under some schedule, raise the exception from that run."""
        __tracebackhide__ = True
        if self._unusable_server:
            pytest.fail(self._unusable_server, pytrace=False)
        if self._is_for_trio:
            self._finding.notes.append("the tests for trio ran as usual, and were not explored")
            type(self._item).runtest(self._item)
        elif self._token is not None:
            self._search().replay_token(self._token)
        else:
            self._search().run()

    def _claim_servers(self) -> None:
        """Lock the databases until the test ends, so that no other pytest worker resets them."""
        options = self._server_options
        self._servers = real_servers("effactor", options.urls, options.reset)
        closing = ExitStack()
        self._item.addfinalizer(closing.close)
        claim(self._servers, closing)

    def _reset(self) -> None:
        if self._servers.reset is not None:
            # `guarded()` installs the simulator's patches of the database drivers. An async `reset`
            # function needs them, because it runs on a separate event loop.
            with guarded():
                prepare(self._servers)

    def _search(self) -> ItemSearch:
        watch = SharedLoopWatch(shared_async_fixtures(self._item))
        return ItemSearch(self._item, self._finding, self._server_options, watch)
