"""Migrates from etcd, Redis and Flotilla while they are written, and kills each copier once.

ONLY=etcd,redis,flotilla selects sources, and LARGE those that are also copied at ten times the
size (default: redis). Small copies then meet the faults of faults.py. The last line is JSON, with
the worst rate, which includes the comparison, and the longest switch.
"""

import base64
import concurrent.futures
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import threading
import time
from collections.abc import Iterator

from chaos.clusters import processes
from chaos.drills.migration.faults import FAULTS
from chaos.drills.migration.sides import flotilla, source_of
from chaos.drills.migration.stores import (STATE_PREFIX, Collection, RedisStore, Row, SortedSet,
                                           Store, Stream, differences)
from chaos.drills.migration.target import Target
from chaos.drills.stage import last_line, require, scratch

SOURCES = ("etcd", "redis", "flotilla")
KEYS = 200_000
QUEUE, QUEUED_JOBS = b"queue", 30_000
WRITERS = 2
KEYS_PER_S_MIN = 15_000
SWITCH_S_MAX = 5
MEMORY_GROWTH_MAX = 1.5


@dataclasses.dataclass
class Result:
    keys: int
    different: int
    keys_per_s: int
    switch_s: float
    memory_mib: int


def key_of(number: int) -> bytes:
    return b"user/\xff\0%09d" % number


def random_row() -> Row:
    """100 bytes. One row in twenty is a collection, and as many have a TTL."""
    data = random.randbytes(100)
    expiry_ms = int(time.time() + random.randint(3600, 86400)) * 1000 if data[0] < 13 else 0
    if data[1] >= 13:
        return Row(data, expiry_ms)
    a, b = data[:50], data[50:]
    collections: list[Collection] = [
        {b"a": a, b"\0": b}, [a, b], {a, b}, SortedSet({a: random.random(), b: float("inf")}),
        Stream([(b"1-1", {a: b})], b"2-0")]
    return Row(random.choice(collections), expiry_ms)


@contextlib.contextmanager
def sides(kind: str, keys: int, size: int) -> Iterator[tuple[Store, Target]]:
    print(f"{kind}: storing {keys:,} keys", flush=True)
    with (scratch() as folder, source_of(kind, folder / "source", size) as source,
          flotilla(folder / "target", size) as target):
        for start in range(0, keys, 1000):
            source.write({key_of(number): random_row() for number in range(start, start + 1000)})
        yield source, target


@contextlib.contextmanager
def writers(source: Store) -> Iterator[None]:
    """Each creates, replaces and deletes up to 500 keys a second."""
    stopped = threading.Event()

    def write(writer: int) -> int:
        count = 0
        while not stopped.wait(0.02):
            numbers = random.sample(range(writer, KEYS * 6 // 5, WRITERS), 10)
            source.write({key_of(number): random_row() if place else None
                          for place, number in enumerate(numbers)})
            count += len(numbers)
        return count

    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        counts = pool.map(write, range(WRITERS))
        try:
            yield
        finally:
            stopped.set()
        total = sum(counts)
    require(total > 0, "the writers never ran")
    print(f"  the writers changed {total:,} keys", flush=True)


def peak_mib(pid: int) -> int:
    status = pathlib.Path(f"/proc/{pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) // 1024


def copy_until_killed(source: Store, target: Target) -> float:
    """Returns how long the copier ran."""
    def scanned() -> int:
        state = target.client.get(STATE_PREFIX + b"state/")
        return int(json.loads(state)["scanned_keys"]) if state else 0

    start = time.monotonic()
    with target.following(source.url):
        processes.wait_until(lambda: scanned() > KEYS // 4, "a quarter is copied")
    require(scanned() < KEYS, "the kill came too late")
    print(f"  killed the copier after {scanned():,} keys", flush=True)
    return time.monotonic() - start


def check_busy_queue(source: RedisStore, target: Target) -> None:
    """Every job changes its position all the time, while the copier reads the list."""
    source.write({QUEUE: Row([b"job %09d" % number for number in range(QUEUED_JOBS)])})
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        for _ in range(3):
            copied = pool.submit(target.await_copy)
            while concurrent.futures.wait([copied], 0.002).not_done:
                source.client.rpoplpush(QUEUE, QUEUE)
            copied.result()
            jobs = target.client.lrange(QUEUE, 0, -1)
            require(len(jobs) == len(set(jobs)) == QUEUED_JOBS, "a job is lost or doubled")
    target.await_copy()
    print(f"  each copy of a busy queue has all {QUEUED_JOBS:,} jobs once", flush=True)


def check_verify(source: Store, target: Target, rows: dict[bytes, Row]) -> None:
    changed, deleted = random.sample(sorted(rows.keys() - {QUEUE}), 2)
    target.write({changed: Row(b"planted"), deleted: None, b"planted": Row(b"")})
    found = target.findings("--verify", "--from", source.url)
    named = [str({"base64": base64.b64encode(key).decode()}) for key in (changed, deleted)]
    require(found.keys() == {*named, "planted"}, f"--verify has found {found}")
    print("  --verify names the three planted differences, and no other", flush=True)


def migrate(kind: str) -> Result:
    with sides(kind, KEYS, size=3) as (source, target), contextlib.ExitStack() as stack:
        with writers(source):
            seconds = copy_until_killed(source, target)
            killed = time.monotonic()
            copier = stack.enter_context(target.following(source.url))
            target.await_note("resuming")
            resumed = time.monotonic()
            target.await_note("caught up")
            seconds += time.monotonic() - resumed
            print(f"  copied in {seconds:.1f} s, besides {resumed - killed:.1f} s of waiting for "
                  "the killed copier's lock", flush=True)
            for _ in range(5):
                target.await_copy()
            memory_mib = peak_mib(copier.pid)
            if isinstance(source, RedisStore):
                check_busy_queue(source, target)
            stopped = time.monotonic()
        target.copy("--finish")
        target.write({b"switched": Row(b"yes")})
        switch_s = time.monotonic() - stopped
        require(copier.wait(30) == 0, target.notes())
        target.copy("--follow", "--from", source.url, code=1)
        require(target.client.delete(b"switched"), "a restarted copier has undone a write")
        rows = source.dump()
        different = differences(rows, target.dump())
        result = Result(len(rows), len(different), int(KEYS / seconds), switch_s, memory_mib)
        print(f"  {result.keys_per_s:,} keys/s, a switch of {switch_s:.2f} s, {memory_mib} MiB, "
              f"{len(different)} of {len(rows):,} keys differ", *different[:5], flush=True)
        if not different:
            check_verify(source, target, rows)
    return result


def check_memory(kind: str, small_mib: int) -> None:
    with sides(kind, 10 * KEYS, size=1) as (source, target):
        # An existing key makes the copier scan the target too.
        target.write({b"stale": Row(b"")})
        with target.following(source.url, "--overwrite", "--delete") as copier:
            target.await_note("caught up", 900)
            large_mib = peak_mib(copier.pid)
            target.copy("--finish")
        require(target.client.dbsize() == 10 * KEYS + 1, "keys are missing")  # with the state
    print(f"  {large_mib} MiB, after {small_mib} MiB for a tenth of the keys", flush=True)
    require(large_mib <= MEMORY_GROWTH_MAX * small_mib, "the copier's memory grows with the keys")


def count_false_successes() -> int:
    count = 0
    for fault, must_succeed in FAULTS.items():
        with scratch() as folder, flotilla(folder / "standby", 1) as target:
            outcome = fault(folder / "fault", target)
        print(f"{fault.__name__.replace('_', ' ')}: exit code {outcome.code}, "
              f"{len(outcome.different)} keys differ", flush=True)
        require(outcome.code == 0 or not must_succeed, "the migration has failed")
        count += outcome.is_false_success
    return count


def main() -> None:
    kinds = os.environ["ONLY"].split(",") if os.environ.get("ONLY") else list(SOURCES)
    require(set(kinds) <= set(SOURCES), f"ONLY takes some of {','.join(SOURCES)}")
    results = [migrate(kind) for kind in kinds]
    for kind, result in zip(kinds, results):
        if kind in os.environ.get("LARGE", "redis").split(","):
            check_memory(kind, result.memory_mib)
    false_successes = count_false_successes()
    different = sum(result.different for result in results)
    keys_per_s = min(result.keys_per_s for result in results)
    switch_s = max(result.switch_s for result in results)
    last_line(sources=len(results), keys=sum(result.keys for result in results),
              different=different, false_successes=false_successes, keys_per_s=keys_per_s,
              switch_s=round(switch_s, 2))
    require(false_successes == 0, "a copy has reported success although keys differ")
    require(different == 0, "keys differ")
    require(keys_per_s >= KEYS_PER_S_MIN, f"fewer than {KEYS_PER_S_MIN:,} keys a second")
    require(switch_s < SWITCH_S_MAX, f"the writers stopped for over {SWITCH_S_MAX} s")


if __name__ == "__main__":
    processes.run_main(main)
