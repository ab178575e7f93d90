"""Flows as dictionaries, JSON and YAML.

Belongs here: writing a flow and its schema (`writing`), reading it (`reading`), texts
(`json_yaml`), the data and schedules in them (`documents`, `yaml_loader`), the names that a text
may use (`names`).
Does not belong here: the table of steps (`effactor.flow._step_table`), pictures
(`effactor.flow._mermaid`) and type checks (`effactor.flow._checking`).
"""
