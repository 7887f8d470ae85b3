"""Nodes that know each other by name only, and the name server that tells them where they are."""

import dataclasses
import pathlib
from typing import Iterable

from chaos.clusters.name_service import Names, NameServer
from chaos.clusters.network_cluster import NAME_SERVER_HOST, NetworkCluster
from chaos.clusters.node import Node


def _named(node: Node) -> Node:
    return dataclasses.replace(node, name=f"node{node.number}")


class NamedCluster(NetworkCluster):
    """One at a time: while there is one, this process asks its name server, too."""

    def __init__(self, folder: pathlib.Path, nodes: Iterable[Node], flags: Iterable[str] = ()
                 ) -> None:
        """`folder`: for files that say how names are looked up."""
        super().__init__(map(_named, nodes), flags)
        self.name_server = NameServer(NAME_SERVER_HOST)
        self.name_server.addresses = {node.name: node.host for node in self.nodes.values()}
        self._names = Names(folder)
        self._names.servers(NAME_SERVER_HOST)

    def join(self, node: Node) -> None:
        self.name_server.addresses[_named(node).name] = node.host
        super().join(_named(node))

    def kill_all(self) -> None:
        super().kill_all()
        self._names.close()
        self.name_server.close()
