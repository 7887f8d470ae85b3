"""A local cluster of three nodes that stays. Usage: scripts/up, scripts/down [--delete]

Its data and logs are in ${XDG_STATE_HOME:-~/.local/state}/flotilla/cluster, or in the folder that
FLOTILLA_CLUSTER_DIR names. They stay, too: the next `up` goes on with them, unless `down --delete`
removed them.

The nodes use TLS among themselves, and offer it to clients. TLS=require makes clients use it.
"""

import argparse
import contextlib
import dataclasses
import fcntl
import json
import os
import pathlib
import shlex
import shutil
import signal
import subprocess

from chaos.clusters import addresses, processes
from chaos.clusters.local_cluster import LocalCluster
from chaos.clusters.node import PROGRAMS, Node, plan, with_redis_ports

HOST = addresses.LOOPBACK
# As in docker-compose.yml; the first are the defaults of node and client.
PORTS = {1: (6170, 6171, 6172), 2: (6270, 6271, 6272), 3: (6370, 6371, 6372)}
REDIS_PORTS = {1: 6173, 2: 6273, 3: 6373}
STOP_SECONDS_MAX = 30
CERTS = "cluster-certs"


def state_folder():
    base = os.environ.get("XDG_STATE_HOME") or pathlib.Path.home() / ".local" / "state"
    default = pathlib.Path(base) / "flotilla" / "cluster"
    return pathlib.Path(os.environ.get("FLOTILLA_CLUSTER_DIR") or default)


class Record:
    """What is kept between `up` and `down`: the nodes, and the processes that were started.

    A process is known by its identity as well, so that a number that belongs to another process by
    now, after a crash or a reboot, is left alone.
    """

    def __init__(self, folder):
        self._path = folder / "cluster.json"
        self.nodes, self._started = [], {}
        if self._path.exists():
            content = json.loads(self._path.read_text(encoding="utf-8"))
            self.nodes = [Node(node.pop("node_id"), folder=pathlib.Path(node.pop("folder")), **node)
                          for node in content["nodes"]]
            self._started = {int(pid): who for pid, who in content["processes"].items()}

    def running(self):
        """The process ids that are still those processes."""
        return [pid for pid, who in self._started.items() if processes.identity(pid) == who]

    def delete(self):
        """Removes the nodes' data and the record; nothing else, wherever the folder is."""
        for node in self.nodes:
            shutil.rmtree(node.folder, ignore_errors=True)
        if self.nodes:
            shutil.rmtree(self._path.with_name(CERTS), ignore_errors=True)
        self._path.unlink(missing_ok=True)

    def save(self, nodes, pids):
        self.nodes = nodes
        self._started = {pid: processes.identity(pid) for pid in pids}
        saved = [dataclasses.asdict(node) for node in nodes]
        content = {"nodes": [{"node_id": node.pop("number"), **node, "folder": str(node["folder"])}
                             for node in saved],
                   "processes": self._started}
        scratch = self._path.with_suffix(".new")
        scratch.write_text(json.dumps(content, indent=2), encoding="utf-8")
        scratch.rename(self._path)


def plan_with_known_ports(folder):
    """The usual ports, or others where one of these is taken."""
    nodes = [Node(number, HOST, *ports, folder / f"node{number}")
             for number, ports in PORTS.items()]
    if all(addresses.is_free(HOST, port) for ports in PORTS.values() for port in ports):
        return nodes
    print("up: one of the ports 6170 to 6372 is taken; using others")
    return plan(folder)


def offering_redis(nodes: list[Node]) -> list[Node]:
    """Nodes keep their Redis ports. Those without get the usual ones, or others if one is taken."""
    if all(node.redis_port for node in nodes):
        return nodes
    if all(addresses.is_free(node.host, REDIS_PORTS[node.number]) for node in nodes):
        return [dataclasses.replace(node, redis_port=REDIS_PORTS[node.number]) for node in nodes]
    return with_redis_ports(nodes)


def renew_certificates(certs: pathlib.Path, nodes: list[Node]) -> None:
    commands = [] if (certs / "ca.crt").exists() else [["ca"]]
    commands += [["client", "root"], *(["node", str(node.number), node.host] for node in nodes)]
    for words in commands:
        subprocess.check_output([PROGRAMS / "flotilla", "cert", *words, "--certs", certs])


def up(folder):
    folder.mkdir(parents=True, exist_ok=True)
    record = Record(folder)
    if len(record.running()) == len(PORTS):
        print("up: the cluster is running already")
        print_what_to_try(record.nodes)
        return
    if record.running():
        stop(record)
    nodes = offering_redis(record.nodes or plan_with_known_ports(folder))
    for node in nodes:
        if not addresses.is_free(node.host, node.client_port):
            raise RuntimeError(f"port {node.client_port} of node {node.number} is in use; if the "
                               "Docker cluster is running, stop it with: docker-compose down")
    renew_certificates(folder / CERTS, nodes)
    cluster = LocalCluster(nodes, [f"--tls.dir={folder / CERTS}", "--http.keys",
                                   f"--tls.mode={os.environ.get('TLS', 'peers')}"])
    try:
        cluster.start_all(outlive=True)
        record.save(nodes, cluster.pids)
        cluster.wait_ready(folder / CERTS / "ca.crt")
    except BaseException:
        cluster.kill_all()
        raise
    print("up: three nodes are ready; data and logs are in", folder)
    print_what_to_try(nodes)


def requires_tls(nodes: list[Node]) -> bool:
    return not any(addresses.http_get(node.http, "/livez") for node in nodes)


def print_what_to_try(nodes):
    scheme = "https" if requires_tls(nodes) else "http"
    print(f"""  console:     {scheme}://{nodes[0].http}/
  Redis port:  {nodes[0].redis}
  next:        eval "$(scripts/env)"; flotilla cluster health""")


def print_environment(folder: pathlib.Path) -> None:
    """Prints the cluster's part of the output of scripts/env."""
    record = Record(folder)
    if not record.running():
        raise RuntimeError("no cluster is running; start it with: make up")
    settings = {"ENDPOINTS": ",".join(node.client for node in record.nodes)}
    if requires_tls(record.nodes):
        settings |= {"CERTS": str(folder.resolve() / CERTS), "USER": "root"}
    for name, value in settings.items():
        print(f"export FLOTILLA_{name}={shlex.quote(value)}")


def down(folder, delete):
    record = Record(folder)
    if record.running():
        stop(record)
        print("down: the cluster is stopped")
    else:
        print("down: no cluster is running")
    if delete:
        record.delete()


def stop(record):
    for pid in record.running():
        os.kill(pid, signal.SIGTERM)
    try:
        processes.wait_until(lambda: not record.running(), "all nodes stop", STOP_SECONDS_MAX)
    except TimeoutError:
        for pid in record.running():
            os.kill(pid, signal.SIGKILL)


@contextlib.contextmanager
def only_one(folder):
    """One `up` or `down` at a time."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    with open(folder.with_suffix(".lock"), "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("direction", choices=["up", "down", "env"])
    parser.add_argument("--delete", action="store_true", help="with down: remove its data, too")
    arguments = parser.parse_args()
    folder = state_folder()
    with only_one(folder):
        if arguments.direction == "up":
            up(folder)
        elif arguments.direction == "env":
            print_environment(folder)
        else:
            down(folder, arguments.delete)


if __name__ == "__main__":
    processes.run_main(main, isolated=False)
