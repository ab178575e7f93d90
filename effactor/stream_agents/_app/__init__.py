"""What a user writes: the app, its agents, their streams, and timers."""
