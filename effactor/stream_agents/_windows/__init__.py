"""Tables whose entries end: keys that expire, and windows that close."""
