"""A hook of hatchling that derives the package's description, its page on PyPI, from the README.

The README is written for a clone. On PyPI no relative link works, and the reader installs by name.
The plugin hatch-fancy-pypi-readme could make the same changes, but it cannot read
`[project.urls]`, so the public addresses would stand in two places.
"""

import re
from pathlib import Path
from typing import Any

from hatchling.metadata.plugin.interface import MetadataHookInterface

# The README's first commands, with the paragraphs before and after them.
FIRST_COMMANDS = re.compile(r"(?ms)^To try it, .*?(?=\n\n## )")
INSTALLATION = """Install it with Python 3.14 or newer:

```sh
pip install effactor
```

To watch it find races and survive a crash, run `make demo` in a clone of [the repository]({})."""
# A block of code comes first, so that a call such as `handlers[kind](effect)` is no link.
CODE_OR_RELATIVE_LINK = re.compile(r"(?ms)^```.*?^```$|\]\((?!https?:|#)(?P<target>[^)]+)\)")


def public_address(target: str, documentation: str) -> str:
    """Return the address that a file of the repository has in the published documentation."""
    path = re.sub(r"\.md(?=#|$)", ".html", target.removeprefix("docs/"))
    return f"{documentation.rstrip('/')}/{path}"


def description_of(readme: str, addresses: dict[str, str]) -> str:
    """Return the README with absolute links, and with a command that installs from PyPI."""

    def with_absolute_link(found: re.Match[str]) -> str:
        if found["target"] is None:
            return found[0]
        return f"]({public_address(found['target'], addresses['Documentation'])})"

    text = FIRST_COMMANDS.sub(INSTALLATION.format(addresses["Repository"]), readme)
    return CODE_OR_RELATIVE_LINK.sub(with_absolute_link, text)


class DescriptionHook(MetadataHookInterface):
    """Sets the field `readme`, which pyproject.toml declares as dynamic."""

    def update(self, metadata: dict[str, Any]) -> None:
        """Add the description to the table `[project]`."""
        readme = Path(self.root, "README.md").read_text(encoding="utf-8")
        text = description_of(readme, metadata["urls"])
        metadata["readme"] = {"content-type": "text/markdown", "text": text}
