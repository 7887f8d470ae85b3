"""The soak's cluster: it has TLS and users, keeps its data between runs, and notices crashes."""

from __future__ import annotations

import contextlib
import http.client
import pathlib
import re
import shutil
import signal
import subprocess
from collections.abc import Iterable

from chaos.clients.redis_port import Connection, ErrorReply
from chaos.clusters import processes
from chaos.clusters.client import Client
from chaos.clusters.login import Login
from chaos.clusters.namespaces import NamespaceCluster
from chaos.clusters.node import PROGRAMS
from chaos.soak import model

# Restarts hide leaks, so this node restarts only in the first round of a run.
SPARED_NODE = 2
PATIENCE_SECONDS = 120
# Whatever fills up to a limit does so in the first quarter of two hours, and is no growth later.
_FLAGS = (f"--shards={model.SHARDS}", "--memory=512MiB", "--engine.cache=8MiB",
          "--engine.memtable=2MiB", "--log.flush-after=2MiB", "--log.segment-size=4MiB",
          "--log.budget=64MiB", "--watch.retention=20m")
_EXIT_FATAL = 70
# Another fault can make a graceful stop time out (6), or come before the node handles signals.
_EXITS_OF_STOP = (0, 6, -signal.SIGTERM)


class SoakCluster(NamespaceCluster):
    """Each node runs its own copy of flotillad, and keeps it until `install` is called."""

    def __init__(self, folder: pathlib.Path, count: int, flags: Iterable[str],
                 server: pathlib.Path) -> None:
        certs = folder / "certs"
        folder.mkdir(exist_ok=True)
        super().__init__(folder, len(list(certs.glob("node-*.crt"))) or count,
                         [*_FLAGS, f"--tls.dir={certs}", *flags])
        # Such a node loses its saved views even in an orderly stop. With two of them, an export
        # would not survive a rolling restart.
        self._nodes.has_power_cuts = lambda node_id: node_id == 1
        self.server = server
        self.root, self.writer = Login(certs, "root"), Login(certs, "writer")
        self.login: Login = Login(certs, "workloads")
        self._crashes: list[str] = []
        self._collected = {log: log.stat().st_size for log in folder.glob("node*/log.jsonl")}
        for node in self._nodes.nodes.values():
            node.program = node.folder / "flotillad"

    def __enter__(self) -> SoakCluster:
        with contextlib.ExitStack() as stack:
            stack.push(self)
            is_new = not self.root.certs.exists()
            if is_new:
                self._prepare_nodes()
            self._nodes.start_all()
            self._nodes.wait_ready(self.root.files[0])
            if is_new:
                self._add_users()
            stack.pop_all()
        return self

    @property
    def client(self) -> Client:  # type: ignore[override]
        return Client(self.root.command(PROGRAMS / "flotilla"), self.endpoints())

    def cli(self, *words: object) -> list[str]:
        """An administrator's command that outlasts any fault."""
        return [*self.root.command(PROGRAMS / "flotilla"), f"--timeout={PATIENCE_SECONDS}s",
                f"--endpoints={','.join(self.endpoints())}", *map(str, words)]

    def run(self, *words: object) -> None:
        run_command(self.cli(*words))

    def beside(self, program: str) -> list[str]:
        # Scans without a pause would take a whole core.
        pace = ["--scan-pause=3000"] if program == "reshard_load" else []
        return [*self.login.command(PROGRAMS / program), *pace]

    def version(self) -> str:
        return run_command([self._nodes.nodes[SPARED_NODE].program, "--version"]).strip()

    def cluster_version(self) -> int:
        """The lowest that a node reports; 0 if one does not answer."""
        gauges = (re.search(r"^flotilla_cluster_version (\d+)", self.metrics(number), re.MULTILINE)
                  for number in self.machines)
        return min(int(gauge[1]) if gauge else 0 for gauge in gauges)

    def flush(self, database: int) -> bool:
        endpoint = self.machines[SPARED_NODE].redis
        try:
            with contextlib.closing(Connection(endpoint, self.root)) as port:
                port.ask(["SELECT", database])
                port.ask(["FLUSHDB"], seconds=PATIENCE_SECONDS)
        except (OSError, ErrorReply):
            return False
        return True

    def install(self, number: int) -> None:
        """Gives a node that is down this run's server."""
        node = self._nodes.nodes[number]
        node.folder.mkdir(exist_ok=True)
        pathlib.Path(shutil.copy(self.server, node.folder / "flotillad.new")).replace(node.program)

    def kill(self, number: int) -> None:
        self._note_exit(number, [_EXIT_FATAL] if self.hardware(number).fails else [])
        super().kill(number)

    def stop(self, number: int) -> None:
        self._note_exit(number)
        if number in self.running():
            super().stop(number)
            self._note_exit(number, _EXITS_OF_STOP)

    def take_crashes(self) -> list[str]:
        for number in self.machines:
            self._note_exit(number)
        crashes, self._crashes = self._crashes, []
        return crashes

    def is_ready(self, number: int) -> bool:
        return bool(self._page(number, "/readyz"))

    def metrics(self, number: int) -> str:
        return self._page(number, "/metrics")

    def collect_logs(self, folder: pathlib.Path) -> None:
        """Appends only what the nodes have logged since the last call."""
        for number, node in self._nodes.nodes.items():
            with node.log.open("rb") as log, (folder / f"node{number}.jsonl").open("ab") as copy:
                log.seek(self._collected.get(node.log, 0))
                shutil.copyfileobj(log, copy)
                self._collected[node.log] = log.tell()

    def _note_exit(self, number: int, expected: Iterable[int] = ()) -> None:
        node = self._nodes.nodes[number]
        if node.process is None or node.running:
            return
        if node.process.returncode not in expected:
            self._crashes.append(f"node {number} ended with {node.process.returncode}: "
                                 f"{processes.tail(node.log, 3)}")
        node.kill()

    def _page(self, number: int, path: str) -> str:
        connection = http.client.HTTPSConnection(self._nodes.nodes[number].http, timeout=2,
                                                 context=self.root.context)
        with contextlib.closing(connection):
            try:
                connection.request("GET", path)
                response = connection.getresponse()
                return response.read().decode() if response.status == 200 else ""
            except (OSError, http.client.HTTPException):
                return ""

    def _prepare_nodes(self) -> None:
        self.run("cert", "ca")
        for number, machine in self.machines.items():
            self.run("cert", "node", number, machine.name, machine.address)
            self.install(number)
        for login in (self.root, self.writer, self.login):
            self.run("cert", "client", login.user)

    def _add_users(self) -> None:
        self.run("user", "add", self.root.user, "--role=admin", "--no-password")
        for login, prefix in ((self.writer, model.PREFIX), (self.login, "")):
            self.run("role", "add", login.user, "--read", prefix, "--write", prefix)
            self.run("user", "add", login.user, "--role", login.user, "--no-password")
        self.run("auth", "enable")


class CommandFailed(RuntimeError):
    """Has the command's error message."""


def run_command(command: Iterable[object], exits: Iterable[int] = (0,)) -> str:
    words = list(map(str, command))
    done = subprocess.run(words, capture_output=True, text=True, check=False,
                          stdin=subprocess.DEVNULL, timeout=10 * PATIENCE_SECONDS)
    if done.returncode not in exits:
        raise CommandFailed(f"{' '.join(words)}: {done.stderr.strip() or done.stdout.strip()}")
    return done.stdout
