"""Flows as dictionaries, JSON and YAML.

Belongs here: writing a flow (`writing`), reading it (`reading`), its JSON Schema (`schema`), texts
(`json_yaml`), the data and schedules in them (`documents`, `yaml_loader`, `schedule_texts`), the
names that a text may use (`names`).
Does not belong here: the table of steps (`effactor.flow._step_table`), pictures
(`effactor.flow._mermaid`) and type checks (`effactor.flow._checking`).
"""
