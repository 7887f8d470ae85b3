"""Lines that take longer, also where the kernel has no netem.

The node's port leaves the network's bridge for one of its own, from which a program carries each
packet over, some time later:

    node -- port -- own bridge -- tap -- vde_switch -- wirefilter -- tap -- the network's bridge
"""

from __future__ import annotations

import os
import pathlib
import subprocess
import tempfile

from chaos.clusters import processes
from chaos.clusters.network_cluster import BRIDGE, port_of

# As Cluster.why_not knows it.
ABILITY = "lines that can be delayed"
_TUN = "/dev/net/tun"
_START_SECONDS_MAX = 10.0


def why_not() -> str | None:
    """What this machine lacks."""
    try:
        os.close(os.open(_TUN, os.O_RDWR))
    except OSError as error:
        return f"{_TUN}: {error.strerror}"
    return None


class Detours:
    """By the numbers of nodes; each has one line."""

    def __init__(self, folder: pathlib.Path) -> None:
        """`folder`: for logs."""
        self._folder = folder
        self._programs: dict[int, list[subprocess.Popen[bytes]]] = {}
        self._sockets: dict[int, tempfile.TemporaryDirectory[str]] = {}

    @property
    def pids(self) -> list[int]:
        return [program.pid for programs in self._programs.values() for program in programs]

    def open(self, number: int, ms: float, jitter_ms: int) -> None:
        """So much longer each way, give or take the jitter. Packets stay in order."""
        own, near, far = _devices(number)
        _ip(f"link add {own} type bridge forward_delay 0", f"link set {own} up",
            f"tuntap add {near} mode tap", f"link set {near} master {own} up",
            f"tuntap add {far} mode tap", f"link set {far} master {BRIDGE} up")
        # The path of a Unix socket has at most 107 bytes, and the folder's may be longer.
        self._sockets[number] = tempfile.TemporaryDirectory(prefix="flotilla-detour.")
        switch = f"{self._sockets[number].name}/switch"
        self._programs[number] = []
        self._start(number, near, "vde_switch", "--hub", "--tap", near, "--sock", switch)
        self._start(number, far, "wirefilter", "-v", f"{switch}:tap://{far}",
                    "-d", f"{ms}+{jitter_ms}")
        _ip(f"link set {port_of(number)} master {own}")

    def close(self, number: int) -> None:
        """What is still on its way is lost."""
        _ip(f"link set {port_of(number)} master {BRIDGE}")
        for program in reversed(self._programs.pop(number)):
            processes.stop(program)
        self._sockets.pop(number).cleanup()
        # With the taps the bridges forget who was behind them.
        _ip(*(f"link delete {device}" for device in _devices(number)))

    def close_all(self) -> None:
        for number in list(self._programs):
            self.close(number)

    def _start(self, number: int, tap: str, program: str, *arguments: str) -> None:
        """Returns when it serves the tap."""
        # Both take commands from their standard input, and end with it.
        self._programs[number].append(processes.start(
            [program, *arguments], self._folder / f"{program}{number}.log", stdin=subprocess.PIPE))
        processes.wait_until(lambda: "LOWER_UP" in _ip(f"link show {tap}"),
                             f"{program} delays the line of node {number}", _START_SECONDS_MAX)


def _devices(number: int) -> tuple[str, str, str]:
    """The bridge, and the taps on the node's side and on that of the network."""
    return f"detour{number}", f"near{number}", f"far{number}"


def _ip(*commands: str) -> str:
    """All by one process: there may be little left of the machine's time."""
    return subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True,
                          stdout=subprocess.PIPE, check=True).stdout
