"""Flows as dictionaries, JSON and YAML.

* `writing`: a flow as a dictionary; when a nested flow becomes a named part
* `reading`: a flow from a dictionary; its problems with their places, and how many are reported
* `json_yaml`: `to_json`, `from_yaml` and the like; repeated keys in JSON
* `names`: `Registry`, which defines which agents, functions and types a text may name; short and
  qualified names
* `documents`: refuses aliases that repeat too much ("billion laughs"); finds the line of a place
* `yaml_loader`: the limits of the YAML parser on nested brackets, long scalars
* `schedule_texts`: schedules as texts, such as `exponential(0.1) & recurs(3)`, read without `eval`
* `schema`: the JSON Schema, for editors

Does not belong here: the table of steps (`effactor.flow._step_table`), pictures
(`effactor.flow._mermaid`) and type checks (`effactor.flow._checking`).
"""
