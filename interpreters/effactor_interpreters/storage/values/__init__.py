"""Values as tagged JSON. The encoding and the digest are a file format: never change them.

None, bool, int, float, str, list and most dicts are stored as plain JSON. Any other value is an
object with one key, which begins with `$`:

- a tag of `forms`, as in `{"$tuple":[1,2]}`;
- the name of a class, as in `{"$shop.orders:Receipt":{"total":5}}`. It has the name of an enum's
  member, or the state that `objects` and `exceptions` describe;
- the name of a generic model with its arguments, as in `{"$generic shop/Page[int]":{"total":5}}`;
- `{"$unlisted shop/Code":["OTHER",57]}`, a member of an enum that `_missing_` has made;
- `{"$shared":"gateway"}`, a shared object;
- `{"$registered":[name, data, repr]}`, a value of a type that the user has registered;
- `{"$extension":[...]}`, what a `ValueExtension` has put in the place of a value;
- `{"$hidden":...}`, around a field that must never be displayed.

A later release may add tags, without a colon. `loads` reports such a value as written by it.

The modules:

* `values`: `Values`, the entry point, with `dumps`, `loads`, `digest`; refuses a value that is too
  large
* `vocabulary`: the limits of size and depth; registered types and shared objects
* `writing`: chooses how a value is written; refuses cycles, ORM objects and unsupported types
* `reading`: turns data, which may be forged, into a value
* `refusal`: the error that names the part which cannot be written or read
* `forms`: the builtin types that JSON lacks, such as tuples, sets, bytes and dates
* `objects`: fields as JSON; what happens when a class has gained or lost a field
* `members`: the members of enums, also combined flags and those from `_missing_`
* `type_arguments`: the tag of a generic model such as `Page[int]`, and how it is found again
* `layouts`: which classes can be stored, their defaults; makes an instance without its constructor
* `models`: supports pydantic's secrets, URLs, private state and serializers
* `class_names`: the stored name of a class, and how it is found again, also after a rename
* `checked_renames`: checks the argument `renames=`, and finds the classes that it names
* `exceptions`: the arguments, cause, notes and frames of an exception
* `exception_classes`: substitutes for an exception's class that is local, or not imported
* `omitted`: the placeholder for a part of an exception that could not be stored
* `digests`: what a value's hash covers, which decides when two arguments count as the same
* `snapshots`: tells whether a value has changed, without encoding it
* `aliases`: tells whether two objects hold the very same mutable part
* `display`: a stored value as text for readers, without its class and its hidden fields

Invariants:

- `dumps` accepts nothing that this code cannot read. It decodes each part that could fail, and a
  sample of each class: see `writing`.
- Reading checks the type of each part before it uses the part. It looks into the dicts of loaded
  modules, and imports only public modules of effactor. The only user code that it calls is: default
  factories, `__hash__` and `__eq__` of keys, the registered `decode`, the functions in `renames=`,
  an enum's `_missing_`, the hooks that run when a generic class gets its arguments, and the
  validators of a field that pydantic has serialized. None of these is given a shared object.
- No message or display shows a hidden field, and a shared object is shown only by its name.

Rejected: pickle and `__reduce__` (a file could run code); `Codec` (it needs the type of each part);
a digest of the encoding (it would change with modules, defaults and the order of dicts); decoding
in an `object_hook` of `json` (it works from the inside out, so it cannot know that a part is a key,
or that it belongs to a field which this release ignores).
"""

from effactor_interpreters.storage.values.aliases import shares_mutable_part
from effactor_interpreters.storage.values.class_names import is_loaded, unloaded_modules
from effactor_interpreters.storage.values.digests import is_same_digest
from effactor_interpreters.storage.values.display import shown
from effactor_interpreters.storage.values.snapshots import Snapshot
from effactor_interpreters.storage.values.values import STORED_VALUE, Values, from_json, is_too_new
from effactor_interpreters.storage.values.vocabulary import ValueExtension

__all__ = [
    "STORED_VALUE",
    "Snapshot",
    "ValueExtension",
    "Values",
    "from_json",
    "is_loaded",
    "is_same_digest",
    "is_too_new",
    "shares_mutable_part",
    "shown",
    "unloaded_modules",
]
