"""A private Postgres whose crash loses each commit that has not waited for the disk.

Such a commit is only in the server's shared memory, until the WAL writer or a later commit that
does wait writes it out. So we stop the WAL writer, and kill it later. The server then ends all its
other processes at once, and its next start recovers from what was written.
See https://www.postgresql.org/docs/current/wal-async-commit.html.
"""

import os
import signal
from collections.abc import Generator
from contextlib import contextmanager
from typing import Final

from postgres_node import PostgresNode, new_postgres
from waiting import TIMEOUT, block_until

_SETTINGS: Final = (
    "--restart_after_crash=off",
    # Each of the following would otherwise write the log at some moment.
    "--autovacuum=off",
    "--bgwriter_lru_maxpages=0",
    "--checkpoint_timeout=1d",
    "--wal_buffers=16MB",
)
_OF_WAL_WRITER: Final = "FROM pg_stat_activity WHERE backend_type = 'walwriter'"


class CrashingPostgres:
    def __init__(self, node: PostgresNode) -> None:
        self.node = node
        self._wal_writer = self._stop_wal_writer()

    def flush(self) -> None:
        """Let all commits so far survive a crash."""
        self.node.sql("CHECKPOINT")

    def crash(self) -> None:
        """Crash the server, and wait until it has recovered."""
        os.kill(self._wal_writer, signal.SIGKILL)
        self.node.process.wait(TIMEOUT)
        self.node.stop()
        self.node.start()
        self._wal_writer = self._stop_wal_writer()

    def _stop_wal_writer(self) -> int:
        block_until(lambda: self.node.sql(f"SELECT pid {_OF_WAL_WRITER}"), "the WAL writer runs")
        [pid] = map(int, self.node.sql(f"SELECT pid {_OF_WAL_WRITER}"))

        def stop_if_idle() -> bool:
            os.kill(pid, signal.SIGSTOP)
            if self.node.sql(f"SELECT wait_event {_OF_WAL_WRITER}") == ["WalWriterMain"]:
                return True
            os.kill(pid, signal.SIGCONT)  # it may hold a lock that each commit needs
            return False

        block_until(stop_if_idle, "the WAL writer is idle")
        return pid


@contextmanager
def new_crashing_postgres() -> Generator[CrashingPostgres]:
    with new_postgres(settings=_SETTINGS) as node:
        yield CrashingPostgres(node)
