"""Install an application from a wheel, and compare the source lines that pytest's output names."""

import re
import subprocess
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path
from zipfile import ZipFile

_METADATA = {
    "shop-1.dist-info/METADATA": "Metadata-Version: 2.1\nName: shop\nVersion: 1\n",
    "shop-1.dist-info/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
}


def install_wheel(files: Mapping[str, str], folder: Path) -> Path:
    """Install *files* by name, as from an index, and return their folder `site-packages`.

    That is the hardest case, because the installer does not record where the wheel came from.
    """
    content = {**files, **_METADATA}
    record = "shop-1.dist-info/RECORD"
    content[record] = "".join(f"{name},,\n" for name in [*content, record])
    with ZipFile(folder / "shop-1-py3-none-any.whl", "w") as wheel:
        for name, text in content.items():
            wheel.writestr(name, text)
    packages = folder / "lib/site-packages"
    options = (
        "--quiet",
        "--no-cache",
        "--no-index",
        f"--find-links={folder}",
        f"--target={packages}",
    )
    subprocess.run([sys.executable, "-m", "uv", "pip", "install", *options, "shop"], check=True)
    return packages


def source_lines_in(output: str, files: Iterable[str]) -> list[str]:
    """Return each mention of a line of *files*, such as `shop.py:12`."""
    # The notice of a failure comes only if the analysis is slow.
    output = re.sub(r"(?m)^.*: (schedule \d+|an example) fails with .*$", "", output)
    names = "|".join(re.escape(file.rpartition("/")[2]) for file in files)
    return re.findall(rf"\b(?:{names}):\d+", output)
