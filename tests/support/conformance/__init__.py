"""Record a live system, and check that the simulator can reproduce its events."""
