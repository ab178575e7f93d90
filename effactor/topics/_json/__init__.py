"""Plain JSON for values of declared types. `Codec` imports this at its first use: it needs msgspec.

An annotation becomes a tree of *shapes*. A shape converts values of its type to JSON data and back.
The JSON is that of msgspec, or of pydantic for its models. Where they have none, shapes add their
own: for unions of classes, registered types, secrets, and floats that are not finite.

* `shape`: the interface; parses and writes JSON text; the path in an error
* `formats`: chooses the shape of an annotation, and whether msgspec or pydantic does the work
* `scalars`: numbers, also infinite floats; text, dates, enums, literals, refs, `Any`, registered
  and unsupported types
* `containers`: lists, sets, tuples, dicts and their keys, `Result` and `Maybe`; constraints
* `records`: dataclasses, attrs, structs, named tuples, typed dicts, exceptions; unknown keys
* `former_fields`: renames, removes and converts the keys of an object, as `renames=` says
* `pydantic_types`: models, secrets and pydantic's other types
* `exact`: tells without decoding that a value arrives as it left
* `unions`: which member some data is, and when `"$type"` is written
* `signal_types`: converts the value of a signal to the type that `free_wait_for_signal` declares

Invariants:

* Data never chooses a class. `"$type"` only selects among the members of a declared union.
* The order of a union's members means nothing. Data that fits two members equally is refused.
* Shapes accept nothing that msgspec refuses for a constraint, a tag or an unknown field.

Rejected:

* msgspec alone. It refuses the types `Card | Cash` and `str | UUID`, a dict with tuples as keys,
  and an enum of tuples. It writes an infinite float as `null`, so `float | None` arrives as None.
* The hooks of msgspec. It does not call them for a type that it knows, so it would ignore the
  functions that are registered for a dataclass. It also refuses `Path | str`.
* Shapes only for what msgspec lacks, and msgspec for the lists and classes around that.
  `msgspec.convert` and `msgspec.inspect` refuse a whole class if one field is a `Card | Cash`. So
  `records` and `containers` repeat its rules for defaults, tags and keys.
* pydantic alone, also for its own models. It writes a secret as `**********` and an infinite float
  as `null`. It confuses two classes of a union that have the same fields.
* Shapes alone. msgspec is many times faster for the types that it supports.
* The tagged JSON of stores, which other programs could not read.
* Making objects as stores do. A store restores its own object, so it skips `__post_init__` and the
  validators. A message or a signal may come from another program, so they must run.

The shapes can shrink as msgspec's list of supported types grows:
https://jcristharif.com/msgspec/supported-types.html

The logic that does not depend on JSON is shared with stores: see `standard_types`, `subclasses`,
`declared` and `exception_parts` in `effactor._internal`.
"""
