"""The keys under which several modules of the plugin share data about a test.

They are not beside their types, because those modules must load on pytest 6, which has no stash.
"""

from typing import Final, TextIO

import pytest

from effactor_interpreters.testing.options import TimeoutSettings
from effactor_interpreters.testing.server_options import ServerOptions

SERVER_OPTIONS: Final = pytest.StashKey[ServerOptions]()
TIMEOUT_SETTINGS: Final = pytest.StashKey[TimeoutSettings]()

SILENCED_STDOUT: Final = pytest.StashKey[TextIO]()
"""In the config's stash while a search discards its output: the stream that was `sys.stdout`."""
