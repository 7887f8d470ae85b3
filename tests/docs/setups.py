"""What a page's reader has before the first command. Each setup takes an empty directory."""

import contextlib
import os
import pathlib
import shutil
import subprocess
from collections.abc import Iterable, Iterator, Mapping

from chaos.clusters import addresses, network_cluster
from chaos.clusters.compose import compose_program
from chaos.clusters.local_cluster import LocalCluster
from chaos.clusters.node import PROGRAMS, Node, plan, with_redis_ports
from chaos.clusters.python_api import SOURCE
from chaos.clusters.redis_server import RedisServer
from chaos.demos import lasting_cluster
from tests.docs.runner import COMMAND_SECONDS_MAX, Shells
from tests.docs.terminal import Terminal

# The last digit of each kind of port: node N has the ports 6N70 to 6N73.
_PORT_DIGITS = {"client": 0, "peer": 1, "http": 2, "redis": 3}
_MACHINES = ("node1", "node2", "node3", "admin")


class CannotRunHere(Exception):
    pass


def _environment(**variables: str) -> dict[str, str]:
    """Leaves out the caller's settings for Flotilla, make and Compose, and any proxy."""
    def is_inherited(name: str) -> bool:
        return not (name.startswith(("FLOTILLA_", "MAKE", "COMPOSE_"))
                    or name in ("TLS", "INSECURE") or name.lower().endswith("_proxy"))

    return {name: value for name, value in os.environ.items() if is_inherited(name)} | variables


def _usual_ports(nodes: Iterable[Node]) -> dict[str, str]:
    return {f":{getattr(node, f'{kind}_port')}": f":6{node.number}7{digit}"
            for node in nodes for kind, digit in _PORT_DIGITS.items()}


@contextlib.contextmanager
def _one_shell(directory: pathlib.Path, environment: Mapping[str, str],
               shown_as: Mapping[str, str]) -> Iterator[Shells]:
    with contextlib.closing(Terminal(directory, environment)) as terminal:
        yield Shells({"": terminal}, shown_as)


@contextlib.contextmanager
def default_cluster(scratch: pathlib.Path, **variables: str) -> Iterator[Shells]:
    """Three nodes without TLS, and a shell in an empty directory that is set up to use them."""
    nodes = with_redis_ports(plan(scratch))
    (scratch / "home").mkdir()
    environment = _environment(PATH=f"{PROGRAMS}:/usr/bin:{os.environ['PATH']}",
                               PYTHONPATH=str(SOURCE / "client" / "python"),
                               FLOTILLA_SOURCE=str(SOURCE),
                               FLOTILLA_ENDPOINTS=",".join(node.client for node in nodes),
                               **variables)
    with LocalCluster(nodes), _one_shell(scratch / "home", environment,
                                         _usual_ports(nodes)) as shells:
        yield shells


@contextlib.contextmanager
def cluster_and_redis(scratch: pathlib.Path) -> Iterator[Shells]:
    """The default cluster, and an empty Redis at $SOURCE."""
    with (RedisServer(scratch / "redis") as server,
          default_cluster(scratch, SOURCE=f"redis://{server.endpoint}") as shells):
        yield shells


@contextlib.contextmanager
def checkout(scratch: pathlib.Path) -> Iterator[Shells]:
    """A shell in the source tree. Its `make up` has its own data directory and ports."""
    nodes = with_redis_ports(plan(scratch))
    lasting_cluster.Record(scratch).save(nodes, [])
    shown_as = {str(scratch): "~/.local/state/flotilla/cluster", **_usual_ports(nodes)}
    environment = _environment(FLOTILLA_CLUSTER_DIR=str(scratch))
    try:
        with _one_shell(SOURCE, environment, shown_as) as shells:
            yield shells
    finally:
        lasting_cluster.stop(lasting_cluster.Record(scratch))


@contextlib.contextmanager
def checkout_with_docker(_: pathlib.Path) -> Iterator[Shells]:
    """A shell in the source tree. Its Compose project has its own name and ports."""
    compose = compose_program()
    if compose is None:
        raise CannotRunHere("Docker does not answer, or Compose is not installed")
    project = f"flotilla-docs-{os.getpid()}"
    environment = _environment(COMPOSE_PROJECT_NAME=project,
                               FLOTILLA_TAG=os.environ.get("FLOTILLA_TAG", "latest"))
    shown_as = {project: "flotilla"}
    for number in range(1, 6):
        for kind, port in zip(("client", "http", "redis"), addresses.free_ports(3)):
            environment[f"NODE{number}_{kind.upper()}_PORT"] = str(port)
            shown_as[f":{port}"] = f":6{number}7{_PORT_DIGITS[kind]}"
    try:
        with _one_shell(SOURCE, environment, shown_as) as shells:
            # The pages write docker-compose, which a machine with Compose v2 may lack.
            function = f'docker-compose() {{ command {" ".join(compose)} "$@"; }}'
            shells.terminals[""].run(function, COMMAND_SECONDS_MAX)
            yield shells
    finally:
        subprocess.run([*compose, "--profile", "five", "down", "--volumes", "--remove-orphans"],
                       cwd=SOURCE, env=environment, capture_output=True, check=True)
        shutil.rmtree(SOURCE / "out" / "certs" / project, ignore_errors=True)


@contextlib.contextmanager
def machines(scratch: pathlib.Path) -> Iterator[Shells]:
    """Machines on one network, each with the packages installed. This process joins the network."""
    try:
        network_cluster.enter_new_network()
    except PermissionError as error:
        raise CannotRunHere("network namespaces need root") from error
    hosts = dict(zip(_MACHINES, network_cluster.plan(scratch, len(_MACHINES))))
    (scratch / "hosts").write_text("127.0.0.1 localhost\n" + "".join(
        f"{node.host} {name}\n" for name, node in hosts.items()))
    network = network_cluster.NetworkCluster(hosts.values())
    with contextlib.ExitStack() as stack:
        stack.callback(network.kill_all)
        terminals = {}
        for name, node in hosts.items():
            node.folder.mkdir(exist_ok=True)
            home = scratch / name / "home"
            home.mkdir(parents=True)
            wrapper = ["nsenter", f"--net={network.network_of(node.number)}",
                       "unshare", "--mount", "--pid", "--mount-proc", "--fork", "--kill-child",
                       str(SOURCE / "tests" / "docs" / "machine"), str(PROGRAMS)]
            environment = {"HOME": str(home), "PATH": "/usr/local/bin:/usr/sbin:/usr/bin"}
            terminals[name] = stack.enter_context(
                contextlib.closing(Terminal(home, environment, wrapper)))
        yield Shells(terminals)
