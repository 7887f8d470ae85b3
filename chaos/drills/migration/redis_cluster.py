"""A Redis Cluster of two primaries, and a third node without slots."""

import contextlib
import pathlib
from collections.abc import Iterator, Mapping

from chaos.clusters.addresses import free_ports
from chaos.clusters.processes import wait_until
from chaos.clusters.redis_server import RedisServer
from chaos.drills.migration.stores import RedisStore, Row


class Member(RedisStore):
    def __init__(self, server: RedisServer) -> None:
        super().__init__(f"redis://{server.endpoint}", server.host, server.port)
        self.server = server
        self.call = self.client.execute_command
        self.id = self.call("cluster", "myid")

    def keys(self) -> set[bytes]:
        return set(self.client.scan_iter(count=1000))


@contextlib.contextmanager
def redis_cluster(folder: pathlib.Path, *flags: object) -> Iterator[list[Member]]:
    with contextlib.ExitStack() as stack:
        buses = free_ports(3)
        members = [Member(stack.enter_context(RedisServer(
            folder / str(bus), "--cluster-enabled", "yes", "--cluster-port", bus,
            "--repl-diskless-sync-delay", 0, *flags))) for bus in buses]
        members[0].call("cluster", "addslotsrange", 0, 8191)
        members[1].call("cluster", "addslotsrange", 8192, 16383)
        for number, member in enumerate(members):
            member.call("cluster", "set-config-epoch", number + 1)
        for number, member in enumerate(members):
            other = members[number - 1].server
            member.call("cluster", "meet", other.host, other.port, buses[number - 1])
        wait_until(lambda: all(b"state:ok" in member.call("cluster", "info")
                               and member.call("cluster", "nodes").count(b"master") == 3
                               for member in members), "the Redis cluster forms")
        yield members


def begin_move(slot: int, giver: Member, taker: Member, rows: Mapping[bytes, Row]) -> None:
    """The first steps of redis-cli --cluster reshard. Only the given keys move."""
    taker.call("cluster", "setslot", slot, "importing", giver.id)
    giver.call("cluster", "setslot", slot, "migrating", taker.id)
    giver.call("migrate", taker.server.host, taker.server.port, "", 0, 30_000, "keys", *rows)
