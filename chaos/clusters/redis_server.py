"""Debian's Redis on loopback."""

import pathlib
import shutil
import subprocess
from typing import Self

from chaos.clusters import addresses, processes


class RedisServer:
    """Takes no snapshots by itself. A context manager that leaves nothing running."""

    def __init__(self, folder: pathlib.Path, *flags: object) -> None:
        self.host = addresses.LOOPBACK
        self.port, = addresses.free_ports(1)
        self.endpoint = f"{self.host}:{self.port}"
        self.folder, self._flags = folder, flags
        # Debian's redis-server is this same link, in a package that also starts a service.
        program = shutil.which("redis-check-rdb")
        if program is None:
            raise RuntimeError("Redis is missing: install redis-tools")
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "redis-server").symlink_to(program)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def start(self) -> None:
        log = self.folder / "redis.log"
        log.unlink(missing_ok=True)
        self.process: subprocess.Popen[bytes] = processes.start(
            [self.folder / "redis-server", "--bind", self.host, "--port", self.port,
             "--dir", self.folder, "--save", "", *self._flags], log)

        def is_ready() -> bool:
            if self.process.poll() is not None:
                raise RuntimeError(f"Redis has ended:\n{processes.tail(log)}")
            return "Ready to accept connections" in log.read_text()

        processes.wait_until(is_ready, "Redis gets ready")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
