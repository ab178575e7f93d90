"""Run a script or a module in a fork of a process that has already made the slow imports.

Most of a short command's time goes into imports. The fork has its own folder, variables and output,
and ends as any Python does. A test of what gets imported, or of other code than this checkout's,
needs a new process instead.
"""

import atexit
import gc
import json
import os
import runpy
import subprocess
import sys
from collections.abc import Mapping, Sequence
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any


class WarmPython:
    """A process that imports *modules*, and forks for each command. The first command starts it."""

    def __init__(self, *modules: str) -> None:
        self._modules = modules
        self._process: subprocess.Popen[str] | None = None
        atexit.register(self._close)

    def run(
        self, arguments: Sequence[str], folder: Path, variables: Mapping[str, str]
    ) -> subprocess.CompletedProcess[str]:
        """Do what `python SCRIPT ...` or `python -m MODULE ...` does, and wait for its end."""
        with TemporaryDirectory() as temporary:
            outputs = [Path(temporary, name) for name in ("stdout", "stderr")]
            job = {"arguments": arguments, "folder": folder, "variables": dict(variables)}
            status = self._status_of(job | {"outputs": outputs})
            stdout, stderr = (file.read_text(encoding="utf-8") for file in outputs)
        return subprocess.CompletedProcess(arguments, status, stdout, stderr)

    def _status_of(self, job: Mapping[str, object]) -> int:
        if self._process is None:
            command = [sys.executable, "-P", __file__, *self._modules]
            variables = os.environ | {"PYTHONPATH": ""}  # each command brings its own
            pipe = subprocess.PIPE
            self._process = subprocess.Popen(
                command, env=variables, stdin=pipe, stdout=pipe, text=True
            )
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        try:
            print(json.dumps(job, default=str), file=self._process.stdin, flush=True)
            return int(self._process.stdout.readline())
        except BaseException:  # or the next command would get the status of this one
            self._process.terminate()
            self._close()
            raise

    def _close(self) -> None:
        if self._process is not None:
            self._process.communicate()
            self._process = None


def _serve() -> dict[str, Any]:
    """Fork for each job, and print its exit status. Only a fork returns, with its job."""
    for line in sys.stdin:
        pid = os.fork()
        if pid == 0:
            job: dict[str, Any] = json.loads(line)
            return job
        _, status = os.waitpid(pid, 0)
        print(os.waitstatus_to_exitcode(status), flush=True)  # noqa: T201
    sys.exit()


def _search_path() -> list[str]:
    return [each for each in os.environ.get("PYTHONPATH", "").split(os.pathsep) if each]


def _run(job: dict[str, Any]) -> None:
    for descriptor, file in enumerate([os.devnull, *job["outputs"]]):
        opened = os.open(file, os.O_RDWR | os.O_CREAT)
        os.dup2(opened, descriptor)
        os.close(opened)
    os.chdir(job["folder"])
    os.environ.clear()
    os.environ.update(job["variables"])
    sys.path[:0] = _search_path()
    sys.argv[:] = job["arguments"]
    if sys.argv[0] == "-m":
        del sys.argv[0]
        sys.path.insert(0, str(Path.cwd()))
        runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
    else:
        sys.path.insert(0, str(Path(sys.argv[0]).resolve().parent))
        runpy.run_path(sys.argv[0], run_name="__main__")


if __name__ == "__main__":
    gc.disable()
    for name in sys.argv[1:]:
        import_module(name)
    gc.freeze()  # or each fork would copy all memory when it collects garbage
    gc.set_threshold(50_000)
    gc.enable()
    _run(_serve())
