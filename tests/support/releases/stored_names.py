"""The names that the code stores, and those that occur in the journals of a release.

Readers ignore unknown fields. So a renamed field would fail no replay: it would only be lost.
"""

import ast
import base64
import inspect
import json
import re
import sqlite3
from collections import defaultdict
from contextlib import closing
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any, Final, get_args, get_type_hints

from releases.direct_tables import direct_tables

import effactor_interpreters
from effactor_interpreters.durable import step_codec
from effactor_interpreters.durable.machine.held_exceptions import Repair
from effactor_interpreters.durable.records import events
from effactor_interpreters.durable.sql.inbox import InboxKind
from effactor_interpreters.durable.sql.marks import Mark
from effactor_interpreters.runtime.system.run_status import State
from effactor_interpreters.storage.outbox.entries import EntryState
from effactor_interpreters.storage.outbox.needs import Need
from effactor_interpreters.storage.values.class_names import GENERIC, UNLISTED
from effactor_interpreters.storage.values.forms import FORMS_BY_KEY

type Names = dict[str, list[str]]
type Found = defaultdict[str, set[str]]

_PACKAGE: Final = Path(effactor_interpreters.__file__).parent
_PREFIXES: Final = (f"${GENERIC}", f"${UNLISTED}")
_OTHER_RECORDS: Final = {
    *("JournalEvent", "JournalEntry", "Reaction", "Unwinding", "HeldException", "Need"),
    *("StoredDifference", "RunWait", "TimeoutRank", "Omission"),
    *("_StoredTell", "_StoredTimer", "_StoredPublish", "_StoredStart", "UnencodedPublish"),
}
"""The stored records that a call of `record_from` may not name."""

_COLUMNS: Final = """
    SELECT tables.name, columns.name
    FROM sqlite_master AS tables, pragma_table_info(tables.name) AS columns
    WHERE tables.type = 'table' ORDER BY tables.name, columns.cid
"""
_QUERIES: Final = {
    "kinds of events": "SELECT kind FROM events",
    "kinds of waits": "SELECT json_extract(value, '$[1]') "
    "FROM events, json_each(nullif(waits, ''))",
    "kinds of inbox items": "SELECT kind FROM inbox",
    "kinds of marks": "SELECT kind FROM marks",
    "kinds of needs": "SELECT json_extract(needs, '$[0]') FROM outbox",
    "states of runs": "SELECT state FROM runs",
    "states of the outbox": "SELECT state FROM outbox",
    "next rounds": "SELECT next_round FROM runs WHERE next_round IS NOT NULL",
    "details": "SELECT detail FROM events WHERE detail GLOB '[a-z]*'",
    "Reaction": "SELECT field.key FROM events, json_each(reaction) AS field",
    "JournalEntry": "SELECT field.key FROM events, json_each(reaction, '$.begun') AS entry, "
    "json_each(entry.value) AS field",
    "kinds of entries": "SELECT json_extract(value, '$.kind') "
    "FROM events, json_each(reaction, '$.begun')",
    "Unwinding": "SELECT field.key FROM events, json_tree(reaction, '$.unwindings') AS field "
    "WHERE atom IS NOT NULL",
    "HeldException": "SELECT key FROM runs, json_each(nullif(exception, ''))",
    "StoredDifference": "SELECT key FROM runs, json_each(nullif(difference, ''))",
}
_LISTS: Final = {
    "RunWait": "SELECT value FROM events, json_each(nullif(waits, ''))",
    "TimeoutRank": "SELECT detail FROM events WHERE kind = 'timeout'",
    "Omission": "SELECT part.value FROM events, json_tree(nullif(body, '')) AS part "
    "WHERE part.key = '$omitted'",
    "Ticket": "SELECT value FROM events, json_each(body) WHERE what LIKE 'take a permit%'",
    "Need": "SELECT needs FROM outbox",
    "_StoredTell": "SELECT body FROM outbox WHERE receiver LIKE '/%'",
    "_StoredTimer": "SELECT body FROM outbox WHERE receiver LIKE 'timer %'",
    "_StoredPublish": "SELECT body FROM outbox WHERE receiver LIKE 'topic %'",
    "UnencodedPublish": "SELECT body FROM outbox WHERE receiver LIKE 'topic %'",
    "_StoredStart": "SELECT body FROM outbox WHERE receiver LIKE 'program %'",
}
"""Where the records are that are stored as lists."""


# ------------------------------------------------------------ in the code


@cache
def _sources() -> dict[str, str]:
    sources: dict[str, str] = {}
    for path in sorted(_PACKAGE.rglob("*.py")):
        module = ".".join(path.relative_to(_PACKAGE.parent).with_suffix("").parts)
        sources[module] = path.read_text(encoding="utf-8")
    return sources


@cache
def declared_records() -> Names:
    """Return the fields of each stored record, in their order."""
    classes: list[Any] = []
    for module, source in _sources().items():
        names = set(re.findall(r"record_from\(\s*(_?[A-Z]\w+)", source))
        names |= _OTHER_RECORDS & set(re.findall(r"(?m)^class (\w+)", source))
        classes += [getattr(import_module(module), name) for name in sorted(names)]
    return {cls.__name__: list(cls.__match_args__) for cls in classes}


def _texts_of(module: object) -> list[str]:
    return [text for name, text in vars(module).items() if name.isupper() and isinstance(text, str)]


def _calls_of(function: str) -> list[tuple[Any, ast.Call]]:
    """List each call of a function, with its module."""
    return [
        (import_module(module), node)
        for module, source in _sources().items()
        if f"{function}(" in source
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Call) and ast.unparse(node.func) == function
    ]


def _kinds_of_waits() -> list[str]:
    kinds = ["signal"]  # the kind of its entry
    for module, call in _calls_of("RunWait"):
        for kind in call.args[1:2]:
            if isinstance(kind, ast.Constant):
                kinds.append(str(kind.value))
            elif isinstance(kind, ast.Name) and kind.id.isupper():
                kinds.append(getattr(module, kind.id))
    return kinds


@cache
def declared_words() -> Names:
    """Return the stored names whose order does not matter."""
    from effactor_interpreters.durable.temporal import memo, workflow_state

    with direct_tables() as tables:
        columns = tables.database.apply(lambda db: db.execute(_COLUMNS).fetchall())
    writer = _sources()["effactor_interpreters.storage.values.writing"]
    words: dict[str, Any] = {
        "kinds of events": get_args(events.EventKind),
        "kinds of entries": get_args(events.EntryKind),
        "kinds of waits": _kinds_of_waits(),
        "kinds of inbox items": get_args(InboxKind),
        "kinds of marks": get_args(get_type_hints(Mark)["kind"]),
        "kinds of needs": get_args(get_type_hints(Need)["kind"]),
        "states of runs": get_args(State),
        "states of the outbox": get_args(EntryState),
        "words of events": _texts_of(events),
        "columns": [f"{table}.{column}" for table, column in columns],
        "tags of values": [*FORMS_BY_KEY, *_PREFIXES, *re.findall(r'"(\$\w+)"', writer)],
        "words of workflows": _texts_of(workflow_state),
        "fields of steps": [
            f"{name}.{field}"
            for name, kind in vars(step_codec)["_KINDS"].items()
            for field in inspect.signature(kind).parameters
        ],
        "memo": _texts_of(memo),
        "labels": [
            each.arg for _, call in _calls_of("payload_of") for each in call.keywords if each.arg
        ],
        "repairs": get_args(Repair),
        "fates of steps": get_args(workflow_state.StepFate),
    }
    return {group: sorted(set(names)) for group, names in words.items()}


# ------------------------------------------------------------ in the journals


def _words_in(text: str, group: str) -> set[str]:
    """Return the words of a group with which a string of SQL or of JSON begins."""
    return {
        word
        for word in declared_words()[group]
        if f"'{word}" in text or json.dumps(word)[:-1] in text
    }


def _tags_in(text: str, escapes: str = "") -> set[str]:
    prefixes = {prefix for prefix in _PREFIXES if f'"{prefix}' in text}
    return prefixes.union(re.findall(rf'"(\$\w+){escapes}"', text))


def found_in_sqlite(sql: str) -> Found:
    found: Found = defaultdict(set)
    with closing(sqlite3.connect(":memory:")) as db:
        db.executescript(sql)
        for group, query in _QUERIES.items():
            found[group] = {name for [name] in db.execute(query)}
        for record, query in _LISTS.items():
            for [text] in db.execute(query):
                found[record].update(declared_records()[record][: len(json.loads(text))])
        for table, column in db.execute(_COLUMNS).fetchall():
            if db.execute(f"SELECT 1 FROM {table}").fetchone():  # noqa: S608 - of a test
                found["columns"].add(f"{table}.{column}")
    found["tags of values"] = _tags_in(sql)
    found["words of events"] = _words_in(sql, "words of events")
    return found


def found_on_temporal(release: Path) -> Found:
    from temporalio.api.common.v1 import Payload
    from temporalio.common import RawValue

    from effactor_interpreters.durable.temporal.workflow_state import WorkflowDecision

    found: Found = defaultdict(set)
    texts = [(release / "temporal.jsonl").read_text(encoding="utf-8")]

    def add_records(value: Any) -> None:
        found[type(value).__name__].update(getattr(value, "_fields", ()))
        if issubclass(value.__class__, list | tuple):
            for part in value:
                add_records(part)

    def add(fields: dict[str, Any]) -> dict[str, Any]:
        if "effactor" in fields:
            label = json.loads(base64.b64decode(fields["effactor"]))
            found["labels"].update(label)
            found["repairs"].add(label.get("repair", ""))
            found["fates of steps"].add(label.get("fate", ""))
        if isinstance(fields.get("data"), str):
            texts.append(base64.b64decode(fields["data"]).decode("latin-1"))
        for name in "memo", "upsertedMemo":
            found["memo"].update(fields.get(name, {}).get("fields", ()))
        if fields.get("activityType") == {"name": "step"} and "input" in fields:
            _key, operation = fields["input"]["payloads"]
            [(kind, step)] = json.loads(base64.b64decode(operation["data"])).items()
            found["fields of steps"].update(f"{kind}.{field}" for field in step)
        if "markerName" in fields and "result" in fields["details"]:
            [result] = fields["details"]["result"]["payloads"]
            payload = Payload(data=base64.b64decode(result["data"]))
            add_records(WorkflowDecision.of_result("run", RawValue(payload)))
        return fields

    for line in texts[0].splitlines():
        json.loads(line, object_hook=add)
    for group in "words of workflows", "words of events":
        found[group] = _words_in("".join(texts), group)
    found["tags of values"] = _tags_in("".join(texts), r"\\*")
    return found
