"""The SQLSTATE error codes that we tell apart, and how to find the code in a driver's error."""

from typing import Final, cast

NO_TABLE: Final = "42P01"
"""The SQLSTATE error code for "undefined table"."""
READ_ONLY: Final = "25006"
"""The SQLSTATE error code with which a standby refuses to write or to listen."""
NO_COLUMN: Final = "42703"
NO_PRIVILEGE: Final = "42501"
NO_DATABASE: Final = "3D000"
UNSUPPORTED_CHARACTER: Final = "22P05"
# SQLSTATE prefixes which mean that the connection is gone: network error, shutdown, idle timeout.
CONNECTION_ENDED: Final = ("08", "57P", "25P03")
# SQLSTATE prefixes that are worth a retry: conflict or deadlock, lack of resources, cancellation.
TRANSIENT: Final = ("40", "53", "57")
# SQLSTATE prefixes which blame the data: a bad value, a violated constraint, an exceeded size.
BAD_DATA: Final = ("22", "23", "54")


def sqlstate_of(error: BaseException | None) -> str | None:
    """Return the SQLSTATE code of an asyncpg, psycopg, psycopg2 or pg8000 error, if it has one."""
    if error is not None and type(error).__module__.startswith("pg8000."):
        # Its first argument has the fields of the server's message, by their letters:
        # https://www.postgresql.org/docs/current/protocol-error-fields.html
        fields = error.args[0] if error.args else None
        return cast("dict[str, str]", fields).get("C") if isinstance(fields, dict) else None
    return getattr(error, "sqlstate", None) or getattr(error, "pgcode", None)
