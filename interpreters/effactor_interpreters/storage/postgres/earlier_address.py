"""Where version 0.1 has put the store of a URL, if that is not where libpq connects to.

That version let asyncpg read the URL. A service with such a URL must not start on other tables,
so `PostgresDatabase` looks at both places. These are the rules of `_parse_connect_dsn_and_args` in
https://github.com/MagicStack/asyncpg/blob/v0.32.0/asyncpg/connect_utils.py
"""

import getpass
import os
from contextlib import suppress

from effactor_interpreters.storage.postgres.destination import (
    DEFAULT_PORT,
    Destination,
    completed,
    read_service,
    user_service_file,
)
from effactor_interpreters.storage.postgres.url import PostgresUrl, host_entries


def earlier_destination(url: PostgresUrl, destination: Destination) -> Destination | None:
    """Return the earlier database. Return None if it is *destination*, or there was none."""
    try:
        earlier = _read_as_asyncpg(url)
    except ValueError:
        return None
    is_same = earlier.hosts == destination.hosts and earlier.database == destination.database
    return None if is_same else earlier


def _read_as_asyncpg(url: PostgresUrl) -> Destination:
    address = dict(url.address)
    query = {name: value.replace("+", " ") for name, value in url.query if value}
    if "options" in query:
        query["options"] = url.options()["options"]  # `PostgresUrl` has decoded it in that way
    in_url = query | address
    if url.ends_in_slash:
        in_url["dbname"] = ""  # the server then takes the name of the user
    # The port was settled as soon as the host was known.
    if "host" in address:
        in_url["port"] = _ports_before_path(address["host"], address.get("port", ""))
    elif "host" in query:
        in_url.setdefault("port", os.environ.get("PGPORT", ""))
    in_service: dict[str, str] = {}
    if "service" in query:
        in_service = read_service("", user_service_file(), query["service"]) or {}
    if not any(("user" in in_url, "user" in in_service, os.environ.get("PGUSER"))):
        with suppress(OSError):
            in_url["user"] = getpass.getuser()
    return completed("", in_url, in_service)


def _ports_before_path(hosts: str, ports: str) -> str:
    """Give each host without a port that of `PGPORT`, which libpq ignores for a list of hosts."""
    defaults = (os.environ.get("PGPORT") or DEFAULT_PORT).split(",")
    if len(defaults) == 1:
        defaults *= len(host_entries(hosts))
    pairs = zip(ports.split(","), defaults, strict=True)
    return ",".join(port or default for port, default in pairs)
