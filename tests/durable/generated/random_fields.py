"""Random edits of the fields of a class, `depot.Parcel`, with their entries for `renames=`."""

from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final

from class_versions import MODULE, deployed, deployed_module
from hypothesis import strategies as st


@dataclass(frozen=True)
class FieldEdits:
    """A version of the class.

    Attributes:
        names: The name of each field, by what it means. Only the weight and the owner are required.
        scale: The stored number for a weight of 1.
        renames: The entries that lead to this version; None if the user has forgotten them.
        keeps_digests: Whether runs must continue, because the edits only rename and add fields.
    """

    names: dict[str, str]
    scale: int = 1
    renames: dict[str, Any] | None = None
    keeps_digests: bool = True


UNCHANGED: Final = FieldEdits({"owner": "owner", "weight": "weight", "note": "note"})


def _multiplied(former: str, new: str, old: Any) -> dict[str, int]:
    return {new: 10 * old[former]}


def _edited(version: FieldEdits, edit: str, meaning: str, new: str) -> FieldEdits:
    names = dict(version.names)
    renames = dict(version.renames or {})
    prefix = f"{MODULE}.Parcel."
    if edit == "rename":
        renames[prefix + names[meaning]] = new
        names[meaning] = new
    elif edit == "convert":
        renames[prefix + names["weight"]] = partial(_multiplied, names["weight"], new)
        names["weight"] = new
        version = replace(version, scale=10 * version.scale, keeps_digests=False)
    elif edit == "remove" and "note" in names:
        renames[prefix + names.pop("note")] = None
        version = replace(version, keeps_digests=False)
    else:
        names[new] = new
    return replace(version, names=names, renames=renames)


@st.composite
def field_edits(draw: st.DrawFn) -> FieldEdits:
    version = UNCHANGED
    for number in range(draw(st.integers(1, 4))):
        edit = draw(st.sampled_from(["rename", "rename", "convert", "remove", "add"]))
        meaning = draw(st.sampled_from(list(version.names)))
        version = _edited(version, edit, meaning, f"field{number}")
    is_forgotten = draw(st.sampled_from([False, False, False, True]))
    return replace(version, renames=None, keeps_digests=False) if is_forgotten else version


def in_version(version: FieldEdits) -> AbstractContextManager[Any]:
    lines = ["@dataclass(frozen=True, kw_only=True)", "class Parcel:"]
    for meaning, name in version.names.items():
        lines.append(f"    {name}: Any" + ("" if meaning in {"owner", "weight"} else " = ''"))
    lines += [f"NAMES = {version.names!r}", f"SCALE = {version.scale}"]
    return deployed("\n".join(lines))


def new_parcel(owner: str, *, weight: int, has_note: bool) -> object:
    """Return a parcel of the version that is deployed."""
    depot = deployed_module()
    values = {"owner": owner, "weight": weight * depot.SCALE, "note": "fragile" * has_note}
    return depot.Parcel(**{name: values.get(meaning, "") for meaning, name in depot.NAMES.items()})


def meaning_of(parcel: object) -> str:
    """Return a text for a parcel that is the same in all versions."""
    depot = deployed_module()
    weight = getattr(parcel, depot.NAMES["weight"]) / depot.SCALE
    return f"{weight} kg for {getattr(parcel, depot.NAMES['owner'])}"
