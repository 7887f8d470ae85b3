"""Starts the sides of a copy."""

import contextlib
import pathlib
from collections.abc import Iterator

from chaos.clusters import etcd
from chaos.clusters.local_cluster import LocalCluster
from chaos.clusters.node import plan, with_redis_ports
from chaos.clusters.redis_server import RedisServer
from chaos.drills.migration.stores import EtcdStore, RedisStore, Store
from chaos.drills.migration.target import Target


@contextlib.contextmanager
def flotilla(folder: pathlib.Path, size: int, *flags: str) -> Iterator[Target]:
    nodes = with_redis_ports(plan(folder, size))
    with LocalCluster(nodes, flags):
        yield Target(nodes)


def store_of(server: RedisServer) -> RedisStore:
    return RedisStore(f"redis://{server.endpoint}", server.host, server.port)


@contextlib.contextmanager
def source_of(kind: str, folder: pathlib.Path, size: int) -> Iterator[Store]:
    if kind == "etcd":
        with etcd.EtcdCluster(etcd.program(), folder, size) as members:
            yield EtcdStore(members.endpoints)
    elif kind == "redis":
        with RedisServer(folder) as server:
            yield store_of(server)
    else:
        with flotilla(folder, size) as cluster:
            yield cluster
