"""Values as tagged JSON. The encoding and the digest are a file format: never change them.

None, bool, int, float, str, list and most dicts are themselves. Any other value is an object with
one key, which begins with `$`:

- a tag of `forms`, as in `{"$tuple":[1,2]}`;
- the name of a class, as in `{"$shop.orders:Receipt":{"total":5}}`. It has the name of an enum's
  member, or the state that `objects` and `exceptions` describe;
- `{"$shared":"gateway"}`, a shared object;
- `{"$registered":[name, data, repr]}`, a value of a type that the user has registered;
- `{"$extension":[...]}`, what a `ValueExtension` has put in the place of a value;
- `{"$hidden":...}`, around a field that no text may show.

Invariants:

- `dumps` decodes what it wrote, so it accepts nothing that this code cannot read.
- Reading checks the type of each part before it uses the part. It looks into the dicts of loaded
  modules, and imports only public modules of effactor. Of the user's code it calls only what reads
  a type: default factories, `__hash__` and `__eq__` of keys, the registered `decode`, and the
  validators of a field that pydantic has serialized. None of these is given a shared object.
- No text has a hidden field, or more of a shared object than its name.

Rejected: pickle and `__reduce__` (a file could run code); `Codec` (it needs the type of each part);
a digest of the encoding (it would change with modules, defaults and the order of dicts); decoding
in an `object_hook` of `json` (it works from the inside out, so it cannot know that a part is a key,
or that it belongs to a field which this release ignores).
"""

from __future__ import annotations

from effactor_interpreters.storage.values.digests import is_same_digest
from effactor_interpreters.storage.values.display import shown
from effactor_interpreters.storage.values.values import Values, from_json
from effactor_interpreters.storage.values.vocabulary import ValueExtension

__all__ = ["ValueExtension", "Values", "from_json", "is_same_digest", "shown"]
