"""The service to which a store belongs. A process of another service is refused.

Any replica may claim any run, timer or message, and knows a program only by the name of its
function, and an actor's class only by its persistent name. So a second service in the same tables
would handle the work of the first with its own code.

A store knows its service in two ways:

* By its name, which a `Durable` or `ActorSystem(service=)` saves in `effactor_service`. The default
  name lists the top packages of the programs, as in "billing+shared". A deployment may add or
  remove a package, so two names mean the same service if one contains all packages of the other.
* By its code. `effactor_owners` has the top packages of the service's persistent classes, and the
  package that defines each persistent name. A process that has imported that code is that service.

So a process without `service=` is refused if it brings classes of its own under the service's
persistent names, except for subclasses, or if it has only persistent classes of other packages.
A user who moves a class to another top package passes `renames=`, or the `service=` that the error
names. The error comes when the system or a `Durable` is entered, or else when the first actor of a
class starts.

Version 0.1 saved no owners. Each of its states goes to the first process that has the state's
class, unless its timers name a class of another package. If the store has the name of a service,
only that service becomes the owner. But until that service starts, any process with such a class
can use the state.

Rejected:

* Routing each run to its service. Ids, limits and actors would still be shared.
* More rows in `effactor_service`. Earlier workers compare their name with each row.
"""

import sys
from collections.abc import Collection, Iterable, Mapping
from typing import Final, NamedTuple

from effactor._internal.quoting import quoted
from effactor_interpreters.storage.outbox.needs import Need, is_need
from effactor_interpreters.storage.transactions import (
    Transaction,
    as_key,
    execute,
    execute_many,
    lock,
)

_SEPARATOR: Final = "+"
_ALL_CLASSES: Final = "classes"  # the subject of the row that has the packages of all classes

_SAVE_OWNER: Final = """
    INSERT INTO effactor_owners (subject, name) VALUES ($1, $2)
    ON CONFLICT (subject) DO UPDATE SET name = excluded.name
"""
_FIND_KIND: Final = "SELECT kind FROM effactor_actors WHERE kind = $1 ORDER BY kind, id LIMIT 1"
_FIRST_KIND: Final = "SELECT min(kind) FROM effactor_actors"
# The senders of a kind begin with that kind and "/", which "0" follows in ASCII.
_SAMPLE_NEEDS: Final = """
    SELECT needs FROM effactor_channels WHERE sender > $1 AND sender < $2 ORDER BY sender LIMIT 100
"""


def name_of_packages(packages: Iterable[str]) -> str:
    """Join top-level packages into a name such as "billing+shared"."""
    return _SEPARATOR.join(sorted(set(packages)))


def packages_in(name: str) -> set[str]:
    """Split the name of a service. An empty name has no packages."""
    return set(name.split(_SEPARATOR)) - {""}


# ---------------------------------------------------------------- the name


def enter_name(where: str, name: str, path: str) -> Transaction[None]:
    """Store *name* if the database has no service yet. Raise `ValueError` if it has another."""
    yield from execute(
        "INSERT INTO effactor_service (id, name) VALUES (0, $1) ON CONFLICT DO NOTHING", name
    )
    yield from check_name(where, name, path)


def read_name() -> Transaction[str | None]:
    """Return the name of the database's service, or None if no process has saved it yet."""
    rows = yield from execute("SELECT name FROM effactor_service")
    return str(rows[0][0]) if rows else None


def check_name(where: str, name: str, path: str) -> Transaction[bool]:
    """Raise `ValueError` if the database belongs to another service.

    Return True if it belongs to *name*, and False if it has no service yet.
    """
    stored = yield from read_name()
    if stored is not None:
        _compare_names(where, name, path, stored)
    return stored is not None


def disown() -> Transaction[str | None]:
    """Forget the name and the code of the store's service, and return that name.

    The row of a Django deployment stays, because it says where the service runs, not which it is.
    """
    yield from lock("owners")
    name = yield from read_name()
    yield from execute("DELETE FROM effactor_service")
    yield from execute("DELETE FROM effactor_owners WHERE subject <> 'django'")
    return name


def _compare_names(where: str, name: str, path: str, stored: str) -> None:
    parts = packages_in(name)
    stored_parts = packages_in(stored)
    if not (parts <= stored_parts or stored_parts <= parts):
        raise _other_service_error(where, f"the tables in {path}", stored, name)


def _other_service_error(where: str, what: str, stored: str, own: str) -> ValueError:
    return ValueError(
        f"{where}: {what} belong to the service {quoted(stored)}, and this is {quoted(own)}; give "
        "each service its own file, or its own schema with ?schema= in the URL; if both are one "
        f"service, pass service={quoted(stored)}"
    )


# ---------------------------------------------------------------- the code


class Claim(NamedTuple):
    """What a process that wants to use a store knows about itself.

    Attributes:
        where: The public call, for errors.
        path: The store, for errors.
        name: Its `service=`, or the default name of its `Durable` for this store; else empty.
        is_named: Whether the user has chosen *name*.
        classes: The top packages that define each persistent name that the process knows.
        packages: All top packages that count as its own code.
        used_kind: The persistent name of an actor that is about to start; else empty.
        rivals: Those of *packages* that have another class with the name *used_kind*. To have
            imported a service's class does not let a different class use its states.
        is_complete: False while a system starts, because its `Durable` may follow, with a name.
    """

    where: str
    path: str
    name: str
    is_named: bool
    classes: Mapping[str, set[str]]
    packages: set[str]
    used_kind: str
    rivals: set[str]
    is_complete: bool

    def packages_for(self, kind: str) -> set[str]:
        """Return the packages whose actors of this kind the process may use."""
        return self.packages - self.rivals if kind == self.used_kind else self.packages

    @property
    def shown_name(self) -> str:
        """The name of its service in an error."""
        defining = self.classes.get(self.used_kind) or self.packages
        return self.name or name_of_packages(defining)


def save_claim(claim: Claim) -> Transaction[None]:
    """Check *claim* under a lock, and save the owners that the store lacks."""
    yield from lock("owners")
    new_rows = yield from check_claim(claim)
    yield from execute_many(_SAVE_OWNER, list(new_rows.items()))


def check_claim(claim: Claim) -> Transaction[dict[str, str]]:
    """Raise `ValueError` if the store is another service's. Return the rows that it lacks."""
    stored_name = (yield from read_name()) or ""
    rows = yield from execute("SELECT subject, name FROM effactor_owners")
    owners = {str(subject): packages_in(str(name)) for subject, name in rows}
    unowned = [kind for kind in claim.classes if _subject_of(kind) not in owners]
    earlier_kinds = yield from _kinds_with_states(unowned)
    if claim.name and stored_name:
        _compare_names(claim.where, claim.name, claim.path, stored_name)
    else:
        _check_classes(claim, owners, stored_name)
        for kind in earlier_kinds:
            yield from _check_earlier_timers(claim, kind, stored_name)
        known = owners.get(_ALL_CLASSES, set())
        if not (yield from _is_own_store(claim, stored_name, known, earlier_kinds)):
            return {}
    return _missing_rows(claim, owners, earlier_kinds)


def _subject_of(kind: str) -> str:
    return as_key(f"class {kind}")


def _kinds_with_states(kinds: Collection[str]) -> Transaction[list[str]]:
    by_key = {as_key(kind): kind for kind in kinds}
    rows = yield from execute_many(_FIND_KIND, [(key,) for key in by_key])
    return [by_key[key] for [key] in rows]


def _check_classes(claim: Claim, owners: Mapping[str, set[str]], stored_name: str) -> None:
    """Raise if another service has a class with one of our persistent names."""
    for kind in claim.classes:
        packages = owners.get(_subject_of(kind))
        if packages and packages.isdisjoint(claim.packages_for(kind)):
            raise _other_class_error(claim, kind, stored_name or name_of_packages(packages))


def _check_earlier_timers(claim: Claim, kind: str, stored_name: str) -> Transaction[None]:
    """Raise if the outbox shows that another service has stored actors of a kind without owner."""
    rows = yield from execute(_SAMPLE_NEEDS, f"{kind}/", f"{kind}0")
    needs = [Need.of(text) for [text] in rows if is_need(text)]
    class_names = [need.class_name for need in needs if need.name == kind and need.class_name]
    packages = {name.partition(":")[0].partition(".")[0] for name in class_names}
    others = packages - claim.packages_for(kind)
    is_shared = others != packages
    if not others or (is_shared and claim.is_named):
        return
    if is_shared and not stored_name:
        raise ValueError(
            f"{claim.where}: the services {quoted(sorted(packages))} share the actors {kind!r} in "
            f"{claim.path}; start the one that keeps them first, with service=, and give each "
            "other service its own file, or its own schema with ?schema= in the URL"
        )
    raise _other_class_error(claim, kind, stored_name or name_of_packages(others))


def _other_class_error(claim: Claim, kind: str, owner: str) -> ValueError:
    own = claim.name or name_of_packages(claim.classes[kind])
    return _other_service_error(claim.where, f"the actors {kind!r} in {claim.path}", owner, own)


def _is_own_store(
    claim: Claim, stored_name: str, known: set[str], earlier_kinds: Collection[str]
) -> Transaction[bool]:
    """Return whether the process may save itself as an owner. Raise if it may not use the store.

    Return False if we cannot tell yet. The process then works as before, but locks nobody out.

    Args:
        known: The packages of the persistent classes that the store knows.
        earlier_kinds: Our persistent names that have states, but no owner.
    """
    of_name = packages_in(stored_name)
    has_imported_programs = bool(of_name) and all(map(_is_imported, of_name))
    has_imported_classes = any(map(_is_imported, known))
    if has_imported_programs or has_imported_classes or claim.packages & (known | of_name):
        return True
    owner = stored_name or name_of_packages(known)
    if earlier_kinds:
        return not owner
    if owner and (known or claim.is_complete):
        what = f"the tables in {claim.path}"
        raise _other_service_error(claim.where, what, owner, claim.shown_name)
    if owner:
        return False
    [[other_kind]] = yield from execute(_FIRST_KIND)
    if other_kind is None or claim.is_named:
        return True
    if claim.is_complete:
        raise ValueError(
            f"{claim.where}: {claim.path} has actors {quoted(other_kind)}, whose class the service "
            f"{quoted(claim.shown_name)} lacks; give each service its own file, or its own schema "
            "with ?schema= in the URL; if both are one service, import that class, or pass service="
        )
    return False


def _is_imported(package: str) -> bool:
    return package != "__main__" and package in sys.modules


def _missing_rows(
    claim: Claim, owners: Mapping[str, set[str]], earlier_kinds: Collection[str]
) -> dict[str, str]:
    wanted = {_ALL_CLASSES: {each for packages in claim.classes.values() for each in packages}}
    for kind, packages in claim.classes.items():
        # Of several packages that define one persistent name, the first to use it is the owner.
        if kind == claim.used_kind or (kind in earlier_kinds and len(packages) == 1):
            wanted[_subject_of(kind)] = packages
    rows: dict[str, str] = {}
    for subject, packages in wanted.items():
        stored = owners.get(subject, set())
        if not packages <= stored:
            rows[subject] = name_of_packages(stored | packages)
    return rows
