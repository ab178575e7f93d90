"""`Destination`: the database to which a URL leads, and all that we need to log in there.

As in libpq, an option comes from the URL, or else from its service, or else from the environment.
See `conninfo_add_defaults` and `parseServiceInfo` in
https://github.com/postgres/postgres/blob/REL_18_STABLE/src/interfaces/libpq/fe-connect.c
We look for a service in `PGSERVICEFILE` or `~/.pg_service.conf`, and then in `PGSYSCONFDIR`.

Rejected: handing the URL to asyncpg. It prefers the part before the `?` to an option, takes an
empty path for a name, and ignores `PGSERVICE` and a missing service. So it reaches other databases.
"""

import getpass
import os
import ssl
import sys
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple, final

from effactor_interpreters.storage.postgres.options import OPTIONS, check_option
from effactor_interpreters.storage.postgres.url import PostgresUrl, host_entries

DEFAULT_PORT: Final = "5432"


class Host(NamedTuple):
    """A server's name, its address, or the folder of its Unix socket; and its port.

    Without a name, asyncpg tries the usual folders of sockets, and then localhost. In contrast,
    libpq tries only one folder.
    """

    name: str
    port: int


@final
@dataclass(frozen=True)
class Destination:
    """A URL, completed by its service and the environment.

    Attributes:
        options: The options of libpq and the settings of the server that are not empty.
    """

    hosts: tuple[Host, ...]
    database: str
    user: str = field(repr=False)
    options: Mapping[str, str] = field(repr=False)

    @property
    def name(self) -> str:
        """Identifies the database in messages."""
        hosts = ", ".join(f"{name or 'this machine'} port {port}" for name, port in self.hosts)
        return f"the database {self.database} on {hosts}"

    @property
    def connect_timeout(self) -> float | None:
        """The seconds for each host. libpq has no limit for 0 or less, and we have our usual."""
        return max(float(self.options.get("connect_timeout", 0)), 0) or None


def destination_of(where: str, url: PostgresUrl) -> Destination:
    """Find out where libpq would connect to. Raise `ValueError` if we cannot do the same."""
    in_url = url.options()
    service = in_url.get("service", os.environ.get("PGSERVICE"))
    in_service = _find_service(where, service) if service else {}
    return completed(where, in_url, in_service)


def completed(where: str, in_url: Mapping[str, str], in_service: Mapping[str, str]) -> Destination:
    """Combine the options of a URL and of its service with the environment."""
    variables = {name: rule.variable for name, rule in OPTIONS.items() if rule.variable}
    sources = {name: variable for name, variable in variables.items() if variable in os.environ}
    values = {name: os.environ[variable] for name, variable in sources.items()}
    if os.environ.get("PGREQUIRESSL", "").startswith("1"):
        values.setdefault("sslmode", "require")
    for source, given in (("the service file", in_service), ("the URL", in_url)):
        values.update(given)
        sources.update(dict.fromkeys(given, source))
    for name, source in sources.items():
        check_option(where, name, values[name], source)
    options = {name: value for name, value in values.items() if value}
    if options.get("sslrootcert") == "system":
        options |= _trust_system(where, options.get("sslmode", "verify-full"))
    user = options.get("user") or _user_of_process(where)
    return Destination(
        hosts=_hosts_of(where, options.get("host", ""), options.get("port", "")),
        database=options.get("dbname", user),
        user=user,
        options=options,
    )


def _hosts_of(where: str, host_list: str, port_list: str) -> tuple[Host, ...]:
    entries = host_entries(host_list)
    has_empty_entry = not all(entry.name for entry in entries)
    # For an empty host asyncpg would use PGHOST, and libpq would not.
    if has_empty_entry and (len(entries) > 1 or os.environ.get("PGHOST")):
        raise ValueError(
            f"{where}: the list of hosts in the URL, or in PGHOST, has an empty entry; name the "
            "host, or remove the extra comma"
        )
    ports = port_list.split(",")
    if len(ports) == 1:
        ports *= len(entries)
    if len(ports) != len(entries):
        raise ValueError(
            f"{where}: the URL, its service and PGPORT give {len(ports)} ports for {len(entries)} "
            "hosts; name one port, or one for each host"
        )
    return tuple(
        Host(entry.name, int(entry.port or port or DEFAULT_PORT))
        for entry, port in zip(entries, ports, strict=True)
    )


def _trust_system(where: str, sslmode: str) -> dict[str, str]:
    """Return the options that mean `sslrootcert=system` to asyncpg."""
    if sslmode != "verify-full":
        raise ValueError(
            f"{where}: sslrootcert=system needs sslmode=verify-full, because anybody can get a "
            "certificate from those authorities; write that mode"
        )
    file = ssl.get_default_verify_paths().cafile
    if not file:
        raise ValueError(
            f"{where}: sslrootcert=system needs a file of trusted authorities, and OpenSSL has "
            "none here; name such a file in sslrootcert=, or in the variable SSL_CERT_FILE"
        )
    return {"sslmode": sslmode, "sslrootcert": file}


def _user_of_process(where: str) -> str:
    if sys.platform != "win32":
        import pwd

        with suppress(KeyError):  # libpq ignores the variable USER, which `getpass` prefers
            return pwd.getpwuid(os.geteuid()).pw_name
    try:
        return getpass.getuser()
    except OSError:
        raise ValueError(f"{where}: this process has no user name; write one in the URL") from None


# ---------------------------------------------------------------- service files


def user_service_file() -> Path:
    """Return the path of the user's service file, which need not exist."""
    home = Path(os.path.expanduser("~"))  # noqa: PTH111 - `Path.home` raises if there is none
    if sys.platform == "win32":
        home = Path(os.environ.get("APPDATA", home), "postgresql")
    return Path(os.environ.get("PGSERVICEFILE") or home / ".pg_service.conf")


def _find_service(where: str, service: str) -> dict[str, str]:
    files = [user_service_file()]
    if folder := os.environ.get("PGSYSCONFDIR"):
        files.append(Path(folder, "pg_service.conf"))
    for file in files:
        if (options := read_service(where, file, service)) is not None:
            return options
    raise ValueError(
        f"{where}: the service {service!r} of the URL or of PGSERVICE is not in "
        f"{' or '.join(map(str, files))}; set PGSERVICEFILE to the file that defines it"
    )


def read_service(where: str, file: Path, service: str) -> dict[str, str] | None:
    """Return the options of a service, or None if the file is missing or lacks the service.

    `configparser` would not do: for libpq an indented line is no continuation, and the first of two
    sections or values wins.
    """
    try:
        text = file.read_text(encoding="utf-8-sig", errors="surrogateescape")
    except FileNotFoundError, NotADirectoryError:
        return None
    except OSError as error:
        raise ValueError(
            f"{where}: the service file {file} cannot be read: {error.strerror}"
        ) from None
    options: dict[str, str] | None = None
    for number, line in enumerate(map(str.strip, text.split("\n")), 1):
        if options is None:
            if line.startswith(f"[{service}]"):
                options = {}
        elif line.startswith("["):
            break
        elif line and not line.startswith(("#", ";")):
            name, equals, value = map(str.strip, line.partition("="))
            if not equals or name not in OPTIONS or name == "service":
                raise ValueError(
                    f"{where}: line {number} of {file} must set an option of libpq, as in "
                    "dbname=shop; effactor supports no LDAP lookup there"
                )
            options.setdefault(name, value)
    return options
