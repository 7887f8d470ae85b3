"""A node in a container of 512 MiB finds its memory budget, and keeps it under load."""

import collections
import concurrent.futures
import functools
import pathlib
import random
import re
import shutil
import signal
import subprocess
import uuid
from collections.abc import Callable, Iterator

import grpc
import pytest

from chaos.clusters.grpc_cluster import GrpcCluster, retry
from chaos.clusters.node import Node
from chaos.clusters.python_api import api
from resp import Wire, add_redis_ports

MIB = 1 << 20
BUDGET = 384 * MIB
LARGE = random.Random(1).randbytes(MIB)
MEDIUM = LARGE[:16 << 10]
LARGE_KEYS = 128
OVERLOADED = (grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.UNAVAILABLE,
              grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.ABORTED)

# Returns how many of its requests were served. An overloaded node may refuse the others.
Caller = Callable[[Node, int], int]


def docker(*arguments: str, stdin: bytes = b"") -> str:
    return subprocess.run(["docker", *arguments], input=stdin, stdout=subprocess.PIPE,
                          check=True).stdout.decode().strip()


@pytest.fixture
def container() -> Iterator[str]:
    """The name of an empty image, and of the container that the test may start from it."""
    if not shutil.which("docker") or subprocess.run(["docker", "info"], capture_output=True,
                                                    check=False).returncode:
        pytest.skip("a memory limit needs Docker")
    name = f"flotilla-memory-{uuid.uuid4().hex}"
    docker("import", "-", name, stdin=bytes(10240))
    yield name
    docker("rm", "--force", name)
    docker("rmi", name)


def confine(node: Node, name: str) -> None:
    """The container borrows this machine's libraries and network."""
    node.folder.mkdir(parents=True)
    owner = node.folder.stat()
    borrowed = [path for path in ("/usr", "/lib", "/lib64") if pathlib.Path(path).exists()]
    node.wrapper = ["docker", "run", f"--name={name}", "--memory=512m", "--memory-swap=512m",
                    "--network=host", f"--user={owner.st_uid}:{owner.st_gid}",
                    f"--volume={node.folder}:{node.folder}",
                    *(f"--volume={path}:{path}:ro" for path in (*borrowed, node.program)), name]


def peak_bytes(name: str) -> int:
    pid, was_killed = docker("inspect", "--format={{.State.Pid}} {{.State.OOMKilled}}",
                             name).split()
    assert was_killed == "false"
    status = pathlib.Path("/proc", pid, "status").read_text()
    return int(re.findall(r"VmHWM:\s*(\d+) kB", status)[0]) << 10


def pipeline(node: Node, commands: list[list[object]]) -> int:
    return sum(reply[:1] in (b"+", b"$") for reply in Wire(node.redis_port).pipeline(commands))


def set_medium(node: Node, caller: int) -> int:
    return sum(pipeline(node, [["set", f"m{caller}.{turn}.{i}", MEDIUM] for i in range(16)])
               for turn in range(4))


def set_large(node: Node, caller: int) -> int:
    return pipeline(node, [["set", f"l{(2 * caller + i) % LARGE_KEYS}", LARGE] for i in range(2)])


def get_large(node: Node, caller: int) -> int:
    return pipeline(node, [["get", f"l{(8 * caller + i) % LARGE_KEYS}"] for i in range(8)])


def put_large(node: Node, caller: int) -> int:
    node.kv.Put(api.kv.PutRequest(key=b"l%d" % caller, value=LARGE), timeout=10)
    return 1


def scan(node: Node, caller: int) -> int:
    """A scan ends at its first refused page, so it starts over until there is room."""
    request = api.kv.ScanRequest(start_key=b"m%d" % caller, limit=128)
    return retry(lambda: sum(len(page.rows) for page in node.kv.Scan(request, timeout=10)))


def run(node: Node, callers: dict[Caller, int]) -> None:
    """Runs so many callers of each kind at once. Each kind must get some service."""
    def call(kind: Caller, number: int) -> int:
        try:
            return kind(node, number)
        except grpc.RpcError as error:
            assert error.code() in OVERLOADED, error
            return 0

    served: collections.Counter[str] = collections.Counter()
    with concurrent.futures.ThreadPoolExecutor(sum(callers.values())) as pool:
        calls = [(kind, pool.submit(call, kind, number)) for number in range(max(callers.values()))
                 for kind, count in callers.items() if number < count]
        for kind, result in calls:
            served[kind.__name__] += result.result()
    assert all(served.values()), served


def test_a_node_in_a_small_container_keeps_its_budget(
        make_cluster: Callable[..., GrpcCluster], container: str) -> None:
    cluster = make_cluster(3, ["--shards=64"])
    node, _, follower = cluster.nodes
    add_redis_ports(cluster)
    confine(node, container)
    cluster.start()
    assert [event["bytes"] for event in node.log_events()
            if event["event"] == "memory_budget"] == [BUDGET]
    gauge, = re.findall(r"(?m)^flotilla_memory_budget_bytes (\S+)", node.get_page("/metrics")[1])
    assert float(gauge) == pytest.approx(BUDGET)
    assert follower.process is not None

    def load(stage: str, callers: dict[Caller, int]) -> None:
        try:
            run(node, callers)
        finally:
            peak = peak_bytes(container)
            print(f"{stage}: peak {peak // MIB} MiB")
        assert peak <= BUDGET, stage

    load("writes", {set_medium: 96, set_large: 64})
    load("reads", {get_large: 96, scan: 32})
    follower.process.send_signal(signal.SIGSTOP)
    load("a stopped follower", {set_medium: 64, set_large: 32, put_large: 128, get_large: 32})
    follower.process.send_signal(signal.SIGCONT)
    load("it catches up", {set_medium: 32, put_large: 32, get_large: 32, scan: 16})
    assert retry(functools.partial(put_large, node, 0))
