"""The clock and the disk of a node, as a library shows them that is preloaded into its process."""

from __future__ import annotations

import ctypes
import mmap
import pathlib
import subprocess

_SOURCES = pathlib.Path(__file__).resolve().parents[1] / "hardware"
FAILS_SYNC, FAILS_WRITE, FAILS_READ = 1, 2, 4
HOUR = 3600
DAY = 24 * HOUR


class Hardware(ctypes.Structure):
    """What is written here counts at once; chaos/hardware/hardware.h says what it means."""

    clock_ahead_ns: int
    clock_gains_ppm: int
    clock_since_ns: int
    sync_delay_us: int
    write_delay_us: int
    is_short_of_space: int
    free_bytes: int
    fails: int
    hangs: int
    wrong_times: int
    delayed: int
    refused: int
    failed: int
    hung: int

    _fields_ = [(name, ctypes.c_int64) for name in __annotations__]

    @classmethod
    def at(cls, path: pathlib.Path) -> Hardware:
        """Without any fault; the file stays mapped as long as the result lives."""
        path.write_bytes(bytes(ctypes.sizeof(cls)))
        with path.open("r+b") as file:
            return cls.from_buffer(mmap.mmap(file.fileno(), 0))


def build(folder: pathlib.Path) -> pathlib.Path:
    """The library, made anew: it takes a second and needs no place in the build."""
    library = folder / "hardware.so"
    subprocess.run(["cc", "-D_GNU_SOURCE", "-O2", "-shared", "-fPIC", "-o", library,
                    *sorted(_SOURCES.glob("*.c"))], check=True)
    return library


class WallClock:
    """A wall clock for child processes. It can be set while they run."""

    def __init__(self, folder: pathlib.Path, seconds_ahead: int = 0) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        orders = folder / "hardware"
        self._hardware = Hardware.at(orders)
        self.variables = {"LD_PRELOAD": str(build(folder)), "CHAOS_HARDWARE": str(orders)}
        self.set(seconds_ahead)

    @property
    def wrapper(self) -> list[str]:
        """The words that make a command run by this clock."""
        return ["env", *(f"{name}={value}" for name, value in self.variables.items())]

    def set(self, seconds_ahead: int) -> None:
        self._hardware.clock_ahead_ns = seconds_ahead * 10**9
