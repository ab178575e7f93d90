"""Encode and decode tokens. A token is one line of text from which a run can be replayed.

A token is `ef6:` followed by these fields in base64: order and delivery, jitter, maximum delay, the
latency if there is one, fingerprints of the scenario's name and of the program, seed, deviations,
faults, checksum.

A deviation is stored as its distance from the previous deviation, the chosen index, and the
identity hashes of the chosen and the default event. A fault is stored with its kind and target, so
that it can be replayed without the fault plan. So a token grows only with the number of deviations
and faults, and does not depend on hash seeds, addresses or source text.

Other formats are refused. A later release may add fields before the checksum, which this release
ignores.
"""

import base64
import re
import zlib
from dataclasses import dataclass, field, replace
from io import BytesIO
from typing import Final, get_args

from effactor._internal.quoting import quoted
from effactor.faults._fault import RECORDED_KINDS, check_clock
from effactor_interpreters.simulation.choices.conditions import (
    TASK_ORDERS,
    Conditions,
    checked_latency,
)
from effactor_interpreters.simulation.choices.script import (
    IDENTITY_BYTES,
    Deviation,
    FaultPlace,
    RecordedFault,
    Script,
)
from effactor_interpreters.simulation.errors import BadToken
from effactor_interpreters.simulation.events.in_flight import DELIVERIES

_FORMAT: Final = 6
PREFIX: Final = f"ef{_FORMAT}:"
_JITTER_SCALE: Final = 1000
"""Tokens store the jitter as an integer, in thousandths."""
_HAS_LATENCY: Final = 4
"""The bit of the first byte that announces a latency."""
_PLACES: Final[tuple[FaultPlace, ...]] = get_args(FaultPlace)

SEED_BITS: Final = 1024
"""The largest valid seed is `2**SEED_BITS`."""

_NUMBER_BYTES: Final = 150
"""The maximum length of an encoded number.

This is enough for any seed, and for any float number of seconds converted to nanoseconds.
"""

_MAX_FAULTS: Final = 1_000
"""The maximum number of faults in a token, because replay time is quadratic in that number.

Messages that are dropped or duplicated between steps don't count. They are cheap to replay, and a
run without a fault budget has many of them.
"""

_CHECKSUM_BYTES: Final = 2


@dataclass(frozen=True, slots=True)
class Recording:
    """The contents of a token.

    Attributes:
        scenario: The name of the scenario or program.
        seed: The seed for the program's random numbers.
        conditions: The run's conditions, except for the faults, which are in the script.
        script: The run's deviations and faults.
        program: A fingerprint of what the programs and actors did. See `RecordedChoices.program`.
    """

    scenario: str
    seed: int
    conditions: Conditions
    script: Script = field(default_factory=Script)
    program: int = 0

    def encode(self) -> str:
        data = bytearray()
        had = self.conditions
        delivery = DELIVERIES.index(had.delivery)
        # Pack the order and the delivery into one byte. `_read` separates them with `divmod`.
        first = TASK_ORDERS.index(had.order) + len(TASK_ORDERS) * delivery
        _varint(data, first if had.latency is None else first | _HAS_LATENCY)
        _varint(data, round(had.jitter * _JITTER_SCALE))
        # Store seconds as text, which keeps the float exact and can represent `inf`.
        for seconds in (had.max_delay, *(had.latency or ())):
            _text(data, repr(seconds).removesuffix(".0"))
        data += _short(self.scenario).to_bytes(2, "big") + self.program.to_bytes(2, "big")
        _varint(data, self.seed)
        _varint(data, len(self.script.deviations))
        last = -1
        for each in self.script.deviations:
            _varint(data, each.position - last - 1)
            _varint(data, each.index)
            # Varints are unsigned, but this difference is never negative: `at` counts all earlier
            # events, and `position` counts only those that involved a choice.
            _varint(data, each.at - each.position)
            for identity in (each.event, each.default):
                data += identity.to_bytes(IDENTITY_BYTES, "big")
            last = each.position
        _varint(data, len(self.script.faults))
        for fault in self.script.faults:
            _varint(data, RECORDED_KINDS.index(fault.kind))
            _varint(data, _PLACES.index(fault.place) + len(_PLACES) * fault.is_exempt)
            # Add 1 to `lasting`, because it is -1 for a permanent fault and varints are unsigned.
            numbers = fault.at, fault.events, fault.message, fault.lasting + 1, fault.default
            for number in numbers:
                _varint(data, number)
            _text(data, fault.target)
            _text(data, fault.encode_parameters())
        data += _checksum(data)
        return PREFIX + base64.urlsafe_b64encode(bytes(data)).decode().rstrip("=")


def _checksum(data: bytes | bytearray) -> bytes:
    return zlib.crc32(data).to_bytes(4, "big")[:_CHECKSUM_BYTES]


def _short(text: str) -> int:
    return zlib.crc32(text.encode()) & 0xFFFF


def is_of_later_release(token: str) -> bool:
    """Return whether a token has a newer format than this release can read."""
    prefix = re.match(r"ef([0-9]{1,4}):", token)
    return prefix is not None and int(prefix[1]) > _FORMAT


def decode(token: str, scenario: str | None, *, is_command_line: bool = False) -> Recording:
    """Decode a token.

    Args:
        scenario: The name of the scenario that the token must belong to. None skips that check.
        is_command_line: Whether errors name options of `effactor replay` instead of arguments.
    """
    is_text = isinstance(token, str)  # pyright: ignore[reportUnnecessaryIsInstance]
    if is_text and is_of_later_release(token):
        reason = f"a later version of effactor has written it, and this version reads {PREFIX!r}"
        raise BadToken(token, f"{reason}; upgrade effactor")
    if not is_text or not token.startswith(PREFIX):
        raise BadToken(token if is_text else quoted(token), f"a token starts with {PREFIX!r}")
    text = token[len(PREFIX) :].rstrip()
    try:
        # `encode` has stripped the padding.
        data = base64.b64decode(text + "=" * (-len(text) % 4), altchars=b"-_", validate=True)
        content = data[:-_CHECKSUM_BYTES]
        if _checksum(content) != data[-_CHECKSUM_BYTES:]:
            raise ValueError
        written = _read(_TokenReader(content), scenario)
    except IndexError, OverflowError, ValueError:
        raise BadToken(token, "it is damaged; copy the complete token") from None
    if written is None:
        reason = f"it does not belong to the scenario {scenario!r}"
        option = "--guided" if is_command_line else 'mode="guided"'
        raise BadToken(token, f"{reason}; if the scenario was renamed, replay with {option}")
    cheap = {("drop", "step"), ("duplicate", "step")}
    if sum((each.kind, each.place) not in cheap for each in written.script.faults) > _MAX_FAULTS:
        reason = f"it has more than {_MAX_FAULTS:,} faults, so the replay would take too long"
        raise BadToken(token, reason)
    return written


def _read(reader: _TokenReader, scenario: str | None) -> Recording | None:
    first = reader.varint()
    delivery, order = divmod(first & ~_HAS_LATENCY, len(TASK_ORDERS))
    jitter = reader.varint() / _JITTER_SCALE
    max_delay = float(reader.text())
    # Unlike `< 0`, this also refuses NaN.
    if not max_delay >= 0:
        raise ValueError(max_delay)
    latency = None
    if first & _HAS_LATENCY:
        latency = checked_latency("decode", (float(reader.text()), float(reader.text())))
    name = reader.fixed(2)
    program = reader.fixed(2)
    if scenario is not None and name != _short(scenario):
        return None
    seed = reader.varint()
    deviations: list[Deviation] = []
    position = -1
    for _ in range(reader.varint()):
        position += reader.varint() + 1
        index = reader.varint()
        at = position + reader.varint()
        event = reader.fixed(IDENTITY_BYTES)
        default = reader.fixed(IDENTITY_BYTES)
        deviations.append(Deviation(position, index, event, default, at))
    faults: list[RecordedFault] = []
    for _ in range(reader.varint()):
        kind = RECORDED_KINDS[reader.varint()]
        exemption, place = divmod(reader.varint(), len(_PLACES))
        at, events, message, lasting, default = (reader.varint() for _ in range(5))
        target = reader.text()
        detail = reader.text()
        fault = RecordedFault(
            kind, target, _PLACES[place], at, events, message, detail, lasting - 1, default
        )
        if exemption > 1:
            raise ValueError(exemption)
        if exemption:
            fault = replace(fault, is_exempt=True)
        if kind == "clock":
            skew, drift = map(float, detail.split(" "))
            # Validate the clock, because a token is untrusted input. A drift of -1 would cause a
            # division by zero.
            check_clock("decode", skew, drift)
            fault = replace(fault, detail="", skew=skew, drift=drift)
        faults.append(fault)
    script = Script(tuple(deviations), tuple(faults))
    had = Conditions(
        DELIVERIES[delivery],
        jitter=jitter,
        order=TASK_ORDERS[order],
        max_delay=max_delay,
        latency=latency,
    )
    return Recording(scenario or "", seed, had, script, program)


def _text(data: bytearray, text: str) -> None:
    written = text.encode()
    _varint(data, len(written))
    data += written


def _varint(data: bytearray, number: int) -> None:
    """Append a non-negative *number* to *data*, at seven bits per byte, lowest bits first."""
    while number > 0x7F:  # noqa: PLR2004 - seven bits
        data.append(number & 0x7F | 0x80)
        number >>= 7
    data.append(number)


class _TokenReader(BytesIO):
    """Reads a token's fields.

    Raises `IndexError` if the data is truncated or a number is too long.
    """

    def varint(self) -> int:
        number = 0
        for place in range(_NUMBER_BYTES):
            byte = self.read(1)[0]
            number |= (byte & 0x7F) << 7 * place
            if byte < 0x80:  # noqa: PLR2004 - the continuation bit
                return number
        raise IndexError

    def fixed(self, size: int) -> int:
        return int.from_bytes(self._take(size), "big")

    def text(self) -> str:
        return self._take(self.varint()).decode()

    def _take(self, size: int) -> bytes:
        part = self.read(size)
        if len(part) < size:
            raise IndexError
        return part
