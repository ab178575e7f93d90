"""What type checkers see in place of the classes of extras in our public signatures.

mypy analyses each library that an `import` statement names, even in a function or under
`TYPE_CHECKING`. So the modules that `import effactor` reaches name no library of an extra. They
take their types from here, and load the library with `import_optional` or `import_module`.
"""

from typing import Protocol


class Client(Protocol):
    """A `temporalio.client.Client`."""

    @property
    def workflow_service(self) -> object: ...


class TracerProvider(Protocol):
    """An `opentelemetry.trace.TracerProvider`."""

    def get_tracer(self, name: str, /) -> object: ...


class MeterProvider(Protocol):
    """An `opentelemetry.metrics.MeterProvider`."""

    def get_meter(self, name: str, /) -> object: ...
