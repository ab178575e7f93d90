"""Concurrency bugs of published libraries: `python -m benchmarks.bugs.published_bugs`."""
