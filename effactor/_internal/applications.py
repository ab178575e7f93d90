"""Remember the modules that define a workflow, an actor or a web application.

The interpreters count their distributions as the user's code, even if they are installed.
"""

import sys
from collections.abc import Callable
from typing import Final

from effactor._internal.module_names import is_effactor_module

application_files: Final[set[str]] = set()
"""The source files of those modules."""

on_new_application: Final[list[Callable[[], None]]] = []
"""The functions that clear the caches which depend on `application_files`."""


def add_application(module: object) -> None:
    """Count the distribution of the imported module with this name as the user's."""
    file = getattr(sys.modules.get(str(module)), "__file__", None)
    if type(file) is str and file not in application_files and not is_effactor_module(str(module)):
        application_files.add(file)
        for clear_cache in on_new_application:
            clear_cache()
