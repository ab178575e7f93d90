"""The durable join, which keeps its events as a table does."""
