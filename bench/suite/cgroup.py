"""Limits a process to a share of one core, with version 1 or 2 of Linux's control groups."""

import contextlib
import os
import pathlib
from collections.abc import Iterator

ROOT = pathlib.Path("/sys/fs/cgroup")
# A process that has used its share stops for the rest of a period. The usual period of 100 ms
# would make those pauses five times as long.
PERIOD_US = 20_000


def _parent() -> pathlib.Path | None:
    if (ROOT / "cpu" / "cpu.cfs_quota_us").exists():
        return ROOT / "cpu"
    controllers = ROOT / "cgroup.subtree_control"
    return ROOT if controllers.exists() and "cpu" in controllers.read_text().split() else None


def can_limit_cpu() -> bool:
    parent = _parent()
    return parent is not None and os.access(parent, os.W_OK)


@contextlib.contextmanager
def cpu_limit(pid: int, cores: float) -> Iterator[None]:
    """Afterwards the process is in the root group, if it still runs."""
    parent = _parent()
    if parent is None:
        raise RuntimeError(f"{ROOT} has no cpu controller")
    group = parent / f"flotilla-bench-{pid}"
    quota = round(cores * PERIOD_US)
    group.mkdir()
    try:
        if parent == ROOT:
            (group / "cpu.max").write_text(f"{quota} {PERIOD_US}")
        else:
            (group / "cpu.cfs_period_us").write_text(str(PERIOD_US))
            (group / "cpu.cfs_quota_us").write_text(str(quota))
        (group / "cgroup.procs").write_text(str(pid))
        yield
    finally:
        for member in (group / "cgroup.procs").read_text().split():
            with contextlib.suppress(ProcessLookupError):
                (parent / "cgroup.procs").write_text(member)
        group.rmdir()
