"""What holds before and after the cluster version rises."""

import dataclasses
import json
import socket

from cluster import addresses, processes
from drills.stage import require
from drills.upgrade.fleet import FLAGS, Fleet

COMMAND = "flotilla cluster upgrade"
IN_THE_WAY = 3


def try_newer_requests(fleet: Fleet, number: int) -> list[str]:
    """Returns the complaints about a time to live, a Redis command and a user."""
    everywhere, fleet.endpoints = fleet.endpoints, fleet.nodes[number].client
    tries = [fleet.attempt("put", "expiring", "v", "--ttl", "1h"),
             fleet.attempt("user", "add", "ada", "--no-password")]
    fleet.endpoints = everywhere
    with socket.create_connection((fleet.host, fleet.redis_ports[number]), timeout=20) as redis:
        redis.sendall(b"HSET hash field v\r\n")
        reply = redis.makefile().readline()
    return [done.stderr for done in tries if done.returncode] + [reply] * reply.startswith("-")


def require_gate_closed(fleet: Fleet) -> None:
    complaints = try_newer_requests(fleet, min(fleet.upgraded))
    require([COMMAND in text for text in complaints] == [True] * 3, complaints)
    # The library calls the key's leader, which may be of either build.
    for key in range(4):
        done = fleet.attempt("put", f"expiring/{key}", "v", "--ttl", "1h")
        require(COMMAND in done.stderr, done)


def require_older_nodes_in_the_way(fleet: Fleet) -> None:
    check = fleet.attempt("cluster", "upgrade", "--check", "--json")
    blocking = {row["node"] for row in map(json.loads, check.stdout.splitlines())
                if row["obstacle"]}
    older = fleet.nodes.keys() - fleet.upgraded if fleet.upgraded else set()
    require(check.returncode == IN_THE_WAY and blocking == older, check)
    raising = fleet.attempt("cluster", "upgrade")
    require(raising.returncode == IN_THE_WAY and "older release" in raising.stderr, raising)


def require_gauges(fleet: Fleet, version: int) -> None:
    for node in fleet.nodes.values():
        lines = addresses.http_get(node.http, "/metrics").splitlines()
        require({f"flotilla_cluster_version {version}", "flotilla_cluster_version_supported 3"}
                <= set(lines), f"node {node.node_id} is not at version {version}")


def raise_version(fleet: Fleet) -> None:
    fleet.run("cluster", "upgrade", "--check")
    require_gauges(fleet, 1)
    fleet.run("cluster", "upgrade")
    require_gauges(fleet, 3)
    fleet.run("cluster", "upgrade")
    complaints = try_newer_requests(fleet, 3)
    require(not complaints, complaints)
    processes.wait_until(
        lambda: any("UpgradeCluster" in line.get("request", "") and line["result"] == "ok"
                    for number in fleet.nodes for line in fleet.events(number, "data/audit.jsonl")),
        20, "the audit log tells of the upgrade")
    fleet.say("the cluster is at version 3")


def require_folder_refused(fleet: Fleet, number: int) -> None:
    def contents() -> dict[object, bytes]:
        files = (fleet.nodes[number].folder / "data").rglob("*")
        return {path: path.read_bytes() for path in files if path.is_file()}

    require(processes.stop(fleet.processes[number]) == 0, fleet.last_words(number))
    before = contents()
    fleet.start(number, *FLAGS, programs=fleet.released)
    require(fleet.processes[number].wait(60) != 0, fleet.last_words(number))
    require("start the newer version" in fleet.last_words(number), fleet.last_words(number))
    require(contents() == before, "the release has changed a folder that it cannot read")
    fleet.start(number, *FLAGS)
    fleet.wait_healthy()
    fleet.say(f"the release refuses the folder of node {number}")


def require_newcomer_refused(fleet: Fleet) -> None:
    client, peer, http = addresses.free_ports(fleet.host, 3)
    fleet.nodes[5] = dataclasses.replace(fleet.nodes[1], node_id=5, folder=fleet.folder / "node5",
                                         client_port=client, peer_port=peer, http_port=http)
    fleet.start(5, *FLAGS, programs=fleet.released)
    processes.wait_until(lambda: "start it with a newer release" in fleet.nodes[5].log.read_text(),
                         60, "the cluster refuses a new node that runs the release")
    fleet.kill(5)
    require(fleet.count(5, "cluster_joined") == 0, fleet.last_words(5))
    del fleet.nodes[5]
    fleet.say("the cluster refuses a new node that runs the release")
