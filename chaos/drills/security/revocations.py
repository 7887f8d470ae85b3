"""Rights that end while connections are open, or while a node is alone."""

import json
import queue
import time
from typing import Any

from chaos.clusters import processes
from chaos.clusters.node import Node
from chaos.clusters.python_api import api
from chaos.drills.security.connections import FLAGS
from chaos.drills.security.doors import CLOSED, OK, Guest, Redis, ask, call, reason_of, visit_grpc
from chaos.drills.security.house import House
from chaos.drills.stage import require


class Stream:
    def __init__(self, node: Node, guest: Guest) -> None:
        self._requests: queue.Queue[Any] = queue.Queue()
        self._channel = guest.channel(node.client)
        self._answers = api.kv_service.KvServiceStub(self._channel).Pipeline(
            iter(self._requests.get, None), metadata=guest.metadata, timeout=60)

    def put(self, *keys: bytes) -> list[str]:
        """Sends all in one message."""
        self._requests.put(api.kv.PipelineRequest(
            operations=[{"id": i, "put": {"key": key}} for i, key in enumerate(keys)]))
        results: dict[int, str] = {}
        while len(results) < len(keys):
            for result in next(self._answers).results:
                results[result.id] = reason_of(result.error) if result.HasField("error") else OK
        return [results[i] for i in range(len(keys))]

    def close(self) -> None:
        self._requests.put(None)
        self._channel.close()


def revoke(house: House, guest: Guest, words: str, *expected: str) -> None:
    open_ones = [(Stream(node, guest), Redis(node, guest)) for node in house.nodes.values()]
    for stream, redis in open_ones:
        own, foreign = stream.put(b"shop/3", b"bank/3")
        house.admits("a stream", own)
        house.admits("a connection", redis.ask("GET shop/1"))
    house.refuses("a foreign key in a merged message", foreign, "PERMISSION_DENIED")
    house.run(*words.split(), stdin="another\n")
    # The promise is one of time. The tool returns 0.4 s after the change, and this is the rest.
    time.sleep(0.6)
    for stream, redis in open_ones:
        house.refuses(f"open stream after {words}", stream.put(b"shop/3")[0], *expected)
        house.refuses(f"open Redis connection after {words}", redis.ask("GET shop/1"), *expected)
        stream.close()


def try_open_connections(house: House) -> None:
    unknown = ("UNAUTHENTICATED", "NOAUTH")
    revoke(house, house.add_user("bob", "shop"), "user passwd bob", *unknown)
    token = json.loads(house.run("user", "token", "create", "bob", "--json"))
    revoke(house, house.await_login(Guest(house.trust, secret=token["token"])),
           f"user token revoke bob {token['id']}", *unknown)
    house.cert("client", "bob")
    revoke(house, Guest(house.trust, house.certs / "client-bob"), "user remove bob", *unknown)
    revoke(house, house.add_user("cy", "shop"), "user revoke cy shop", "PERMISSION_DENIED",
           "NOPERM")


def try_a_lone_node(house: House, ada: Guest) -> None:
    """Node 1 misses a removal, and comes back without the others."""
    node = house.nodes[1]
    stale: dict[str, Any] = {"key": b"shop/1", "consistency": "READ_CONSISTENCY_STALE"}
    house.admits("a stale read", ask(node, ada, "Get", **stale))
    cluster = call(node, house.root, "GetLayout", "backup").cluster_id
    log: dict[str, Any] = {"target": {"cluster_id": cluster, "shard_id": 1}, "after_index": 1 << 62}
    house.admits("a backup", ask(node, house.root, "ReadLog", "backup", **log))
    house.kill(1)
    house.run("user", "remove", "ada")
    house.kill(2)
    house.kill(3)
    for copy in ("its old copy", "no copy"):
        house.start(1, *FLAGS, house.tls)
        processes.wait_until(lambda: visit_grpc(node, ada) != CLOSED, "node 1 listens", 30)
        for name, guest in (("a removed user", ada), ("a stranger", Guest(house.trust))):
            house.refuses(f"{name} at a lone node with {copy}", ask(node, guest, "Get", **stale),
                          "NOT_READY", "UNAUTHENTICATED")
        house.refuses(f"a backup of a lone node with {copy}",
                      ask(node, house.root, "ReadLog", "backup", **log), "NOT_READY", CLOSED)
        house.kill(1)
        (node.folder / "data/ACCESS").unlink(missing_ok=True)
    house.start_all(*FLAGS, house.tls)
    house.refuses("a removed user after a restart", visit_grpc(node, ada), "UNAUTHENTICATED")


def check_audit(house: House) -> None:
    def lines() -> list[dict[str, Any]]:
        return [line for node in house.nodes for line in house.events(node, "data/audit.jsonl")]

    house.run("shard", "split", 1)
    wanted = {("access_change", "root"), ("cluster_change", "root"), ("permission_denied", "ada"),
              ("authentication_failed", "eve"), ("connection_refused", None)}
    processes.wait_until(lambda: wanted <= {(line["event"], line.get("user")) for line in lines()},
                         "the audit logs have all kinds of lines", 20)
    for number, node in house.nodes.items():
        written = node.log.read_bytes() + (node.folder / "data/ACCESS").read_bytes()
        written += str(lines()).encode()
        require(b"secret-of" not in written and b"flt_" not in written, f"node {number} tells")
