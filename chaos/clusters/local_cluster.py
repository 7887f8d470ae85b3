"""Nodes as processes on this machine, driven through the command-line client."""

import contextlib
import os

from chaos.clusters import processes
from chaos.clusters.client import Client
from chaos.clusters.node import PROGRAMS, READY_SECONDS_MAX, wait_until_ready


def temporary_parent():
    """Where data goes that must meet a real disk: /tmp is memory on many machines."""
    return os.environ.get("TMPDIR", "/var/tmp")


class LocalCluster:
    """Starts, kills and restarts nodes; a context manager that leaves none running.

    Nodes in the plural are by node id. `flags` are for every node.
    """

    def __init__(self, nodes, flags=()):
        self.nodes = {node.number: node for node in nodes}
        self._flags = [f"--initial-nodes={len(self.nodes)}", *flags]

    @property
    def client(self):
        return Client([PROGRAMS / "flotilla"], self.endpoints)

    @property
    def endpoints(self):
        return [node.client for node in self.nodes.values()]

    @property
    def running(self):
        """The nodes that run."""
        return {node_id: node for node_id, node in list(self.nodes.items()) if node.running}

    @property
    def pids(self):
        return [node.process.pid for node in self.nodes.values() if node.process]

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            stack.callback(self.kill_all)
            self.start_all()
            self.wait_ready()
            stack.pop_all()
        return self

    def __exit__(self, *_):
        self.kill_all()

    def start_all(self, outlive=False):
        for node_id in self.nodes:
            self.start(node_id, outlive)

    def start(self, node_id, outlive=False):
        self.launch(node_id, self._flags, outlive)

    def add_flags(self, flags: list[str]) -> None:
        """They apply from each node's next start on."""
        self._flags = [*self._flags, *flags]

    def launch(self, node_id: int, flags: list[str], outlive: bool = False) -> None:
        node = self.nodes[node_id]
        node.folder.mkdir(parents=True, exist_ok=True)  # a wrapper may keep files there
        node.join = [other.advertised_peer for other in self.nodes.values()]
        node.flags, node.wrapper = flags, self._wrapper(node_id)
        node.start(outlive=outlive)

    def join(self, node):
        """Starts one more node, until the cluster knows it. It has no replica yet."""
        self.nodes[node.number] = node
        self.start(node.number)
        processes.wait_until(
            lambda: self.client.phases().get(node.number) == "serving", f"node {node.number} joins",
            READY_SECONDS_MAX)

    def wait_ready(self, authority=None):
        wait_until_ready(self.nodes.values(), authority=authority)

    def kill(self, node_id):
        """SIGKILL: what a node has not synced by now, it never will."""
        self.nodes[node_id].kill()

    def leave(self, node_id):
        """Stops a node, which does not belong to the cluster any more."""
        node = self.nodes.pop(node_id)
        if processes.stop(node.process) != 0:
            node.require_no_crash()

    def kill_all(self):
        for node in self.nodes.values():
            node.kill()

    def _wrapper(self, node_id):
        """The command that runs the node's program, if any."""
        return []
