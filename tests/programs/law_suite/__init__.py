"""The laws that every interpreter must satisfy, and random programs to check them."""
