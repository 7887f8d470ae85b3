"""What all faults know of the cluster they break, and what may be broken at the same time."""

from __future__ import annotations

import collections
import contextlib
import json
import random
import re
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from chaos.clusters.cluster import Cluster
from chaos.connectivity import all_have_majorities

HEAL_SECONDS_MAX = 120.0
_LOOK_SECONDS = 0.1
_FELT_SECONDS = 5.0
_REPLICAS_DIFFER = 3
_FAILED_REPLICA = re.compile(r"^flotilla_replica_failed\{.*\} 1$", re.MULTILINE)


class Scene:
    """Shared by the faults of one run, which may be several at a time."""

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster = cluster
        self.random = random.Random(seed)
        # Nodes of which another fault has the process: none kills what another has paused.
        self._taken: set[int] = set()
        # Nodes that run, and are of no use to the others: they stand still, have no network, or
        # have not been told where the others are.
        self.lost: set[int] = set()

    @property
    def numbers(self) -> list[int]:
        return sorted(self.cluster.machines)

    def take(self, count: int, wanted: int | None = None) -> list[int]:
        """So many nodes for one fault alone, fewer when there are not as many; the leader of most
        shards first where that is `wanted`."""
        free = [number for number in self.numbers if number not in self._taken]
        self.random.shuffle(free)
        if wanted in free:
            free.remove(wanted)
            free.insert(0, wanted)
        chosen = free[:count]
        self._taken.update(chosen)
        return chosen

    def give_back(self, nodes: list[int]) -> None:
        self._taken.difference_update(nodes)

    def run(self, nodes: Iterable[int]) -> bool:
        """Whether no fault has any of these processes."""
        return self._taken.isdisjoint(nodes)

    def have_majorities(self, shards: list[dict[str, Any]]) -> bool:
        """Whether each of these shards can decide something now."""
        alive = self.cluster.running() - self.lost
        return all_have_majorities(shards, alive, self.cluster.wires.hears)

    def minority(self) -> int:
        return (len(self.numbers) - 1) // 2

    def ask(self, *arguments: object, timeout: float = 10) -> Any:
        """What the command-line client says as JSON; None when it fails."""
        with contextlib.suppress(subprocess.SubprocessError, json.JSONDecodeError):
            lines = self.cluster.client.run("-o", "json", *arguments, timeout=timeout)
            return json.loads(lines)
        return None

    def shards(self) -> list[dict[str, Any]]:
        found = self.ask("shard", "list")
        return list(found["shards"]) if found else []

    def scrub(self) -> str:
        """Compares the replicas of all shards: "equal", "different" or "incomplete"."""
        try:
            self.cluster.client.run("shard", "scrub", timeout=HEAL_SECONDS_MAX)
        except subprocess.CalledProcessError as error:
            return "different" if error.returncode == _REPLICAS_DIFFER else "incomplete"
        except subprocess.TimeoutExpired:
            return "incomplete"
        return "equal"

    def compare_replicas(self) -> str:
        """The first complete scrub counts, because it also repairs what it finds."""
        results = (self.scrub() for _ in _looks(HEAL_SECONDS_MAX))
        return next((result for result in results if result != "incomplete"), "incomplete")

    def leader(self) -> int | None:
        """The node that leads most shards."""
        leaders = collections.Counter(shard["leader_node_id"] for shard in self.shards())
        leaders.pop(0, None)
        return leaders.most_common(1)[0][0] if leaders else None

    def is_felt(self, nodes: Iterable[int], counter: str) -> bool:
        """Whether the hardware of all these nodes goes on counting what is wrong with it. Of a
        process that another fault has, it tells nothing."""
        hit = [self.cluster.hardware(node) for node in nodes if self.run([node])]
        before = [getattr(hardware, counter) for hardware in hit]
        return self.wait(lambda: all(getattr(hardware, counter) > count for hardware, count
                                     in zip(hit, before)), _FELT_SECONDS)

    def wait(self, condition: Callable[[], Any], seconds: float = HEAL_SECONDS_MAX) -> bool:
        """Whether it came true in time."""
        return any(condition() for _ in _looks(seconds))

    def all_serve(self) -> bool:
        """Every node runs and is ready, and every shard has a leader who hears of all replicas."""
        return not any(self.problems())

    def problems(self) -> Iterator[str]:
        """The reasons why `all_serve` is false, with the cheapest checks first."""
        running = self.cluster.running()
        for number in sorted(running ^ set(self.numbers)):
            yield f"node {number} is {'still' if number in running else 'not'} running"
        for number in self.numbers:
            if not self.cluster.is_ready(number):
                yield f"node {number} is not ready"
        shards = self.shards()
        if not shards:
            yield "`flotilla shard list` failed or timed out"
        for shard in shards:
            name = f"shard {shard['shard_id']}"
            if not shard["leader_node_id"]:
                yield f"{name} has no leader"
            for replica in shard["replicas"]:
                if replica["state"] != "ok":
                    yield f"{name} is {replica['state']} on node {replica['node_id']}"
        # Its node is ready, and the list has neither the metadata shard nor a former member.
        for number in self.numbers:
            if _FAILED_REPLICA.search(self.cluster.metrics(number)):
                yield f"a replica on node {number} has failed"


def _looks(seconds: float) -> Iterator[None]:
    give_up_at = time.monotonic() + seconds
    yield
    while time.monotonic() < give_up_at:
        time.sleep(_LOOK_SECONDS)
        yield
