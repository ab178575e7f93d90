"""A private PgBouncer on the loopback interface, which `make pgbouncer` installs."""

import os
import re
import shutil
import socket
import subprocess
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path
from time import monotonic, sleep
from typing import Final

from postgres_node import PASSWORD, USER, PostgresNode

_CONFIGURATION: Final = """
[databases]
* = host=127.0.0.1 port={server_port} user={user} password={password}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = any
admin_users = {user}
pool_mode = transaction
server_login_retry = 0.2
max_client_conn = 500
"""


@contextmanager
def behind_pgbouncer(server: PostgresNode, url: str, folder: Path) -> Generator[str]:
    """Give a URL of the same database, on which each transaction may get another session."""
    program = shutil.which("pgbouncer") or shutil.which("pgbouncer", path="/usr/sbin")
    if program is None:
        raise FileNotFoundError("PgBouncer is not installed: run `make pgbouncer`")
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    text = _CONFIGURATION.format(server_port=server.port, user=USER, password=PASSWORD, port=port)
    configuration = folder / "pgbouncer.ini"
    configuration.write_text(text, encoding="utf-8")
    as_user = ["--user=nobody"] if os.getuid() == 0 else []  # it refuses to run as root
    # The pipe closes when this process ends, even by kill -9.
    guarded = ["/bin/sh", "-c", '"$@" & read _; kill -KILL $!; wait', "sh"]
    log_path = folder / "pgbouncer.log"
    with (
        log_path.open("wb") as log,
        subprocess.Popen(
            [*guarded, program, *as_user, configuration], stdin=subprocess.PIPE, stderr=log
        ),
    ):
        deadline = monotonic() + 60
        while "process up" not in (output := log_path.read_text(encoding="utf-8")):
            if "FATAL" in output or monotonic() > deadline:
                raise RuntimeError(f"PgBouncer has not started:\n{output}")
            sleep(0.02)
        yield url.replace(f":{server.port}/", f":{port}/") + "?prepared_statements=off"


def redirect_pgbouncer(folder: Path, old: PostgresNode, new: PostgresNode) -> None:
    """Let the PgBouncer of a folder use another server. The folder must be open to all users."""
    configuration = folder / "pgbouncer.ini"
    text = configuration.read_text(encoding="utf-8")
    configuration.write_text(text.replace(f"port={old.port} ", f"port={new.port} "), "utf-8")
    [port] = re.findall(r"listen_port = (\d+)", text)
    errors = new.run_script("RELOAD;", f"postgresql://{USER}@127.0.0.1:{port}/pgbouncer")
    assert not errors, errors
