"""`AnnotatedText`: a string that also keeps the values from which it was formatted."""


class AnnotatedText(str):
    """Base class of strings that keep the values from which they were formatted as attributes.

    Our code can then read those attributes instead of parsing the string. When a trace is hashed
    or converted to JSON, they count as plain strings. Convert them with `plain_text` before they
    become a public value, because safe writers of YAML and msgspec refuse subclasses of `str`.
    """

    __slots__ = ()


def plain_text(text: str) -> str:
    """Return *text* as an exact `str`, also if its class overrides `__str__`."""
    return str.__str__(text)
