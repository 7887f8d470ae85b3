"""Many clients behind one address log in at once, as after a restart of their node."""

import concurrent.futures
from collections.abc import Callable

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from resp import Wire, add_redis_ports
from web import add_users, basic, call, tool

USERS = [f"user{number}" for number in range(24)]


def test_logins_wait_their_turn_on_every_port(make_cluster: Callable[..., GrpcCluster]) -> None:
    cluster = make_cluster(1, ["--access.max-age=60s"])
    (node,), (port,) = cluster.nodes, add_redis_ports(cluster)
    cluster.start()

    def over_redis(user: str) -> None:
        assert Wire(port)("auth", user, "secret") == b"+OK\r\n"

    def over_grpc(user: str) -> None:
        login = [("authorization", basic(user, "secret")["Authorization"])]
        node.admin.GetShardMap(api.cluster.GetShardMapRequest(), metadata=login, timeout=30)

    def over_http(user: str) -> None:
        assert call(node, "GET", "/v1/slow-requests", None, basic(user, "secret")).status == 200

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda user: tool(node, "user", "add", user, stdin="secret"), USERS))
    add_users(node)
    for log_in in (over_redis, over_grpc, over_http):
        node.kill()
        wait_until(node.start().is_ready, "the node has restarted, and remembers no password")
        with concurrent.futures.ThreadPoolExecutor(len(USERS)) as pool:
            list(pool.map(log_in, USERS))
