"""The last line is JSON. MEASURE=0 takes less data, and leaves out the figure of the throughput.

One client writes through all of it. It is frozen for the last point of the backup, wakes up beside
the restored cluster, and in the end reads back every write that either cluster has acknowledged.
"""

import concurrent.futures
import dataclasses
import json
import os
import pathlib
import shutil
import signal
import time

from chaos.clusters import processes
from chaos.drills.stage import Stage, last_line, require, scratch

MEASURES = os.environ.get("MEASURE") != "0"
BALLAST_KEYS = 1_000_000 if MEASURES else 50_000
FIRST_CHILD = 1_000_000


def say(what: str) -> None:
    print(what, flush=True)


def fill(stage: Stage) -> None:
    file = stage.folder / "ballast.csv"
    with file.open("w") as out:
        out.writelines(f"ballast/{i:08},{os.urandom(128).hex()}\n" for i in range(BALLAST_KEYS))
    stage.run("import", file)
    file.unlink()


def fingerprint(stage: Stage) -> int:
    """Of the ballast's keys, values and versions."""
    return hash(stage.run("scan", "ballast/", "-o", "json"))


def throughput_during(stage: Stage, folder: pathlib.Path) -> float:
    """The rate of 256 callers while whole backups follow each other, as a share of that without."""
    shares = []
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for _ in range(3):
            alone = stage.puts_per_second(4)
            beside = pool.submit(stage.puts_per_second, 4)
            while not beside.done():
                stage.run("backup", "create", folder)
                shutil.rmtree(folder)
            shares.append(beside.result() / alone)
    return round(sorted(shares)[1], 2)


def back_up_while_splitting(stage: Stage, folder: pathlib.Path, shards: range) -> float:
    with concurrent.futures.ThreadPoolExecutor() as pool:
        splits = pool.submit(lambda: [stage.run("shard", "split", shard) for shard in shards])
        began = time.monotonic()
        stage.run("backup", "create", folder)
        seconds = time.monotonic() - began
        splits.result()
    return seconds


def back_up_the_rest(stage: Stage, folder: pathlib.Path) -> None:
    def copies_nothing() -> bool:
        return not json.loads(stage.run("backup", "create", folder, "--json"))["copied_bytes"]

    processes.wait_until(copies_nothing, "the backup has all writes", 60, 0.2)


def successor(old: Stage, folder: pathlib.Path) -> Stage:
    """Five nodes, of which three have the old addresses."""
    new = Stage(folder, size=5, redis=False)
    for number, node in old.nodes.items():
        new.nodes[number] = dataclasses.replace(node, folder=new.nodes[number].folder)
    new.cli_endpoints = ",".join(new.endpoints)
    return new


def main() -> int:
    figures = {}
    with scratch() as folder, Stage(folder / "old", redis=False) as old:
        backup = folder / "backup"
        old.start_all()
        say(f"three nodes take {BALLAST_KEYS:,} keys")
        fill(old)
        ballast = fingerprint(old)
        if MEASURES:
            say("puts with and without a backup")
            figures["throughput_during"] = throughput_during(old, backup)
        with old.checked_load() as load, successor(old, folder / "new") as new:
            load.wait_until_begun()
            say("a whole and an incremental backup, under load and beside six splits")
            backup_s = back_up_while_splitting(old, backup, range(1, 4))
            back_up_while_splitting(old, backup, range(FIRST_CHILD, FIRST_CHILD + 3))
            load.send_signal(signal.SIGSTOP)
            back_up_the_rest(old, backup)
            verified = json.loads(old.run("backup", "verify", backup, "--json"))

            say("all nodes and their data go; five new ones with 10 shards take the backup")
            for number, node in old.nodes.items():
                old.kill(number)
                shutil.rmtree(node.folder)
            new.start_all("--shards=10")
            began = time.monotonic()
            restored = json.loads(new.run("backup", "restore", backup, "--json"))
            restore_s = time.monotonic() - began
            require(restored == verified, f"restored {restored}, verified {verified}")

            say("the client wakes up, writes on, and reads everything back")
            load.send_signal(signal.SIGCONT)
            processes.wait_until(lambda: load.rate > 0, "the client writes again", 60, 0.1)
            verdict = load.finish()
            require(fingerprint(new) == ballast, "the imported keys differ")
            require(not verdict["scan_errors"], verdict)
            say(json.dumps(verdict))
    last_line(keys=restored["keys"], lost=verdict["lost"], repeated=verdict["repeated"],
              backup_s=round(backup_s, 1), restore_s=round(restore_s, 1),
              restore_mb_per_s=round(restored["bytes"] / 1e6 / restore_s), **figures)
    return 1 if verdict["lost"] or verdict["repeated"] else 0


processes.run_main(main)
