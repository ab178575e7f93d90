"""`readable_words`: the first words of a packet, whichever protocol it belongs to.

We parse no protocol. Text and JSON lose their punctuation. Of a binary format, such as MessagePack
or a pickle, the embedded names remain. A few printable bytes also occur by chance in ids and in
compressed data, so a short run of them counts only if it looks like a word. Short
compressed messages pass even that test, so we recognize them by their checksum.
"""

import re
import zlib
from typing import Final

from effactor._internal.quoting import one_line, redacted, without_credentials

_MAX_LENGTH: Final = 60
_PRINTABLE_RUN: Final = re.compile(r"[\t\r\n -~]+")
_MIN_LENGTH_OF_TEXT: Final = 10
"""A run of so many printable bytes is no accident."""
_MAX_BYTES_PER_LETTER: Final = 16
"""If data has fewer readable bytes than one in so many, they are an accident."""

_WORD_OF_TEXT: Final = re.compile(r"[\w/-](?:[\w./:@-]*[\w/])?")
_WORD_OF_BINARY: Final = re.compile(r"[A-Za-z][a-z_]{3,}[a-z_\d]*|[A-Z_]{4,}|\d+(?:\.\d+){3}")

_START_OF_COMPRESSED: Final = re.compile(rb"(?s).{0,8}?(x[\x01\x5e\x9c\xda]|\x1f\x8b\x08)")
"""The header of zlib or gzip, which may follow the length of the frame."""
_ZLIB_OR_GZIP: Final = zlib.MAX_WBITS | 32
_MAX_DECOMPRESSED_BYTES: Final = 65536

_TLS_RECORD: Final = re.compile(rb"[\x14-\x17]\x03[\x01-\x04]")
_FIRST_LINE_OF_HTTP: Final = re.compile(r"(\w+ \S+) HTTP/1\.\d\r\n|HTTP/1\.\d (.*?)\r\n")
_LENGTH_OF_RESP: Final = re.compile(r"^[*$]\d+\r$", re.MULTILINE)
_BEFORE_SECRET: Final = re.compile(r"passw|secret|authoriz|cookie|^auth$", re.IGNORECASE)


def readable_words(data: bytes) -> str:
    """Return the first words in *data*, or "" if it has none."""
    if _TLS_RECORD.match(data):
        return "encrypted data"
    if _is_compressed(data):
        return ""
    # Redact first, because the user's pattern may rely on the punctuation.
    text = without_credentials(redacted(data.decode(errors="replace")))
    if http := _FIRST_LINE_OF_HTTP.match(text):
        return one_line(http[1] or http[2], _MAX_LENGTH)
    words: list[str] = []
    for word in _words_in(_LENGTH_OF_RESP.sub("", text)):
        words.append(word)
        if _BEFORE_SECRET.search(word):
            words.append("...")
            break
    return one_line(" ".join(words), _MAX_LENGTH)


def _is_compressed(data: bytes) -> bool:
    header = _START_OF_COMPRESSED.match(data)
    if header is None:
        return False
    decompressor = zlib.decompressobj(_ZLIB_OR_GZIP)
    try:
        decompressor.decompress(data[header.start(1) :], _MAX_DECOMPRESSED_BYTES)
    except zlib.error:
        return False
    return decompressor.eof


def _words_in(text: str) -> list[str]:
    if "".join(text.split()).isprintable() and "\N{REPLACEMENT CHARACTER}" not in text[:-1]:
        return _WORD_OF_TEXT.findall(text)
    words: list[str] = []
    for run in _PRINTABLE_RUN.findall(text):
        pattern = _WORD_OF_TEXT if len(run) >= _MIN_LENGTH_OF_TEXT else _WORD_OF_BINARY
        words += pattern.findall(run)
    return words if sum(map(len, words)) * _MAX_BYTES_PER_LETTER >= len(text) else []
