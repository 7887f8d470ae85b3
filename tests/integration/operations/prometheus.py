"""Debian's Prometheus and promtool, kept in ${XDG_CACHE_HOME:-~/.cache}/flotilla and reused."""

import json
import os
import pathlib
import subprocess
import tempfile
import urllib.parse
import urllib.request
from typing import Any

from chaos.clusters.addresses import free_ports
from chaos.clusters.environment import for_downloads
from chaos.clusters.processes import wait_until


def program(name: str) -> pathlib.Path:
    """Unpacks the package beside the system if need be: installing it would start a service."""
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    path = cache / "flotilla" / name
    if not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=path.parent) as scratch:
            subprocess.run(["apt-get", "-qq", "download", "prometheus"], cwd=scratch, check=True,
                           env=for_downloads())
            package, = pathlib.Path(scratch).glob("*.deb")
            subprocess.run(["dpkg-deb", "--extract", package, scratch], check=True)
            for each in ("prometheus", "promtool"):
                os.replace(pathlib.Path(scratch, "usr/bin", each), path.parent / each)
    return path


class Prometheus:
    """A server on loopback. Its owner calls `stop`."""

    def __init__(self, folder: pathlib.Path, configuration: dict[str, Any]) -> None:
        self._address = f"127.0.0.1:{free_ports(1)[0]}"
        (folder / "prometheus.yml").write_text(json.dumps(configuration))
        self._process = subprocess.Popen([
            program("prometheus"), f"--config.file={folder}/prometheus.yml", "--log.level=warn",
            f"--storage.tsdb.path={folder}/series", f"--web.listen-address={self._address}"])

    def stop(self) -> None:
        self._process.kill()
        self._process.wait()

    def await_data(self, expression: str, seconds: int = 30) -> list[dict[str, Any]]:
        return wait_until(lambda: self._query(expression), f"there is {expression}", seconds)

    def _query(self, expression: str) -> list[dict[str, Any]]:
        query = urllib.parse.urlencode({"query": expression})
        try:
            with urllib.request.urlopen(f"http://{self._address}/api/v1/query?{query}",
                                        timeout=10) as reply:
                return json.load(reply)["data"]["result"]
        except OSError:
            assert self._process.poll() is None, "Prometheus has ended"
            return []
