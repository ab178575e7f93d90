"""Write the journal of this release to tests/durable/journals, and how its runs must end."""

import json
import tempfile
from importlib.metadata import version
from pathlib import Path

from released_runs import JOURNALS, first_life, load, second_life

if __name__ == "__main__":
    release = version("effactor")
    sql = first_life()
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "shop.db")
        load(sql, path)
        ends = json.dumps(second_life(path, seed=0), indent=1)
    (JOURNALS / f"{release}.sql").write_text(sql, encoding="utf-8")
    (JOURNALS / f"{release}.json").write_text(f"{ends}\n", encoding="utf-8")
