"""The library that breaks the clock and the disk of a process, in a process of our own."""

import errno
import os
import pathlib
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest

from chaos.clusters import hardware, processes
from chaos.clusters.hardware import Hardware

Look = Callable[[str], str]

WRITE = "file = os.open('data/f', os.O_RDWR | os.O_CREAT); os.pwrite(file, bytes(5000), 0)"


@pytest.fixture(name="broken")
def fixture_broken(tmp_path: pathlib.Path) -> Hardware:
    (tmp_path / "data").mkdir()
    return Hardware.at(tmp_path / "orders")


@pytest.fixture(name="look")
def fixture_look(tmp_path: pathlib.Path, broken: Hardware) -> Look:
    """Runs a line of Python with the library, and returns what it prints, or the number of its
    error."""
    library = hardware.build(tmp_path)
    variables = {"LD_PRELOAD": library, "CHAOS_HARDWARE": tmp_path / "orders",
                 "CHAOS_DATA": tmp_path / "data"}

    def look(line: str) -> str:
        program = f"import os, time\ntry:\n  {line}\nexcept OSError as error: print(error.errno)"
        return subprocess.run([sys.executable, "-B", "-c", program], cwd=tmp_path, check=True,
                              env={**os.environ, **{k: str(v) for k, v in variables.items()}},
                              capture_output=True, text=True).stdout.strip()

    return look


def test_the_wall_clock_is_wrong_and_the_monotonic_one_is_not(
        look: Look, broken: Hardware) -> None:
    assert abs(float(look("print(time.time())")) - time.time()) < 60
    assert broken.wrong_times == 0
    broken.clock_ahead_ns = -7200 * 10**9
    assert abs(float(look("print(time.time())")) + 7200 - time.time()) < 60
    assert abs(float(look("print(time.monotonic())")) - time.monotonic()) < 60
    assert broken.wrong_times > 0
    broken.clock_ahead_ns = 0
    broken.clock_since_ns, broken.clock_gains_ppm = time.monotonic_ns() - 1000 * 10**9, 500_000
    assert abs(float(look("print(time.time())")) - 500 - time.time()) < 60


def test_syncs_take_as_long_as_they_are_told(look: Look, broken: Hardware) -> None:
    broken.sync_delay_us = 300_000
    line = f"{WRITE}; begin = time.monotonic(); os.fsync(file); print(time.monotonic() - begin)"
    assert float(look(line)) >= 0.3
    assert broken.delayed == 1


def test_a_write_to_a_hung_disk_returns_when_the_disk_does(
        look: Look, broken: Hardware, tmp_path: pathlib.Path) -> None:
    broken.hangs = 1
    with ThreadPoolExecutor() as threads:
        printed = threads.submit(look, f"{WRITE}; print('written')")
        try:
            processes.wait_until(lambda: broken.hung, "the write hangs", 60)
            assert (tmp_path / "data/f").stat().st_size == 0
        finally:
            broken.hangs = 0
    assert printed.result() == "written"


@pytest.mark.parametrize("bit, call", [
    (hardware.FAILS_SYNC, "os.fdatasync(file)"), (hardware.FAILS_WRITE, "os.pwrite(file, b'', 0)"),
    (hardware.FAILS_READ, "os.pread(file, 1, 0)")])
def test_calls_fail_only_for_data(look: Look, broken: Hardware, bit: int, call: str) -> None:
    look(WRITE)
    broken.fails = bit
    opened = "file = os.open('{}', os.O_RDWR); {}; print('fine')"
    assert look(opened.format("data/f", call)) == str(errno.EIO)
    assert look(opened.format("orders", call)) == "fine"
    assert broken.failed == 1


def test_space_that_is_given_back_can_be_used_again(look: Look, broken: Hardware) -> None:
    broken.free_bytes, broken.is_short_of_space = 8192, 1
    assert int(look("s = os.statvfs('data'); print(s.f_bavail * s.f_frsize)")) > 8192
    assert int(look("s = os.statvfs(os.path.abspath('data')); print(s.f_bavail * s.f_frsize)")) \
        == 8192
    assert look(f"{WRITE}; {WRITE}; print('fits')") == "fits"
    assert look("os.posix_fallocate(os.open('data/g', os.O_RDWR | os.O_CREAT), 0, 5000)") \
        == str(errno.ENOSPC)
    assert broken.refused == 1
    assert look("os.ftruncate(file := os.open('data/f', os.O_RDWR), 1000); "
                "os.pwrite(file, bytes(6000), 0); os.unlink('data/f'); print('fits')") == "fits"
