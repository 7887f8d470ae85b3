"""What the kernel knows of the machine, and of the work that others do on it."""

import contextlib
import os
import pathlib
import re
import time
from collections.abc import Iterable, Sequence

from chaos.clusters import processes

# Other work may take this share of all cores while the machine counts as quiet.
QUIET_SHARE = 0.12
CORES = os.cpu_count() or 1


def describe() -> str:
    model = re.search(r"model name\s*: (.*)", _read("/proc/cpuinfo"))
    gibibytes = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    return f"{CORES} cores ({model[1] if model else os.uname().machine}), {gibibytes:.0f} GiB"


def bytes_written() -> int:
    """To all disks. A process's own count takes a whole large page for each write into it."""
    return 1024 * _number_after("pgpgout", "/proc/vmstat")


def peak_memory_bytes(pid: int) -> int:
    return 1024 * _number_after("VmHWM", f"/proc/{pid}/status")


def cache_files(paths: Iterable[pathlib.Path]) -> None:
    """Reads the files into the page cache. A compaction may remove some of them meanwhile."""
    block = bytearray(1 << 20)
    for path in paths:
        with contextlib.suppress(FileNotFoundError), path.open("rb", buffering=0) as file:
            while file.readinto(block):
                pass


class OtherWork:
    """Measures the CPU time that goes to others, or to other guests of the same host.

    A child counts as ours once it has ended, or if it is among `running`.
    """

    def __init__(self, running: Sequence[int] = ()) -> None:
        self._running = running
        self._begun = time.monotonic()
        self._before = self._seconds()

    def share(self) -> float:
        return max(0.0, self._seconds() - self._before) / (time.monotonic() - self._begun) / CORES

    def _seconds(self) -> float:
        user, nice, system, _, _, _, softirq, steal = map(int, _read("/proc/stat").split()[1:9])
        busy = (user + nice + system + softirq + steal) / os.sysconf("SC_CLK_TCK")
        return busy - sum(os.times()[:4]) - float(sum(map(processes.cpu_seconds, self._running)))


def wait_until_quiet(seconds: float) -> None:
    """Gives up after `seconds`: the measurement then says that it was disturbed."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        others = OtherWork()
        time.sleep(0.2)
        if others.share() <= QUIET_SHARE:
            return


def _read(path: str) -> str:
    return pathlib.Path(path).read_text(encoding="ascii", errors="replace")


def _number_after(name: str, path: str) -> int:
    found = re.search(rf"^{name}:?\s+(\d+)", _read(path), re.MULTILINE)
    return int(found[1]) if found else 0
