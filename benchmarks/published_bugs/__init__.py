"""Concurrency bugs of published libraries: `python -m benchmarks.published_bugs`."""
