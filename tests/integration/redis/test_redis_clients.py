"""Debian's Redis clients run as they are, while shards are split and a leader is killed."""

import concurrent.futures
import pathlib
import subprocess
import threading
from collections.abc import Callable

import pytest
import redis

from chaos.clusters.grpc_cluster import NO_BALANCER, GrpcCluster, shard_of
from chaos.clusters.processes import wait_until
from resp import add_redis_ports
from shell import Shell

HOST = "127.0.0.1"
MakeCluster = Callable[..., GrpcCluster]


class Load:
    """Each client counts on keys of its own, so a lost or repeated write shows in its replies."""

    def __init__(self, port: int) -> None:
        self._stopping = threading.Event()
        self._port = port
        self._cli_count = 0
        self._pool = concurrent.futures.ThreadPoolExecutor(8)
        self._rounds: dict[str, int] = {}
        self._clients: list[concurrent.futures.Future[None]] = []

    def add(self, one_round: Callable[[int], None]) -> None:
        def repeat() -> None:
            while not self._stopping.is_set():
                one_round(self._rounds[one_round.__name__] + 1)
                self._rounds[one_round.__name__] += 1
        self._rounds[one_round.__name__] = 0
        self._clients.append(self._pool.submit(repeat))

    def stop(self) -> None:
        """Waits for the last rounds, which would otherwise keep retrying against dead nodes."""
        self._stopping.set()
        self._pool.shutdown()

    def await_progress(self) -> None:
        """Returns once every client has made a whole round."""
        before = dict(self._rounds)
        wait_until(lambda: any(client.done() for client in self._clients) or all(
            self._rounds[name] > rounds + 1 for name, rounds in before.items()), "all go on")
        for client in self._clients:
            if client.done():
                client.result()

    def run(self, command: str) -> str:
        program, *words = command.split()
        done = subprocess.run([program, "-h", HOST, "-p", str(self._port), *words], text=True,
                              capture_output=True, timeout=60, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def cli(self, _: int) -> None:
        # After a MOVED, redis-cli begins its 50 repeats anew.
        counts = self.run("redis-cli -c -r 50 incr cli").split()
        assert len(counts) >= 50
        for count in counts:
            self._cli_count += 1
            assert count == str(self._cli_count)

    def benchmark(self, number: int) -> None:
        self.run("redis-benchmark -c 10 -n 1000 incr benchmark")
        assert self.run("redis-cli get benchmark") == f"{1000 * number}\n"

    def cluster_benchmark(self, _: int) -> None:
        assert "GET" in self.run("redis-benchmark --cluster -c 9 -n 500 -r 99 -t set,get,hset -q")


def start(cluster: GrpcCluster, program: pathlib.Path, folder: pathlib.Path) -> tuple[Shell, int]:
    port = add_redis_ports(cluster)[0]
    shell = Shell(program, cluster.start().nodes[0], folder)
    shell.run("flotilla cluster status --wait 60s")
    cluster.wait_until_operable()
    wait_until(lambda: shell.run(f"redis-cli -p {port} cluster nodes").stdout.count("master") == 3,
               "the node knows the Redis ports of the others")
    return shell, port


def test_plain_clients_notice_nothing(make_cluster: MakeCluster, program: pathlib.Path,
                                      tmp_path: pathlib.Path) -> None:
    # The node that is killed must lead the shards of all clients, and not be the one they ask.
    cluster = make_cluster(flags=NO_BALANCER)
    shell, port = start(cluster, program, tmp_path)
    shards = {shard_of(key) for key in (b"{p}", b"cli", b"benchmark", b"hiredis")}

    def split() -> None:
        for shard in shards:
            shell.run(f"flotilla shard split {shard}")

    for shard in shards:
        shell.run(f"flotilla shard transfer {shard} 3")
    load, client = Load(port), redis.Redis(HOST, port)

    def python(number: int) -> None:
        assert client.pipeline().incr("{p}n").hincrby("{p}h", "n").execute() == [number] * 2

    counter = program.parent.parent / "tests/integration/hiredis_counter"
    with subprocess.Popen([counter, str(port), "hiredis"]) as hiredis:
        try:
            for one_round in python, load.cli, load.benchmark:
                load.add(one_round)
            for event in (split, cluster.nodes[2].kill):
                load.await_progress()
                event()
            load.await_progress()
            count = client.get("hiredis")
            wait_until(lambda: client.get("hiredis") != count, "hiredis goes on")
            assert hiredis.poll() is None
        finally:
            load.stop()
            hiredis.kill()


@pytest.mark.parametrize("redirect", ["false", "true"])
def test_cluster_clients_find_their_way(make_cluster: MakeCluster, program: pathlib.Path,
                                        tmp_path: pathlib.Path, redirect: str) -> None:
    cluster = make_cluster(flags=[f"--redis.redirect={redirect}"])
    shell, port = start(cluster, program, tmp_path)

    def await_masters(count: int) -> None:
        wait_until(lambda: f"cluster_size:{count}" in shell.run(
            f"redis-cli -p {port} cluster info").stdout, "every running node leads, and no other")

    await_masters(3)
    # redis-py 4.3 raises "cannot pickle" if the first node that it asks for the slots has died.
    client = redis.RedisCluster(HOST, port, cluster_error_retry_attempts=20,
                                dynamic_startup_nodes=False)
    # The tools end when a node that they are connected to dies, as they do with Redis.
    load, tools = Load(port), Load(port)

    def python(number: int) -> None:
        for key in "abcdefgh":
            assert int(client.get(key) or 0) == number - 1
            client.set(key, number)

    try:
        load.add(python)
        tools.add(tools.cli)
        tools.add(tools.cluster_benchmark)
        tools.await_progress()
        shell.run(f"flotilla shard split {shard_of(b'cli')}")
        tools.await_progress()
        tools.stop()
        cluster.nodes[2].kill()
        load.await_progress()
        await_masters(2)
        tools.cluster_benchmark(0)
    finally:
        load.stop()
        tools.stop()
