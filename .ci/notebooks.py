"""Run the notebooks, and store them with their outputs. `make notebooks` calls this.

Only the text of an output is stored. Our diagrams are HTML with style sheets, which the viewer of a
repository may remove. The documentation runs the notebooks again, and shows the diagrams.
"""

from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

FOLDER: Final = Path(__file__).parents[1] / "notebooks"

# Imported by name, because their functions lack types.
nbclient = import_module("nbclient")
nbformat = import_module("nbformat")


def renew(path: Path) -> None:
    """Replace the outputs of a notebook. If a cell fails, the file stays as it is."""
    notebook = nbformat.read(path, as_version=4)
    with TemporaryDirectory() as folder:
        nbclient.execute(notebook, cwd=folder, record_timing=False, coalesce_streams=True)
    notebook.metadata.language_info = {"name": "python"}  # without the version of this machine
    for cell in notebook.cells:
        for output in cell.get("outputs", ()):
            if "data" in output:
                output.data = {"text/plain": output.data["text/plain"]}
    nbformat.write(notebook, path)


if __name__ == "__main__":
    for file in sorted(FOLDER.glob("*.ipynb")):
        renew(file)
