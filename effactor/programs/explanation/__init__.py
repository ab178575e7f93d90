"""The names of functions, for descriptions of flows and streams."""
