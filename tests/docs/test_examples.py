"""No example of the documentation can outlive what it shows."""

from pathlib import Path

import pytest

_TESTS = Path(__file__).parents[1]
PAGE = """\
```python
from effactor import ActorRef

ref = ActorRef.at("/worker")
ref.ask
```

Nothing is called:

```python
ref.ask_politely
```
"""


@pytest.mark.thorough
def test_an_example_that_uses_what_is_gone_fails(pytester: pytest.Pytester) -> None:
    pytester.makeconftest((_TESTS.parent / "conftest.py").read_text(encoding="utf-8"))
    scope = "asyncio_default_fixture_loop_scope = function"  # or pytest-asyncio warns
    pytester.makeini(f"[pytest]\npythonpath = {_TESTS.as_posix()}/support\n{scope}")
    pytester.makefile(".md", page=PAGE)
    result = pytester.runpytest_inprocess("--import-mode=importlib", "page.md")
    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines("*AttributeError: *'ask_politely'*")
