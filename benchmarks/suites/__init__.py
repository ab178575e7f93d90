"""The tests of published libraries under `pytest --explore`: `python -m benchmarks.suites`."""
