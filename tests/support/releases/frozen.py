"""The files that never change once they are on main: the migrations, and the stored samples.

tests/durable/journals/frozen.txt has a digest of each, the oldest first. A set of samples called
NAME consists of NAME.sql, NAME.json and the folder NAME, all beside that list.

Rejected: comparing with git tags. Most commits on main have none, and users run them all the same.
"""

from hashlib import sha256
from pathlib import Path, PurePosixPath
from typing import Final

from releases.versions import ROOT

JOURNALS: Final = "tests/durable/journals"
MIGRATIONS: Final = "interpreters/effactor_interpreters/storage/migrations"
LIST: Final = f"{JOURNALS}/frozen.txt"


class FrozenFiles:
    """The frozen files of the checkout in *root*. Paths are relative to it."""

    def __init__(self, root: Path = ROOT) -> None:
        self._root = root

    def _listed(self) -> dict[str, str]:
        lines = (self._root / LIST).read_text(encoding="utf-8").splitlines()
        return {path: digest for digest, path in map(str.split, lines)}

    def _present(self) -> dict[str, str]:
        digests: dict[str, str] = {}
        for folder in MIGRATIONS, JOURNALS:
            for file in sorted((self._root / folder).rglob("*.*")):
                path = file.relative_to(self._root).as_posix()
                if file.suffix in {".sql", ".json", ".jsonl"}:
                    # Read as text, because git may change the line endings.
                    digests[path] = sha256(file.read_text(encoding="utf-8").encode()).hexdigest()
        return digests

    def changed(self) -> list[str]:
        """List the frozen files that were changed or deleted."""
        present = self._present()
        return [path for path, digest in self._listed().items() if present.get(path) != digest]

    def not_frozen(self) -> list[str]:
        """List the migrations and samples that have no digest yet."""
        listed = self._listed()
        return [path for path in self._present() if path not in listed]

    def freeze(self) -> None:
        """Append the digests of new files. Those that are listed stay as they are."""
        present = self._present()
        lines = [f"{present[path]}  {path}\n" for path in self.not_frozen()]
        with (self._root / LIST).open("a", encoding="utf-8") as file:
            file.writelines(lines)

    def sample_names(self) -> list[str]:
        """Name the frozen sets of samples, the oldest first."""
        paths = map(PurePosixPath, self._listed())
        return [
            path.stem for path in paths if str(path.parent) == JOURNALS and path.suffix == ".sql"
        ]


NEWEST: Final = FrozenFiles().sample_names()[-1]
"""The name of the samples that today's code has written."""
