"""The interfaces of other agent libraries, for code that moves to effactor from there."""
