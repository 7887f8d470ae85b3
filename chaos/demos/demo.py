"""Three nodes, a real data set, a killed leader: see it work. Usage: make demo

Everything runs on loopback, on free ports and in a temporary folder; nothing is left behind. The
last line is JSON.
"""

import contextlib
import json
import time

from chaos.clusters import placement, processes
from chaos.clusters.client import BULK_SECONDS_MAX
from chaos.clusters.local_cluster import LocalCluster
from chaos.clusters.node import plan
from chaos.clusters.reshard_load import ReshardLoad
from chaos.demos import packages, scratch

PACKAGE_PREFIX = "package/"
LOAD_FLAGS = ("--callers=16", "--scan-pause=500")
# A read of many keys at once; the server's limit.
KEYS_PER_READ = 1000
ACKS_BEFORE_KILL = 10_000
ACKS_AFTER_KILL = 20_000
WAIT_SECONDS_MAX = 60


def say(text):
    print(text, flush=True)


@contextlib.contextmanager
def step(text):
    """Says what is done and how long it took."""
    start = time.monotonic()
    print(f"{text} ...", end=" ", flush=True)
    yield
    say(f"{time.monotonic() - start:.1f} s")


def import_packages(cluster, folder):
    """Puts the machine's package index into the store; returns what should be there now."""
    rows = {PACKAGE_PREFIX + name: stanza for name, stanza in packages.records()}
    file = folder / "packages.jsonl"
    packages.write_as_json_lines(rows, file)
    say(f"importing {len(rows):,} packages ({file.stat().st_size / 1e6:.0f} MB) ...")
    cluster.client.run("import", file, timeout=BULK_SECONDS_MAX)
    return rows


def verify_packages(cluster, rows):
    """How many records a scan and reads by key both give back as they were."""
    with step("scanning them back in key order"):
        scanned = cluster.client.rows(PACKAGE_PREFIX)
    if list(scanned) != sorted(rows, key=str.encode):
        say("the scan gave other keys, or another order, than was imported")
    with step("reading each by its key"):
        keys, found = list(rows), {}
        for first in range(0, len(keys), KEYS_PER_READ):
            found.update(cluster.client.values(keys[first:first + KEYS_PER_READ]))
    return sum(scanned.get(key) == value and found.get(key) == value
               for key, value in rows.items())


def kill_leader_under_load(cluster, load):
    """Kills and restarts the node that leads most; the longest pause in between, in ms."""
    say("starting a load of puts and increments")
    acked = load.wait_for_more(ACKS_BEFORE_KILL, WAIT_SECONDS_MAX)
    victim = cluster.client.leader()
    killed = time.monotonic()
    cluster.kill(victim)
    say(f"killed node {victim}, which led most shards, after {acked:,} acknowledged writes")
    acked = load.wait_for_more(ACKS_AFTER_KILL, WAIT_SECONDS_MAX)
    cluster.client.leader()
    say(f"others lead its shards now, the service goes on: {acked:,} acknowledged writes")
    restarted = time.monotonic()
    cluster.start(victim)
    with step(f"node {victim} is restarted and catches up under load"):
        cluster.wait_ready()
        cluster.client.wait_until_caught_up(victim)
    load.stop()
    return round(load.longest_gap_ms(killed, restarted, halts=True))


def show(folder):
    """The demo itself; returns the last line and the names of the figures that are wrong."""
    with contextlib.ExitStack() as stack:
        with step("starting three nodes"):
            cluster = stack.enter_context(LocalCluster(plan(folder)))
            cluster.client.leader()
        say(f"{len(placement.shards_of(cluster))} shards are led; endpoints "
            f"{','.join(cluster.endpoints)}")
        rows = import_packages(cluster, folder)
        verified = verify_packages(cluster, rows)
        load = stack.enter_context(ReshardLoad(cluster.endpoints, folder / "load.log", LOAD_FLAGS))
        failover_ms = kill_leader_under_load(cluster, load)
        last = cluster.client.wait_until_all_agree(len(cluster.nodes))
        say(f"all nodes have applied the same logs, {last:,} entries")
        with step("reading back what the load wrote"):
            verdict = load.finish()
    line = {"nodes": len(cluster.nodes), "imported": len(rows), "verified": verified,
            "acked": verdict["acked"], "lost": verdict["lost"], "repeated": verdict["repeated"],
            "failover_ms": failover_ms}
    problems = [name for name in ("lost", "repeated", "scan_errors") if verdict[name]]
    return line, problems if verified == len(rows) else [*problems, "verified"]


def main():
    line, problems = scratch.run("demo", show)
    print(json.dumps(line, separators=(",", ":")))
    return 1 if problems else 0


if __name__ == "__main__":
    processes.run_main(main)
