"""The faults that suit an ageing cluster, and the operator's work in every round."""

from __future__ import annotations

from typing import Any

from chaos.faults import KINDS, placement, processes
from chaos.faults.clocks import CLOCK_FAULTS
from chaos.soak.cluster import SPARED_NODE, SoakCluster

# A lost disk would end a node's ageing, and a wrong clock makes certificates invalid. Splits have
# their own schedule, because shards never merge.
POSSIBLE = tuple(kind for kind in KINDS.values()
                 if not kind.loses_data and kind not in (*CLOCK_FAULTS, placement.Split))
# Lasting faults demand progress by the clock, which a busy machine can miss. The other two change
# how much the spared node holds.
DEFAULT = tuple(kind for kind in POSSIBLE
                if not kind.is_lasting and kind not in (placement.MoreReplicas, placement.Drain))


class _OfLargeShard(placement.Order):
    """The shard of slot 0 has most of the ageing data."""

    def begin(self) -> Any:
        self.scene.wait(self._attempt)
        return None

    def _attempt(self) -> bool:
        """The cluster refuses an order while the balancer is changing the same shard."""
        for shard in self.scene.shards():
            if shard["first_slot"] == 0:
                self.change(shard)
        return self.holds()

    def change(self, shard: dict[str, Any]) -> None:
        raise NotImplementedError


class Split(_OfLargeShard):
    """The shard gives up an eighth of its slots, and so stays large."""

    kind = "split"

    def change(self, shard: dict[str, Any]) -> None:
        self.order("shard", "split", shard["shard_id"], "--at", shard["last_slot"] * 7 // 8)


class Move(_OfLargeShard):
    """The spared node gets a replica, or keeps it."""

    kind = "move"

    def change(self, shard: dict[str, Any]) -> None:
        has = {replica["node_id"] for replica in shard["replicas"]}
        choose = self.scene.random.choice
        if targets := {SPARED_NODE} - has or set(self.scene.numbers) - has:
            self.order("shard", "move", shard["shard_id"], choose(sorted(has - {SPARED_NODE})),
                       choose(sorted(targets)))


class RollingUpgrade(processes.RollingRestart):
    """Each node comes back with this run's server."""

    cluster: SoakCluster

    def harm(self, node: int) -> None:
        self.cluster.stop(node)
        self.cluster.install(node)
        self.cluster.start(node)
        self.scene.wait(self.scene.all_serve)
