"""The connection options of libpq, and which of their values effactor can obey.

This is the whole list of Postgres 18, and a test compares it with the installed libpq:
https://www.postgresql.org/docs/18/libpq-connect.html#LIBPQ-PARAMKEYWORDS
https://www.postgresql.org/docs/18/libpq-envars.html

asyncpg knows only some of them, and would send the others to the server as settings. An option that
protects the connection is never dropped: if asyncpg lacks it, we refuse it.

The same rules hold for an option in the URL, in a service, in its environment variable, and in
Django's `OPTIONS`. `sslrootcert=system` verifies the server with OpenSSL's file of authorities, and
`sslnegotiation=direct` needs asyncpg 0.32.
"""

import re
from typing import Final, NamedTuple


class Rule(NamedTuple):
    """How we treat one option.

    Attributes:
        variable: The environment variable from which libpq takes its default, if there is one.
        accepted: A pattern for the values that we can obey. The empty value is always accepted.
        refusal: Completes the sentence "this option ..." for the other values.
        is_for_asyncpg: Whether asyncpg gets the option as it is.
    """

    variable: str = ""
    accepted: str = ".*"
    refusal: str = ""
    is_for_asyncpg: bool = False


def _for_asyncpg(variable: str = "") -> Rule:
    return Rule(variable, is_for_asyncpg=True)


def _unsupported(variable: str, way_out: str, *, except_for: str = "") -> Rule:
    return Rule(variable, except_for, f"asks for what effactor's driver asyncpg lacks; {way_out}")


_VERIFY_SERVER: Final = (
    "to verify the server by its certificate instead, write sslmode=verify-full&sslrootcert=system"
)
_USE_PASSWORD: Final = "remove it, and log in with a password or a client certificate"  # noqa: S105
_SESSION_KINDS: Final = ("any", "read-write", "read-only", "primary", "standby", "prefer-standby")

OPTIONS: Final = {
    # destination.py obeys these.
    "service": Rule("PGSERVICE"),
    "host": Rule("PGHOST"),
    "port": Rule("PGPORT", r"[0-9]{0,5}(,[0-9]{0,5})*", "must be a number, or one for each host"),
    "dbname": Rule("PGDATABASE"),
    "user": Rule("PGUSER"),
    "options": Rule("PGOPTIONS"),
    "application_name": Rule("PGAPPNAME"),
    "fallback_application_name": Rule(),
    "connect_timeout": Rule(
        "PGCONNECT_TIMEOUT", r"-?[0-9]{1,9}(\.[0-9]+)?", "must be a number of seconds, such as 5"
    ),
    "target_session_attrs": Rule(
        "PGTARGETSESSIONATTRS",
        "|".join(_SESSION_KINDS),
        f"must be one of {', '.join(_SESSION_KINDS)}",
    ),
    # asyncpg obeys these.
    "password": _for_asyncpg("PGPASSWORD"),
    "passfile": _for_asyncpg("PGPASSFILE"),
    "sslmode": Rule(
        "PGSSLMODE",
        "disable|allow|prefer|require|verify[-_]ca|verify[-_]full",
        "must be one of disable, allow, prefer, require, verify-ca, verify-full",
        is_for_asyncpg=True,
    ),
    "sslnegotiation": _for_asyncpg("PGSSLNEGOTIATION"),
    "sslcert": _for_asyncpg("PGSSLCERT"),
    "sslkey": _for_asyncpg("PGSSLKEY"),
    "sslpassword": _for_asyncpg(),
    "sslrootcert": _for_asyncpg("PGSSLROOTCERT"),
    "sslcrl": _for_asyncpg("PGSSLCRL"),
    "ssl_min_protocol_version": _for_asyncpg("PGSSLMINPROTOCOLVERSION"),
    "ssl_max_protocol_version": _for_asyncpg("PGSSLMAXPROTOCOLVERSION"),
    "krbsrvname": _for_asyncpg("PGKRBSRVNAME"),
    "gsslib": _for_asyncpg("PGGSSLIB"),
    # These make no difference to us. Our own time limits find a dead connection, we always exchange
    # UTF-8, no supported server compresses TLS, and asyncpg speaks the oldest protocol.
    "keepalives": Rule(),
    "keepalives_idle": Rule(),
    "keepalives_interval": Rule(),
    "keepalives_count": Rule(),
    "tcp_user_timeout": Rule(),
    "client_encoding": Rule("PGCLIENTENCODING"),
    "sslcompression": Rule("PGSSLCOMPRESSION"),
    "max_protocol_version": Rule("PGMAXPROTOCOLVERSION"),
    # Of these, we accept only the values that allow what asyncpg does anyway.
    "channel_binding": _unsupported(
        "PGCHANNELBINDING", f"remove it; {_VERIFY_SERVER}", except_for="disable|prefer"
    ),
    "require_auth": _unsupported("PGREQUIREAUTH", f"remove it; {_VERIFY_SERVER}"),
    "gssencmode": _unsupported(
        "PGGSSENCMODE", "remove it, and encrypt with sslmode=", except_for="disable|prefer"
    ),
    "gssdelegation": _unsupported("PGGSSDELEGATION", "remove it", except_for="0"),
    "hostaddr": _unsupported("PGHOSTADDR", "remove it, and name the server only as the host"),
    "load_balance_hosts": _unsupported(
        "PGLOADBALANCEHOSTS", "remove it, and the hosts are tried in order", except_for="disable"
    ),
    "min_protocol_version": _unsupported("PGMINPROTOCOLVERSION", "remove it", except_for=r"3\.0"),
    "replication": _unsupported("", "remove it", except_for="(?i:0|off|no|false)"),
    "requirepeer": _unsupported(
        "PGREQUIREPEER", "remove it, and let only the server write to the folder of its socket"
    ),
    "sslcertmode": _unsupported(
        "PGSSLCERTMODE", "remove it, and choose the certificate with sslcert=", except_for="allow"
    ),
    "sslcrldir": _unsupported("PGSSLCRLDIR", "put the lists into one file, and write sslcrl="),
    "sslkeylogfile": _unsupported("", "remove it, and set the variable SSLKEYLOGFILE"),
    "sslsni": _unsupported("PGSSLSNI", "remove it", except_for="1"),
    "scram_client_key": _unsupported("", _USE_PASSWORD),
    "scram_server_key": _unsupported("", _USE_PASSWORD),
    "oauth_issuer": _unsupported("", _USE_PASSWORD),
    "oauth_client_id": _unsupported("", _USE_PASSWORD),
    "oauth_client_secret": _unsupported("", _USE_PASSWORD),
    "oauth_scope": _unsupported("", _USE_PASSWORD),
}


def check_option(where: str, name: str, value: str, source: str) -> None:
    """Raise `ValueError` if we cannot obey an option of libpq. The error omits the value."""
    rule = OPTIONS.get(name)
    if rule is not None and value and not re.fullmatch(rule.accepted, value, re.DOTALL):
        raise ValueError(f"{where}: {name} in {source} {rule.refusal}")
