"""Count the cores that this process may use, given its CPU affinity and its container's quota."""

import math
import os
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path, PurePosixPath


def usable_cores(root: Path = Path("/")) -> int:
    """Count the usable cores, rounding a fractional CPU quota up.

    *root* is the directory in which to look for `proc` and `sys`.
    """
    if sys.platform == "linux":
        cores = len(os.sched_getaffinity(0))
    else:
        cores = os.cpu_count() or 1
    for folder in _control_groups(root):
        # Most cgroups have no quota: the file is missing, or contains "max" or -1.
        with suppress(OSError, ValueError):
            quota = _quota_in_cores(folder)
            if quota > 0:
                cores = min(cores, math.ceil(quota))
    return cores


def _control_groups(root: Path) -> Iterator[Path]:
    """Yield the folders of this process's cgroups and their parents, whose quotas also apply."""
    try:
        lines = (root / "proc/self/cgroup").read_text().splitlines()
    except OSError:
        return
    for line in lines:
        _number, controllers, path = line.split(":", 2)
        if controllers == "":  # cgroup v2
            mount = root / "sys/fs/cgroup"
        elif "cpu" in controllers.split(","):
            mount = root / "sys/fs/cgroup/cpu"
        else:
            continue
        # Walk all the way up to the mount point. A container may have its own cgroup mounted there,
        # regardless of the path in /proc/self/cgroup.
        group = PurePosixPath(path.lstrip("/"))
        for each in (group, *group.parents):
            yield mount / each


def _quota_in_cores(folder: Path) -> float:
    if (folder / "cpu.max").exists():
        quota, period = (folder / "cpu.max").read_text().split()
    else:
        quota = (folder / "cpu.cfs_quota_us").read_text()
        period = (folder / "cpu.cfs_period_us").read_text()
    return int(quota) / int(period)
