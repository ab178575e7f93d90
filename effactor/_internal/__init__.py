"""What several packages need, and no user: nothing here is public.

* `arguments`: checks of counts, durations and types, with their errors
* `quoting`: how a value is shortened and redacted in errors, logs and reports
* `errors`: `EffactorError`, the base class of the errors of all packages
* `declared`, `fields`, `attributes`: the fields of dataclasses, pydantic models and other objects
* `canonical`: the text of a value that is the same in each process, for digests
* `exception_parts`: takes an exception apart, for stores and other processes
* `standard_types`, `subclasses`: how stores and topics take apart paths, results and the like
* `type_hints`, `typevars`: reading annotations; the type variables of signatures
* `module_names`: the public name under which a class or function is stored and shown
* `private_names`: the check that another library has the private names that a module uses
* `lazy`, `defaults`: names that load at their first use; the interpreters that nobody has named

Does not belong here: what only one package uses.
"""
