"""What a cluster must do while its nodes run different builds."""

import collections
import concurrent.futures

from chaos.clusters import processes
from chaos.drills.stage import require
from chaos.drills.upgrade.fleet import Fleet


def forward_through_all(fleet: Fleet) -> None:
    """The keys lie in all shards, so every node forwards to leaders of both builds."""
    keys = [f"mixed/{i}".encode() for i in range(8)]
    for number in fleet.nodes:
        value = str(number).encode()
        for key in keys:
            fleet.call(number, "Batch", operations=[{"put": {"key": key, "value": value}}])
            answer = fleet.call(number, "Get", key=key)
            require(answer.row.value == value, f"node {number}: {answer}")
        pages = fleet.call(number, "Scan", start_key=b"mixed/", end_key=b"mixed0")
        require([row.key for page in pages for row in page.rows] == sorted(keys), pages)
        if fleet.released.version >= 2:
            forward_redis_commands(fleet, number)
        if fleet.released.version >= 3:
            run_scripts_together(fleet, number)


def forward_redis_commands(fleet: Fleet, number: int) -> None:
    """Both builds apply these writes, and later reap the keys."""
    for key in (f"brief/{i}" for i in range(8)):
        for command, reply in ((f"SET {key} v PX 500", "+OK"), (f"HSET hash/{key} n 1", ":1"),
                               (f"HINCRBY hash/{key} n 2", ":3"), (f"HLEN hash/{key}", ":1"),
                               (f"DEL hash/{key}", ":1")):
            answer = fleet.redis(number, command)
            require(answer.strip() == reply, f"node {number}, {command}: {answer}")


def run_scripts_together(fleet: Fleet, number: int) -> None:
    """Scripts on the same two slots queue up, and may not share a commit before the upgrade."""
    call = """EVAL "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])" 2 {a} {b}"""
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        replies = sorted(pool.map(fleet.redis, [number] * 8, [call] * 8))
    require(replies == [f":{count}\r\n" for count in range(1, 9)], f"node {number}: {replies}")
    fleet.redis(number, "DEL {a} {b}")


def compare_replicas(fleet: Fleet, shards: int) -> None:
    """Waits for a pass over so many shards. Both builds must have made the same rows of a log."""
    def passes() -> collections.Counter[int]:
        return collections.Counter(line["shard"] for number in fleet.nodes
                                   for line in fleet.events(number)
                                   if line["event"] == "scrub_finished")

    data_shards, before = fleet.holders().keys(), passes()
    processes.wait_until(lambda: len(data_shards & (passes() - before).keys()) >= shards,
                         "the replicas are compared", 60, 0.2)
    fleet.say(f"the replicas of {shards} of {len(data_shards)} shards are compared")


def snapshot_and_split(fleet: Fleet, from_new: bool) -> None:
    """A leader of one build sends a snapshot to the other build, and then splits its shard."""
    senders = fleet.upgraded if from_new else fleet.nodes.keys() - fleet.upgraded
    # Two of four nodes send, so a shard that has both lacks one of the others.
    shard, holders = next(item for item in fleet.holders().items() if senders <= item[1])
    leader, leaving = sorted(senders)
    (receiver,) = fleet.nodes.keys() - holders
    fleet.run("shard", "transfer", shard, leader)
    installed = fleet.count(receiver, "snapshot_installed")
    fleet.run("shard", "move", shard, leaving, receiver)
    require(fleet.count(receiver, "snapshot_installed") > installed, "the move took no snapshot")
    fleet.run("shard", "split", shard)
    fleet.wait_healthy()
    fleet.say(f"node {leader} has sent shard {shard} to node {receiver}, and has split it")


def require_no_misunderstanding(fleet: Fleet) -> None:
    """A cluster repairs much by itself, which would hide a format that one build cannot read."""
    signs = ("peer_message_refused", "replica_failed", "directory_unreadable", "log_group_suspect",
             "directory_update_refused", "snapshot_install_failed", "shard_split_failed",
             "replica_diverged")
    for number in fleet.nodes:
        found = [line for line in fleet.events(number) if line["event"] in signs]
        require(not found, found[:3])
