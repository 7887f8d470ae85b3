"""Shards that split, move and change their leaders; nodes that come, are emptied and go."""

from __future__ import annotations

import concurrent.futures
import subprocess
from typing import Any

from chaos.clusters.cluster import SPARE_NODES
from chaos.faults.fault import Fault
from chaos.faults.scene import Scene

_SHARDS_MAX = 32
_COMMAND_SECONDS_MAX = 60.0


class Order(Fault):
    """What an operator asks for with the command-line client. Under other faults it may fail."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._done = False

    def holds(self) -> bool:
        return self._done

    def end(self) -> None:
        """What was asked for stays."""

    def order(self, *arguments: object) -> None:
        try:
            self.cluster.client.run(*arguments, timeout=_COMMAND_SECONDS_MAX)
            self._done = True
        except subprocess.SubprocessError:
            self._done = False

    def add_node(self) -> int:
        """Starts a new node with an empty disk."""
        number = max(self.scene.numbers) + 1
        try:
            self.cluster.add(number)
            self._done = True
        except TimeoutError:
            self._done = False  # it runs, and counts as a node that does not serve
        return number

    def replace(self, lost: int) -> None:
        """Adds a node for one that is down and stays down."""
        self.add_node()
        if self._done:
            self.order("node", "remove", lost)
            self.cluster.forget(lost)


class Split(Order):
    """The widest shard becomes two."""

    kind = "split"

    def begin(self) -> Any:
        shards = self.scene.shards()
        if not shards or len(shards) >= _SHARDS_MAX:
            return None
        widest = max(shards, key=lambda shard: int(shard["last_slot"]) - int(shard["first_slot"]))
        self.order("shard", "split", widest["shard_id"])
        return {"shard": widest["shard_id"]}


class Move(Order):
    """One replica goes to a node that has none of its shard."""

    kind = "move"
    needs = SPARE_NODES

    def begin(self) -> Any:
        moves = []
        for shard in self.scene.shards():
            has = {replica["node_id"] for replica in shard["replicas"]}
            moves += [(shard["shard_id"], source, target) for source in sorted(has)
                      for target in self.scene.numbers if target not in has]
        if not moves:
            return None
        shard, source, target = self.scene.random.choice(moves)
        self.order("shard", "move", shard, source, target)
        return {"shard": shard, "from": f"node{source}", "to": f"node{target}"}


class Transfer(Order):
    """Some shards are led from elsewhere."""

    kind = "transfer"
    _COUNT = 4

    def begin(self) -> Any:
        shards = self.scene.shards()
        moved = []
        for shard in self.scene.random.sample(shards, min(self._COUNT, len(shards))):
            others = [replica["node_id"] for replica in shard["replicas"]
                      if replica["node_id"] != shard["leader_node_id"]]
            if others:
                target = self.scene.random.choice(others)
                # A shard without a majority would hold up the episode for half a minute.
                self.order("--timeout=3s", "shard", "transfer", shard["shard_id"], target)
                moved.append({"shard": shard["shard_id"], "to": f"node{target}"})
        return moved


class Drain(Order):
    """A node is emptied, and serves again afterwards."""

    kind = "drain"
    needs = SPARE_NODES

    def begin(self) -> Any:
        self._node = self.scene.random.choice(self.scene.numbers)
        # The replicas leave during the episode; another fault may hold them up until its end.
        self.order("node", "drain", self._node)
        return self.cluster.machines[self._node].name

    def recover(self) -> None:
        if self._node in self.cluster.machines:
            self.order("node", "serve", self._node)


class MoreReplicas(Order):
    """Every shard goes from three replicas to five, and back afterwards."""

    kind = "five replicas"
    needs = SPARE_NODES

    def begin(self) -> Any:
        self.order("--timeout=10s", "cluster", "settings", "--replicas", 5)

    def recover(self) -> None:
        self.order("cluster", "settings", "--replicas", 3)

    def is_mended(self) -> bool:
        return self._done


class Replace(Order):
    """A node and its disk are lost for good; a new one takes its place."""

    kind = "replace"
    needs = "new nodes"
    loses_data = True

    def begin(self) -> Any:
        self._lost, = self.scene.take(1) or [0]
        if not self._lost:
            return None
        self.cluster.kill(self._lost)
        return {"lost": f"node{self._lost}"}

    def holds(self) -> bool:
        return bool(self._lost) and self._lost not in self.cluster.running()

    def recover(self) -> None:
        if not self._lost:
            return
        self.replace(self._lost)
        self.scene.give_back([self._lost])

    def is_mended(self) -> bool:
        return self._done or not self._lost


class AddAndRemove(Order):
    """A new node joins and gets its share; then an old one is removed while it runs."""

    kind = "add and remove"
    needs = "new nodes"
    loses_data = True

    def begin(self) -> Any:
        self._old = self.scene.random.choice(self.scene.numbers)
        return {"added": f"node{self.add_node()}", "removed": f"node{self._old}"}

    def recover(self) -> None:
        self.order("node", "remove", self._old)
        if self._done:
            self.cluster.stop(self._old)
            self.cluster.forget(self._old)

    def is_mended(self) -> bool:
        return self._done


class Reshard(Fault):
    """Several operators at once: a node joins, another is drained, shards split and move."""

    kind = "reshard: all at once"
    needs = "new nodes"
    loses_data = True

    def __init__(self, scene: Scene) -> None:
        super().__init__(scene)
        self._orders = [Split(scene), Move(scene), Transfer(scene), Drain(scene),
                        AddAndRemove(scene)]

    def begin(self) -> Any:
        *others, addition = self._orders
        with concurrent.futures.ThreadPoolExecutor(len(others)) as operators:
            told = operators.map(lambda order: (order.kind, order.begin()), others)
            # A node ends with the thread that has started it, so this one does.
            return {addition.kind: addition.begin(), **dict(told)}

    def holds(self) -> bool:
        """The cluster may refuse an order that contradicts another one."""
        return sum(order.holds() for order in self._orders) > len(self._orders) // 2

    def end(self) -> None:
        """What was asked for stays."""

    def recover(self) -> None:
        for order in self._orders:
            order.recover()

    def is_mended(self) -> bool:
        return all(order.is_mended() for order in self._orders)


PLACEMENT_FAULTS: tuple[type[Fault], ...] = (
    Split, Move, Transfer, Drain, MoreReplicas, Replace, AddAndRemove, Reshard)
