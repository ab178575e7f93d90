"""The command `effactor`. It needs the extra `cli`: click and rich."""
