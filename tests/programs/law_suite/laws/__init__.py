"""The laws of programs, a module for each group.

Belongs here: functions under `@law`, which compare two programs.
Does not belong here: how a law is checked (see `law_suite.law`).
"""
