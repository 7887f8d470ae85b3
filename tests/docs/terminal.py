"""A Bash whose commands have a terminal, as they do for a reader."""

import contextlib
import os
import pathlib
import re
import select
import signal
import subprocess
import termios
import time
from collections.abc import Mapping, Sequence

PASSWORD = "correct horse battery staple"
# The commands come through a pipe, so the terminal shows only what they print. The subshell
# restores the last exit code for `echo $?`.
_LOOP = r"""
_code=0
while IFS= read -r -d '' -u "$1" _command; do
  (exit "$_code")
  eval "$_command"
  _code=$?
  printf '\036%d\036' "$_code" >/dev/tty
done
"""
_END = re.compile(rb"\x1e(\d+)\x1e")
_CONTROL_SEQUENCE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")
_LOCAL_MODES = 3  # an index into the result of tcgetattr


def visible_lines(output: str) -> list[str]:
    """What stays on the screen: no colours, and only the last version of a line that is redrawn."""
    lines = output.removesuffix("\n").split("\n")
    return [_CONTROL_SEQUENCE.sub("", line.rstrip("\r").rpartition("\r")[2]) for line in lines]


class Terminal:
    """`wrapper` is a command that runs the shell, such as nsenter. The owner calls `close`."""

    def __init__(self, directory: pathlib.Path, environment: Mapping[str, str],
                 wrapper: Sequence[str] = ()) -> None:
        self._screen, tty = os.openpty()
        termios.tcsetwinsize(tty, (50, 100))
        commands, self._commands = os.pipe()
        self._shell = subprocess.Popen(
            ["setsid", "--ctty", *wrapper, "bash", "-c", _LOOP, "bash", str(commands)],
            cwd=directory, env={**environment, "TERM": "xterm"}, stdin=tty, stdout=tty, stderr=tty,
            pass_fds=[commands])
        os.close(commands)
        os.close(tty)
        self._unread = b""

    def run(self, command: str, seconds: float) -> tuple[int, str]:
        """Returns the exit code and the output. OSError: the command hangs or ends the shell."""
        os.write(self._commands, command.encode() + b"\0")
        deadline = time.monotonic() + seconds
        answered = 0
        while not (end := _END.search(self._unread)):
            if self._shell.poll() is not None or time.monotonic() > deadline:
                what = (f"the command did not end within {seconds:g} s"
                        if self._shell.returncode is None else "the shell has exited")
                raise OSError(f"{what}, after printing:\n{self._unread.decode(errors='replace')}")
            if select.select([self._screen], [], [], 0.05)[0]:
                # Reading fails once no process has the terminal open.
                with contextlib.suppress(OSError):
                    self._unread += os.read(self._screen, 1 << 16)
            elif len(self._unread) > answered and self._asks_for_password():
                answered = len(self._unread)
                os.write(self._screen, PASSWORD.encode() + b"\n")
        output, self._unread = self._unread[:end.start()], self._unread[end.end():]
        return int(end[1]), output.decode(errors="replace")

    def close(self) -> None:
        """Ends the shell and its background jobs."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._shell.pid, signal.SIGKILL)
        self._shell.kill()
        self._shell.wait()
        os.close(self._commands)
        os.close(self._screen)

    def _asks_for_password(self) -> bool:
        echoes = termios.tcgetattr(self._screen)[_LOCAL_MODES] & termios.ECHO
        return not echoes and self._unread.endswith(b": ")
