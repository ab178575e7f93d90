"""Flows as dictionaries, JSON and YAML.

Belongs here: writing a flow (`writing`), reading it (`reading`), texts (`json_yaml`) and what is
refused in them (`documents`, `yaml_loader`), the names that a text may use (`names`), schedules as
text (`schedules`), the JSON Schema for editors (`schema`).
Does not belong here: the table of steps (`effactor.flow._step_table`), pictures
(`effactor.flow._mermaid`) and type checks (`effactor.flow._checking`).
"""
