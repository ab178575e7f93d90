"""Plain JSON for values of declared types. `Codec` imports this at its first use: it needs msgspec.

An annotation becomes a tree of *shapes*. A shape converts values of its type to JSON data and back.
The JSON is that of msgspec, or of pydantic for its models. Where they have none, shapes add their
own: for unions of classes, registered types, secrets, and floats that are not finite.

Invariants:

* Data never chooses a class. `"$type"` only selects among the members of a declared union.
* The order of a union's members means nothing. Data that fits two members equally is refused.
* Shapes accept nothing that msgspec refuses for a constraint, a tag or an unknown field.

Rejected: the tagged JSON of stores, which other programs could not read; and shapes alone, because
msgspec is many times faster for the types that it supports.
"""
