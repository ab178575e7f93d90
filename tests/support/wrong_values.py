"""The values with which the tests damage a column of a row."""

from typing import Final

FORGED_JSON: Final = (
    "[1]",
    '{"stored":1,"found":2,"position":3}',
    '{"begun":[{"position":"0","kind":"step","name":5}],"cancelled":7}',
    '{"set_aside":{"x":"y"}}',
    r'[["0","timer","\ud800",-1e999],[[],1,2,"x"]]',
    '[0,1,"x"]',
    "[" * 5_000,
)
OF_ANY_TYPE: Final = ("'x'", "x'ff'", "CAST(x'ff' AS text)")
"""Only SQLite stores these in any column."""


def wrong_values(where: str, column_type: str) -> list[str]:
    """List the wrong values, as SQL, that the database at *where* stores in such a column."""
    is_postgres = "://" in where
    infinite = ["'NaN'", "'-Infinity'"] if is_postgres else ["9e999", "-9e999"]
    by_type = {
        "text": ["''", "'x'", *(f"'{text}'" for text in FORGED_JSON)],
        "bigint": ["-1", str(2**63 - 1)],
        "float8": ["1e300", *infinite],
    }
    values = ["NULL", *by_type.get(column_type, ()), *(() if is_postgres else OF_ANY_TYPE)]
    return list(dict.fromkeys(values))
