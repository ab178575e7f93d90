"""`Meters`: the metrics of a test. It needs OpenTelemetry's SDK, which the group `core` lacks."""

import asyncio
from typing import Any

from opentelemetry.sdk.metrics import MeterProvider
from opentelemetry.sdk.metrics.export import InMemoryMetricReader
from opentelemetry.sdk.resources import Resource
from waiting import eventually


class Meters:
    """A provider, and what it collects."""

    def __init__(self) -> None:
        self.reader = InMemoryMetricReader()
        # The default resource is detected in threads, which a simulation would have to schedule.
        self.provider = MeterProvider([self.reader], Resource.get_empty(), shutdown_on_exit=False)

    def points(self, name: str) -> dict[str, Any]:
        """Collect; return the points of a metric by the values of their attributes."""
        data = self.reader.get_metrics_data()
        scopes = [
            it for each in (data.resource_metrics if data else ()) for it in each.scope_metrics
        ]
        found = [it for each in scopes for it in each.metrics if it.name == f"effactor.{name}"]
        points: list[Any] = [point for each in found for point in each.data.data_points]
        return {" ".join(it.attributes.values()): it for it in points}

    def values(self, name: str) -> dict[str, int]:
        return {key: point.value for key, point in self.points(name).items()}

    async def until(self, name: str, expected: dict[str, int]) -> None:
        """Collect in another thread, as an exporter does, until the values are as expected."""
        await eventually(lambda: asyncio.to_thread(self.values, name), expected)
