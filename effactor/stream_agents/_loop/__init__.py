"""The loop of an agent: takes events, counts them, and tries again. It knows no table."""
