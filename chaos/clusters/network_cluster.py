"""Nodes that have a network of their own, which can be cut.

Each node is in a network namespace, joined to the others by a bridge in the namespace that this
process enters. The machine's own network is neither seen nor touched, and the kernel takes all of
it away with the last process. Needs root.
"""

import os
import pathlib
import subprocess
from typing import Iterable

from chaos.clusters import private_namespaces, processes
from chaos.clusters.local_cluster import LocalCluster
from chaos.clusters.node import Node

BRIDGE = "bridge0"
_NETWORK = "10.77.0"
OWN_HOST = f"{_NETWORK}.254"
# Apart from the callers', so that a node that is cut off from those can still ask for names.
NAME_SERVER_HOST = f"{_NETWORK}.253"
# What one node sends, and what is sent to it, vanishes at its port of the bridge.
_CUT = """
table bridge {table} {{
  chain from_node {{ type filter hook prerouting priority 0; iifname "{port}" drop; }}
  chain to_node {{ type filter hook postrouting priority 0; oifname "{port}" drop; }}
}}
"""


def enter_new_network() -> None:
    """Takes this process, and all that it starts, out of the machine's network; PermissionError."""
    private_namespaces.enter()
    # Left alone, a bridge takes the lowest address of its ports. A new node could change it, and
    # the others would send to the old one for half a minute.
    _run("ip", "link", "add", BRIDGE, "address", "02:00:00:00:00:01",
         "type", "bridge", "forward_delay", "0")
    for host in (OWN_HOST, NAME_SERVER_HOST):
        _run("ip", "address", "add", f"{host}/24", "dev", BRIDGE)
    _run("ip", "link", "set", BRIDGE, "up")


def plan(folder: pathlib.Path, count: int = 3) -> list[Node]:
    """Nodes with an address each."""
    return [Node(number, f"{_NETWORK}.{number}", 6170, 6171, 6172, folder / f"node{number}",
                 redis_port=6173)
            for number in range(1, count + 1)]


class NetworkCluster(LocalCluster):
    """A LocalCluster whose nodes can be cut off. Call enter_new_network first."""

    def __init__(self, nodes: Iterable[Node], flags: Iterable[str] = ()) -> None:
        # Nobody but this process can reach the addresses.
        super().__init__(nodes, [*flags, "--insecure"])
        self._networks: dict[int, subprocess.Popen] = {}

    def cut(self, node_id: int) -> None:
        """Nothing comes through any more, and nobody is told: connections stay open."""
        rules = _CUT.format(table=f"cut{node_id}", port=port_of(node_id))
        subprocess.run(["nft", "-f", "-"], input=rules, text=True, check=True)

    def mend(self, node_id: int) -> None:
        _run("nft", "delete", "table", "bridge", f"cut{node_id}")

    def kill_all(self) -> None:
        super().kill_all()
        for node_id, network in self._networks.items():
            # The kernel would take it away as well, but not before another cluster may want one.
            subprocess.run(["ip", "link", "delete", port_of(node_id)], check=False,
                           stderr=subprocess.DEVNULL)
            network.kill()
            network.wait()
        self._networks.clear()

    def network_of(self, node_id: int) -> str:
        """The node's network namespace, which stays while the node is down."""
        if node_id not in self._networks:
            self._networks[node_id] = self._make_network(node_id)
        return f"/proc/{self._networks[node_id].pid}/ns/net"

    def _wrapper(self, node_id: int) -> list[str]:
        return ["nsenter", f"--net={self.network_of(node_id)}"]

    def _make_network(self, node_id: int) -> subprocess.Popen:
        """A process that does nothing but keep the namespace."""
        node = self.nodes[node_id]
        holder = processes.start(["unshare", "--net", "sleep", "infinity"], node.log)
        own = os.readlink("/proc/self/ns/net")
        processes.wait_until(lambda: os.readlink(f"/proc/{holder.pid}/ns/net") != own,
                             f"node {node_id} has a network", 10)
        port = port_of(node_id)
        _run("ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", holder.pid)
        _run("ip", "link", "set", port, "master", BRIDGE, "up")
        for command in (["ip", "link", "set", "lo", "up"],
                        ["ip", "address", "add", f"{node.host}/24", "dev", "eth0"],
                        ["ip", "link", "set", "eth0", "up"]):
            _run("nsenter", f"--net=/proc/{holder.pid}/ns/net", *command)
        return holder


def port_of(node_id: int) -> str:
    """The node's port of the bridge."""
    return f"port{node_id}"


def _run(*command: object) -> None:
    subprocess.run([str(part) for part in command], check=True)
