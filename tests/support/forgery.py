"""Forge stored values, and notice if decoding touches a shared object."""

import copy
import json
from collections.abc import Iterator
from typing import Any

from hypothesis import strategies as st

from effactor._internal.quoting import class_of

_ATOMS: list[object] = [None, True, 0, -1, 10**12, 1.5, "", "a", "1e999999999", [], {}]

touched: list[str] = []
"""What was done to a `Tripwire`."""


class Tripwire:
    """Records each use but `repr`."""


def _recorder(name: str) -> Any:
    def record(*_arguments: object, **_keywords: object) -> None:
        touched.append(name)
        raise RuntimeError(name)

    return record


for _name in "call getattr hash eq lt bool iter len getitem index int float str".split():  # noqa: SIM905
    setattr(Tripwire, f"__{_name}__", _recorder(_name))

TRIPWIRE = Tripwire()


def _containers(data: Any) -> Iterator[Any]:
    """Yield the lists and dicts in JSON data that are not empty."""
    if data and class_of(data) in {list, dict}:
        yield data
        children = data.values() if class_of(data) is dict else data
        for child in children:
            yield from _containers(child)


def forgeries(genuine: list[str], parts: list[object], keys: list[str]) -> st.SearchStrategy[str]:
    """Change genuine texts in a few places, using each other's parts and keys, and these."""
    trees = [json.loads(text) for text in genuine]
    containers = [container for tree in trees for container in _containers(tree)]
    dicts = [container for container in containers if class_of(container) is dict]
    genuine_keys = sorted({key for mapping in dicts for key in mapping})
    any_key = st.sampled_from(genuine_keys) | st.sampled_from(keys)
    any_part = st.sampled_from(parts) | st.sampled_from(containers) | st.sampled_from(_ATOMS)

    @st.composite
    def forged(draw: st.DrawFn) -> str:
        root = [copy.deepcopy(draw(st.sampled_from(trees)))]
        for _ in range(draw(st.integers(1, 3))):
            candidates = list(_containers(root))
            container = candidates[draw(st.integers(0, len(candidates) - 1))]
            key = draw(st.sampled_from(list(_keys_of(container))))
            change = draw(st.sampled_from(["replace", "wrap", "rename", "add"]))
            if change == "wrap":
                container[key] = {draw(any_key): container[key]}
            elif change == "replace" or class_of(container) is list:
                container[key] = copy.deepcopy(draw(any_part))
            elif change == "rename":
                container[draw(any_key)] = container.pop(key)
            else:
                container[draw(any_key)] = copy.deepcopy(draw(any_part))
        return json.dumps(root[0])

    return forged()


def _keys_of(container: Any) -> Any:
    return container.keys() if class_of(container) is dict else range(len(container))
