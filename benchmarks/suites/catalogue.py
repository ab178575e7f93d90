"""The libraries whose tests are run. A library is not removed because its figures are bad.

Variants of a test for trio or uvloop are left out, and so are tests that need IPv6 or a server.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

_ASYNCIO: Final = "pytest-asyncio==1.5.0 "
_SCOPE: Final = "-o asyncio_default_fixture_loop_scope=function"  # else pytest-asyncio warns


@dataclass(frozen=True)
class Suite:
    """The tests in the source distribution of a library.

    Attributes:
        needs: What the tests need besides the library and pytest, separated by spaces.
        arguments: Those of pytest, as in a shell.
        part: Which tests these are, if not all.
    """

    name: str
    version: str
    needs: str = _ASYNCIO
    arguments: str = "tests"
    part: str = ""


SUITES: Final = (
    Suite(
        "aiocache",
        "0.12.3",
        _ASYNCIO + "aiohttp aiomcache marshmallow<4 msgpack pytest-mock redis<6",
        f"tests/ut {_SCOPE}",
        "unit tests",
    ),
    Suite("aiofiles", "25.1.0"),
    Suite(
        "aiohttp",
        "3.14.5",
        "blockbuster brotli coverage freezegun pytest-mock pytest-timeout re-assert trustme",
        "tests/test_web_functional.py tests/test_web_websocket_functional.py tests/test_streams.py",
        "server, streams",
    ),
    Suite("aioitertools", "0.13.0", "", "aioitertools/tests/__init__.py"),
    Suite("aiojobs", "1.4.0", _ASYNCIO + "pytest-aiohttp", "tests --asyncio-mode=auto"),
    Suite("aiolimiter", "1.3.0", _ASYNCIO + "dunamai"),
    Suite("aiosmtplib", "5.1.3", _ASYNCIO + "aiosmtpd hypothesis trustme uvloop"),
    Suite("aiosqlite", "0.21.0", "", "aiosqlite/tests/smoke.py"),
    Suite("aiostream", "0.8.2"),
    Suite(
        "anyio",
        "4.16.0",
        "blockbuster hypothesis psutil pytest-mock pytest-timeout trio trustme truststore uvloop",
        "tests/test_taskgroups.py tests/test_synchronization.py tests/test_to_thread.py "
        "tests/test_from_thread.py tests/test_sockets.py tests/streams -m 'not network' "
        "-k 'not (trio or uvloop or eager or ipv6 or dualstack)' "
        "-p anyio -p pytest_mock -p timeout",
        "tasks, threads, sockets",
    ),
    Suite("asgiref", "3.14.0"),
    Suite("async-lru", "2.5.0", _ASYNCIO + "pytest-timeout", f"tests {_SCOPE}"),
    Suite("async-timeout", "5.0.1"),
    Suite(
        "httpcore",
        "1.0.9",
        "anyio h2 socksio trio pytest-trio pytest-httpbin trustme werkzeug<3.1",
        "tests/_async tests/test_cancellations.py -k 'not trio'",
    ),
    Suite("janus", "2.1.1"),
    Suite(
        "starlette",
        "1.11.2",
        "blockbuster httpx httpx2 itsdangerous jinja2 opentelemetry-sdk python-multipart "
        "pyyaml trio",
        "tests -k 'not trio'",
    ),
    Suite("tenacity", "9.2.1", _ASYNCIO + "tornado trio typeguard"),
    Suite(
        "uvicorn",
        "0.35.0",
        "anyio httpx websockets==13.1 wsproto httptools pytest-mock trustme cryptography a2wsgi "
        "pyyaml python-dotenv watchfiles uvloop",
        "tests/protocols tests/middleware tests/test_lifespan.py",
        "protocols, middleware",
    ),
)
