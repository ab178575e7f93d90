"""What libraries may use of the runtime. `make lint` checks the modules that they import."""

import ast
from pathlib import Path

import effactor

ACTOR_SYSTEM = "effactor_interpreters.runtime.system.actor_system"


def test_libraries_import_only_the_public_class_from_the_module_of_the_actor_system() -> None:
    imported: set[str] = set()
    for path in Path(effactor.__file__).parent.rglob("*.py"):
        source = path.read_text(encoding="utf-8")
        if ACTOR_SYSTEM not in source:
            continue
        for node in ast.walk(ast.parse(source)):
            if isinstance(node, ast.ImportFrom) and node.module == ACTOR_SYSTEM:
                imported.update(alias.name for alias in node.names)
    assert imported == {"ActorSystem"}
