"""Plain clients, cluster clients and monitors all see each key once."""

import pathlib
import socket
from collections.abc import Callable

import pytest
import redis
import yaml

from chaos.clusters.addresses import free_ports
from chaos.clusters.grpc_cluster import NO_BALANCER, GrpcCluster
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import SOURCE
from resp import Wire, add_redis_ports
from shell import Shell

HOST = "127.0.0.1"
KEYS = sorted(b"k%d" % number for number in range(600))
MakeCluster = Callable[..., GrpcCluster]


def cluster_address(node: Node) -> str:
    wait_until(lambda: node.has_logged("started"), "the node logs its ports")
    return str([event for event in node.log_events() if "redis_cluster" in event][-1][
        "redis_cluster"])


def estimate(client: redis.Redis) -> int:
    return int(client.info("keyspace").get("db0", {"keys": 0})["keys"])


@pytest.mark.parametrize("third_port", ["picked", "given", "missing"])
def test_plain_and_cluster_clients_see_each_key_once(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path,
        third_port: str) -> None:
    cluster = make_cluster(flags=[*NO_BALANCER, "--shards=3"])
    ports, third = add_redis_ports(cluster), cluster.nodes[2]
    if third_port != "picked":
        third.flags.append(f"--advertise-redis={third.redis}")
    if third_port == "given":
        third.flags.append(f"--listen-redis-cluster={HOST}:{free_ports(1)[0]}")
    shell = Shell(program, cluster.start().nodes[0], tmp_path)
    assert bool(cluster_address(third)) == (third_port != "missing")
    cluster.wait_until_operable()
    for number in 1, 2, 3:
        shell.run(f"flotilla shard transfer {number} {number}")
    wires = [Wire(port) for port in ports]
    wait_until(lambda: all(b"cluster_size:3" in wire("cluster", "info") for wire in wires)
               and len({wire("cluster", "slots") for wire in wires}) == 1, "the nodes agree")
    plain, client = redis.Redis(HOST, ports[0]), redis.RedisCluster(HOST, ports[0])
    plain.mset(dict.fromkeys(KEYS, 1))

    assert sorted(plain.scan_iter()) == sorted(client.scan_iter()) == KEYS
    assert plain.dbsize() == client.dbsize(target_nodes=client.PRIMARIES) == len(KEYS)
    masters = [node.redis_connection for node in client.get_primaries()]
    wait_until(lambda: estimate(plain) == sum(map(estimate, masters)) == len(KEYS), "INFO agrees")
    if third_port == "missing":
        assert len(masters) == 1 and {node.port for node in client.get_nodes()} == set(ports)
        reader = redis.RedisCluster(HOST, ports[0], read_from_replicas=True)
        for number, key in enumerate(KEYS[:60], 2):
            reader.set(key, number)
            assert int(reader.get(key)) == number
        return
    assert "[OK] 600 keys in 3 masters" in shell.run(
        f"redis-cli --cluster check {HOST}:{ports[0]}").stdout
    wire = Wire(int(cluster_address(third).split(":")[1]))
    assert wire.pipeline([["reset"], ["get", "{06S}"]])[1].decode() == (
        f"-MOVED 0 {cluster_address(cluster.nodes[0])}\r\n")


def test_compose_publishes_every_redis_port_that_the_slot_map_names() -> None:
    services = yaml.safe_load((SOURCE / "docker-compose.yml").read_text())["services"]
    for name in "node1", "node2", "node3", "node4", "node5":
        node = services[name]
        named = [flag for flag in node["command"] if "redis" in flag] + [
            value for variable, value in node["environment"].items()
            if "REDIS" in variable and value]
        published = {port.rsplit(":", 1)[1] for port in node["ports"]}
        assert named and {address.rsplit(":", 1)[1] for address in named} <= published


def test_the_picked_port_stays_the_same_unless_it_is_taken(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(size=1, flags=["--shards=1"])
    node = cluster.nodes[0]
    port = 61000 + add_redis_ports(cluster)[0] % 4500
    with socket.create_server((HOST, port)):
        cluster.start()
        assert Wire(int(cluster_address(node).split(":")[1]))("ping") == b"+PONG\r\n"
    node.kill()
    cluster.start()
    assert Wire(port)("ping") == b"+PONG\r\n"


def test_info_follows_the_store_and_needs_no_majority(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(flags=["--shards=2"])
    client = redis.Redis(HOST, add_redis_ports(cluster)[0])
    shell = Shell(program, cluster.start().nodes[0], tmp_path)
    assert client.info("keyspace") == {}
    for value in 1, 2:
        client.mset(dict.fromkeys(KEYS, value))
    client.expire(KEYS[-1], 1000)
    wait_until(lambda: estimate(client) == 600, "overwrites add nothing")
    cluster.wait_until_operable()
    shell.run("flotilla shard split 1")
    client.delete(*KEYS[:100])
    wait_until(lambda: estimate(client) == 500, "the deleted keys are gone")

    for node in cluster.nodes[1:]:
        node.kill()
    for info in client.info(), client.pipeline().info().execute()[0]:
        assert (info["db0"]["keys"], info["db0"]["expires"]) == (500, 1)
        assert 700_000 < info["db0"]["avg_ttl"] <= 1_000_000
        assert 1 << 20 < info["used_memory"] and info["connected_clients"] == 1
    client.config_resetstat()
    stats = client.execute_command("INFO", "Stats", "nothing")
    assert (stats["total_commands_processed"], stats["total_net_output_bytes"]) == (1, 5)
    assert "used_memory" not in stats


def test_info_counts_only_for_users_who_may_read_all_keys(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(size=1, flags=["--shards=1"])
    add_redis_ports(cluster)
    shell = Shell(program, cluster.start().nodes[0], tmp_path)
    for line in ("flotilla put k v", "flotilla role add shop --read shop/",
                 "echo long-password | flotilla user add ada --role shop",
                 "echo long-password | flotilla user add root --role admin",
                 "FLOTILLA_USER=root FLOTILLA_PASSWORD=long-password flotilla auth enable"):
        shell.run(line)
    wire = Wire(int(cluster_address(cluster.nodes[0]).split(":")[1]))
    wait_until(lambda: wire("info").startswith(b"-NOAUTH"), "a login is required")
    for user in "root", "ada":
        info = wire.pipeline([["auth", user, "long-password"], ["info"]])[1]
        assert b"used_memory:" in info and (b"db0:keys=1," in info) == (user == "root")
