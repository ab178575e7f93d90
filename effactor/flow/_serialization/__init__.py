"""Flows as dictionaries, JSON and YAML.

Belongs here: the table of steps (`steps`), writing a flow (`writing`), reading it (`reading`), the
names that a text may use (`names`), the JSON Schema for editors (`schema`).
Does not belong here: pictures of flows (see `effactor.flow`); type checks (see
`effactor.flow._checking`).
"""
