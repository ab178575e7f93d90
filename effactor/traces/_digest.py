"""`digest`: the fingerprint of a trace, by which runs are compared."""

from collections.abc import Iterable
from hashlib import blake2b

from effactor._internal.canonical import canonical
from effactor.traces._record import TraceRecord


def digest(records: Iterable[TraceRecord], *more: str) -> str:
    """Reduce a trace to a fingerprint.

    Args:
        records: A `Trace`, or its records.
        more: More texts to include after them, such as the canonical outcome.

    Returns:
        16 hexadecimal digits (64 bits of BLAKE2b), equal for equal records.
    """
    hasher = blake2b(digest_size=8)
    for record in records:
        line = (
            f"{record.step} {record.kind} {record.source!a} {record.target!a} "
            f"{canonical(record.subject)} {record.time!r} {record.within!a}\n"
        )
        hasher.update(line.encode("utf-8", "surrogatepass"))
    for text in more:
        hasher.update(f"{text!a}\n".encode())
    return hasher.hexdigest()
