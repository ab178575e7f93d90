"""Read the JSON that an operator types as the value of a signal, on the page or in a command."""

import json
import math
from typing import Final, NoReturn

from effactor._internal.quoting import quoted

_EXAMPLES: Final = 'such as "paid", 450 or true'


def parse_signal_json(text: str) -> object:
    """Parse standard JSON, which has no NaN and no infinity.

    Raises:
        ValueError: If *text* is no such JSON. For wrong syntax, the error gives the line and the
            column, and its `__cause__` is the `JSONDecodeError`.
    """
    try:
        return json.loads(text, parse_constant=_refuse_number, parse_float=_finite_float)
    except json.JSONDecodeError as error:
        problem = error.msg.removesuffix(" at")
        raise ValueError(
            f"the value must be JSON, {_EXAMPLES}: {problem[0].lower()}{problem[1:]} at line "
            f"{error.lineno}, column {error.colno}"
        ) from error
    except RecursionError:
        raise ValueError("the value is nested too deeply; flatten it") from None


def _finite_float(text: str) -> float:
    number = float(text)
    return number if math.isfinite(number) else _refuse_number(text)


def _refuse_number(text: str) -> NoReturn:
    raise ValueError(
        f"the value must be JSON with finite numbers, got {quoted(text)}; to send a text, put it "
        "in double quotes"
    )
