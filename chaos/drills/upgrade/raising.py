"""What holds before and after the cluster version rises."""

import json
import subprocess

from chaos.clusters import addresses, processes
from chaos.clusters.node import loopback_node
from chaos.drills.stage import require
from chaos.drills.upgrade import newer_redis
from chaos.drills.upgrade.fleet import FLAGS, Fleet
from chaos.drills.upgrade.release import NEWEST_VERSION

COMMAND = "flotilla cluster upgrade"
IN_THE_WAY = 3


def ask_all_nodes(fleet: Fleet, *flags: str) -> subprocess.CompletedProcess[str]:
    """Runs the command until it has heard from every node, which a busy machine can prevent."""
    def attempt() -> subprocess.CompletedProcess[str] | None:
        done = fleet.attempt("cluster", "upgrade", *flags)
        return None if "it does not answer" in done.stdout + done.stderr else done

    done: subprocess.CompletedProcess[str] = processes.wait_until(attempt, "all nodes answer")
    return done


def try_requests_of_version_2(fleet: Fleet, number: int) -> list[str]:
    """Returns the complaints about a time to live, a Redis command and a user."""
    everywhere, fleet.cli_endpoints = fleet.cli_endpoints, fleet.nodes[number].client
    tries = [fleet.attempt("put", "expiring", "v", "--ttl", "1h"),
             fleet.attempt("user", "add", "ada", "--no-password")]
    fleet.cli_endpoints = everywhere
    reply = fleet.redis(number, "HSET hash field v")
    return [done.stderr for done in tries if done.returncode] + [reply] * reply.startswith("-")


def try_redis_of_version_3(fleet: Fleet, number: int) -> list[str]:
    """Returns the replies to a script and to a transaction across slots, which both count."""
    return [fleet.redis(number, command) for command in (
        "EVAL \"return redis.call('incr', KEYS[1])\" 1 count/a",
        "MULTI\r\nINCR count/a\r\nINCR count/b\r\nEXEC")]


def require_version_kept(fleet: Fleet) -> None:
    require_gauges(fleet, fleet.released.version)
    if fleet.released.version >= 4 and fleet.upgraded != fleet.nodes.keys():
        newer_redis.require_version_4_served(fleet)
    if fleet.released.version == 3:
        newer_redis.require_version_4_refused(fleet)
    if fleet.released.version == 2:
        script, transaction = try_redis_of_version_3(fleet, min(fleet.upgraded))
        require(COMMAND in script and "-CROSSSLOT" in transaction, (script, transaction))
    if fleet.released.version == 1:
        require_version_2_refused(fleet)


def require_version_2_refused(fleet: Fleet) -> None:
    complaints = try_requests_of_version_2(fleet, min(fleet.upgraded))
    require([COMMAND in text for text in complaints] == [True] * 3, complaints)
    # The library calls the key's leader, which may be of either build.
    for key in range(4):
        done = fleet.attempt("put", f"expiring/{key}", "v", "--ttl", "1h")
        require(COMMAND in done.stderr, done)


def require_no_newer_version_offered(fleet: Fleet) -> None:
    """All nodes run the release."""
    if fleet.released.version == 1:
        require_older_nodes_in_the_way(fleet)
    else:
        done = ask_all_nodes(fleet)
        require(f"version {fleet.released.version}, the newest" in done.stderr, done)
        # The node that is down might run this build.
        fleet.kill(4)
        done = fleet.attempt("cluster", "upgrade")
        require(done.returncode == IN_THE_WAY and "older release" in done.stderr, done)
        fleet.start_build(4, new=False)
        fleet.wait_healthy()


def require_older_nodes_in_the_way(fleet: Fleet) -> None:
    check = ask_all_nodes(fleet, "--check", "--json")
    blocking = {row["node"] for row in map(json.loads, check.stdout.splitlines())
                if row["obstacle"]}
    older = fleet.nodes.keys() - fleet.upgraded if fleet.upgraded else set()
    require(check.returncode == IN_THE_WAY and blocking == older, check)
    raising = ask_all_nodes(fleet)
    require(raising.returncode == IN_THE_WAY and "older release" in raising.stderr, raising)


def require_gauges(fleet: Fleet, version: int) -> None:
    gauges = {f"flotilla_cluster_version {version}",
              f"flotilla_cluster_version_supported {NEWEST_VERSION}"}
    for number in fleet.upgraded:
        lines = addresses.http_get(fleet.nodes[number].http, "/metrics").splitlines()
        require(gauges <= set(lines), f"node {number} is not at version {version}")


def raise_version(fleet: Fleet) -> None:
    ask_all_nodes(fleet, "--check").check_returncode()
    require_gauges(fleet, fleet.released.version)
    ask_all_nodes(fleet).check_returncode()
    require_gauges(fleet, NEWEST_VERSION)
    ask_all_nodes(fleet).check_returncode()
    complaints = try_requests_of_version_2(fleet, 3)
    require(not complaints, complaints)
    # The counts also show that the refused attempts had no effect.
    script, transaction = try_redis_of_version_3(fleet, 3)
    require(script == ":1\r\n" and transaction.endswith(":2\r\n:1\r\n"), (script, transaction))
    processes.wait_until(
        lambda: any("UpgradeCluster" in line.get("request", "") and line["result"] == "ok"
                    for number in fleet.nodes for line in fleet.events(number, "data/audit.jsonl")),
        "the audit log tells of the upgrade", 20)
    fleet.say(f"the cluster is at version {NEWEST_VERSION}")
    newer_redis.require_version_4_served(fleet)


def require_folder_refused(fleet: Fleet, number: int) -> None:
    def contents() -> dict[object, bytes]:
        files = fleet.nodes[number].data.rglob("*")
        return {path: path.read_bytes() for path in files if path.is_file()}

    require(fleet.nodes[number].terminate() == 0, fleet.last_words(number))
    before = contents()
    fleet.start_build(number, new=False)
    process = fleet.nodes[number].process
    require(process and process.wait(60) != 0, fleet.last_words(number))
    require("start the newer version" in fleet.last_words(number), fleet.last_words(number))
    require(contents() == before, "the release has changed a folder that it cannot read")
    fleet.start_build(number, new=True)
    fleet.wait_healthy()
    fleet.say(f"the release refuses the folder of node {number}")


def require_newcomer_refused(fleet: Fleet) -> None:
    fleet.nodes[5] = loopback_node(fleet.folder, 5, fleet.host)
    fleet.start(5, *FLAGS, programs=fleet.released.programs)
    processes.wait_until(lambda: "start it with a newer release" in fleet.nodes[5].log.read_text(),
                         "the cluster refuses a new node that runs the release", 60)
    fleet.kill(5)
    require(fleet.count(5, "cluster_joined") == 0, fleet.last_words(5))
    del fleet.nodes[5]
    fleet.say("the cluster refuses a new node that runs the release")
