"""A private Postgres on the loopback interface, from the programs that `make postgres` installs.

It needs only the standard library, because the demo uses it, too:

    python tests/support/postgres_node.py COMMAND...

runs a command with EFFACTOR_STORE=postgresql://..., and ends the server after it.
"""

import hashlib
import hmac
import os
import pwd
import shutil
import signal
import socket
import subprocess
import sys
from base64 import b64encode
from collections.abc import Generator, Iterable, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from time import monotonic, sleep
from typing import Final
from uuid import uuid4

USER: Final = "tester"
PASSWORD: Final = "open-sesame"  # noqa: S105 - of a server that lives for one test run

_SETTINGS: Final = (
    "--listen_addresses=127.0.0.1",
    "--unix_socket_directories=",
    "--fsync=off",  # the tests end processes, not the machine
    "--shared_buffers=16MB",
    "--dynamic_shared_memory_type=mmap",  # in its folder, so that nothing remains elsewhere
)
_DROP_UNUSED: Final = r"""
SELECT format('DROP DATABASE %I', datname) FROM pg_database
WHERE datname IN ({names})
    AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE datid = pg_database.oid)
\gexec
"""


def _programs() -> Path:
    """Find the folder of the server's programs; Debian keeps it out of PATH."""
    of_debian = Path("/usr/lib/postgresql").glob("*/bin/initdb")
    initdb = shutil.which("initdb") or max(of_debian, default="")
    if not initdb:
        raise FileNotFoundError("Postgres is not installed: run `make postgres`")
    return Path(initdb).resolve().parent


def _quick_secret() -> str:
    """Hash `PASSWORD` for SCRAM (RFC 5802) in one round: with 4,096, logins take most of a test."""
    salt = b"effactor"
    salted = hashlib.pbkdf2_hmac("sha256", PASSWORD.encode(), salt, 1)
    stored_key = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    server_key = hmac.digest(salted, b"Server Key", "sha256")
    salt_text, stored, server = (
        b64encode(each).decode() for each in (salt, stored_key, server_key)
    )
    return f"SCRAM-SHA-256$1:{salt_text}${stored}:{server}"


def with_search_path(url: str) -> str:
    """Turn the URL of a store into one for any driver, on which plain SQL finds our tables."""
    address, _, schema = url.partition("?schema=")
    separator = "&" if "?" in address else "?"
    return f"{address}{separator}options=-csearch_path%3D{schema or 'public,effactor'}"


class PostgresNode:
    """A server with the superuser `USER`. `new_database` gives the URL of an empty store."""

    def __init__(
        self, folder: Path, standby_of: PostgresNode | None = None, settings: Sequence[str] = ()
    ) -> None:
        """Start an empty server, or a standby of another. *settings* override the usual ones."""
        self._settings = (*_SETTINGS, *settings)
        self.programs = _programs()
        self._folder = folder
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port: Final[int] = free.getsockname()[1]
        self.url: Final = self.url_of("postgres")
        self.log: Final = folder / "postgres.log"
        self.is_up = False
        self._open = partial(subprocess.Popen[bytes], cwd=folder, start_new_session=True)
        if os.getuid() == 0:  # Postgres refuses to run as root
            nobody = pwd.getpwnam("nobody")
            user = nobody.pw_uid
            group = nobody.pw_gid
            os.chown(folder, user, group)
            self._open = partial(self._open, user=user, group=group, extra_groups=[])
        if standby_of is None:
            self._create_data()
        else:
            self._copy_data(standby_of)
        self.start()

    def _create_data(self) -> None:
        (self._folder / "password").write_text(_quick_secret(), encoding="utf-8")
        (self._folder / "password").chmod(0o644)
        options = "--auth=scram-sha-256", "--pwfile=password", "--no-sync", "--no-locale"
        command = [self.programs / "initdb", "-U", USER, "-E", "UTF8", *options, "data"]
        if self._open(command, stdout=subprocess.DEVNULL).wait():
            raise RuntimeError("initdb has failed")

    def _copy_data(self, primary: PostgresNode) -> None:
        options = "--write-recovery-conf", "--checkpoint=fast", "--no-sync", "--no-manifest"
        command = [self.programs / "pg_basebackup", "-d", primary.url, "-D", "data", *options]
        if self._open(command).wait():
            raise RuntimeError("pg_basebackup has failed")

    def url_of(self, database: str, user: str = USER, password: str = PASSWORD) -> str:
        """Return the URL of a database."""
        return f"postgresql://{user}:{password}@127.0.0.1:{self.port}/{database}"

    def new_database(self) -> str:
        """Create an empty database, and return its URL."""
        name = f"test_{uuid4().hex[:12]}"
        # The default strategy logs each page of the template, which takes twice as long.
        self.sql(f"CREATE DATABASE {name} STRATEGY FILE_COPY")
        return self.url_of(name)

    def drop_databases(self, urls: Iterable[str]) -> None:
        """Drop databases of `new_database`, except those to which somebody is still connected."""
        names = ", ".join(f"'{url.rpartition('/')[2]}'" for url in urls)
        self.run_script(_DROP_UNUSED.format(names=names), self.url)

    def new_schema(self) -> str:
        """Create an empty schema, which is much quicker, and return a URL that uses it."""
        name = f"test_{uuid4().hex[:12]}"
        self.sql(f"CREATE SCHEMA {name}")
        return f"{self.url}?schema={name}"

    def sql(self, statement: str, url: str | None = None) -> list[str]:
        """Run a statement, and return its rows, with | between their values."""
        address = with_search_path(url or self.url)
        command = [str(self.programs / "psql"), "-XAtq", "-c", statement, address]
        return subprocess.check_output(command, text=True).splitlines()

    def dump(self, url: str) -> str:
        """Return a database as plain SQL, without the settings and commands of one version."""
        command = [str(self.programs / "pg_dump"), "--inserts", "--no-owner", "--no-acl", url]
        lines = subprocess.check_output(command, text=True).splitlines(keepends=True)
        left_out = ("--", "SET ", "\\restrict", "\\unrestrict")
        return "".join(line for line in lines if not line.startswith(left_out))

    def run_script(self, script: str, url: str) -> str:
        """Give a script to psql, which continues after an error; return its error output."""
        command = [str(self.programs / "psql"), "-Xq", url]
        return subprocess.run(
            command, input=script, capture_output=True, text=True, check=True
        ).stderr

    def start(self) -> None:
        """Start it with the data that it had, and wait until it serves."""
        command = [str(self.programs / "postgres"), "-D", "data", "-p", str(self.port)]
        command += self._settings
        with self.log.open("wb") as log:
            self.process = self._open(command, stdout=log, stderr=log)
        # The pipe closes when this process ends, even by kill -9.
        pid = self.process.pid
        self._guard = subprocess.Popen(
            ["/bin/sh", "-c", f"read _; kill -QUIT {pid}; kill -CONT {pid}"],
            stdin=subprocess.PIPE,
            start_new_session=True,
        )
        self.is_up = True
        deadline = monotonic() + 120
        while True:
            output = self.log.read_text(encoding="utf-8")
            if "ready to accept" in output:  # a standby continues with "read-only connections"
                return
            if self.process.poll() is not None or monotonic() > deadline:
                self.stop()
                raise RuntimeError(f"Postgres has not started:\n{output}")
            sleep(0.02)

    def stop(self) -> None:
        """End it and its children at once; the next start recovers as after a crash."""
        self.is_up = False
        self.resume()
        self.process.send_signal(signal.SIGQUIT)
        self.process.wait()
        self._guard.kill()
        self._guard.communicate()

    def pause(self) -> None:
        """Let it keep its connections and answer nothing."""
        self._signal_all(signal.SIGSTOP)

    def resume(self) -> None:
        """End the pause."""
        self._signal_all(signal.SIGCONT)

    def _signal_all(self, number: int) -> None:
        # Each child has a process group of its own.
        self.process.send_signal(number)
        for status in Path("/proc").glob("[0-9]*/status"):
            with suppress(OSError):  # it has ended meanwhile
                if b"\nPPid:\t%d\n" % self.process.pid in status.read_bytes():
                    os.kill(int(status.parent.name), number)


@contextmanager
def new_postgres(
    standby_of: PostgresNode | None = None, settings: Sequence[str] = ()
) -> Generator[PostgresNode]:
    """Use a new server, with its data in a temporary folder."""
    with TemporaryDirectory(prefix="postgres") as folder:
        node = PostgresNode(Path(folder), standby_of, settings)
        try:
            yield node
        finally:
            if node.is_up:
                node.stop()


if __name__ == "__main__":
    with new_postgres() as server:
        sys.exit(subprocess.call(sys.argv[1:], env={**os.environ, "EFFACTOR_STORE": server.url}))


class Role:
    """A user of Postgres that may have only some connections."""

    def __init__(self, server: PostgresNode, connections: int) -> None:
        self._server = server
        self._name = f"role_{uuid4().hex[:12]}"
        server.sql(
            f"CREATE ROLE {self._name} LOGIN PASSWORD 'p' CONNECTION LIMIT {connections};"
            f"CREATE SCHEMA AUTHORIZATION {self._name}"
        )
        self.url = server.url_of("postgres", self._name, "p") + f"?schema={self._name}"

    def sessions(self) -> list[str]:
        sql = f"SELECT pid FROM pg_stat_activity WHERE usename = '{self._name}'"  # noqa: S608
        return self._server.sql(sql)
