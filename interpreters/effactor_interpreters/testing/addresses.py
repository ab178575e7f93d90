"""Links to effactor's documentation, for messages.

The public addresses are set only in `[project.urls]` of pyproject.toml, and reach the installed
package through its metadata.
"""

from urllib.parse import urlsplit

# The names that RFC 2606 reserves for examples: https://www.rfc-editor.org/rfc/rfc2606
_RESERVED_NAMES = (
    "example",
    "invalid",
    "localhost",
    "test",
    "example.com",
    "example.net",
    "example.org",
)


def is_placeholder(address: str) -> bool:
    """Tell whether an address cannot be that of a public site."""
    host = urlsplit(address).hostname
    return host is None or any(f".{host}".endswith(f".{name}") for name in _RESERVED_NAMES)


def link_to_guide(page: str, section: str) -> str:
    """Return the address of a section in the documentation, or its file if there is no address.

    Args:
        page: The path of the page in the folder `docs`, without a suffix.
        section: The anchor of the section.
    """
    documentation = _address_of_documentation()
    if is_placeholder(documentation):
        return f"in effactor's repository, docs/{page}.md#{section}"
    return f"{documentation.rstrip('/')}/{page}.html#{section}"


def _address_of_documentation() -> str:
    from importlib import metadata  # slow to import, and needed only for messages

    try:
        entries = metadata.metadata("effactor").get_all("Project-URL") or []
    except metadata.PackageNotFoundError:  # a copy of the code that was not installed
        return ""
    for entry in entries:
        label, _, address = entry.partition(", ")
        if label == "Documentation":
            return str(address)
    return ""
