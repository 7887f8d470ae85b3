"""One thing to measure: a cluster, a load on it, and what happens to the cluster meanwhile."""

import dataclasses
from typing import Any

# What the load generator prints, and what measure.py adds.
Report = dict[str, Any]


@dataclasses.dataclass(frozen=True)
class Case:
    # "flotilla" through its C++ client, the same by "unary" gRPC calls, "etcd", or a bare "echo".
    store: str = "flotilla"
    nodes: int = 3
    flags: tuple[str, ...] = ()  # of flotillad; none: the cluster as it comes
    workload: str = "put"
    style: str = "events"
    processes: int = 1
    callers: int = 256  # in each process
    operations: int = 0  # above 0 the load ends after so many, in place of `seconds`
    rate: int = 0  # above 0 the loop is open
    pending_bytes: int = 256 << 20  # what the C++ client admits; this is its default
    keys: int = 100_000
    value_bytes: int = 256
    values: str = "noise"  # or "json", which compresses
    first_key: int = 0
    ttl: float = 0  # seconds; etcd takes none
    seed: int = 0
    filled: bool = False  # every key is written first
    fill_batch: int = 1  # keys in each call of the fill; only etcd takes more than one
    warm_up: float = 1
    seconds: float = 3
    # Each is "kill", "split" or "move". They are spread evenly over the measured time.
    events: tuple[str, ...] = ()
    may_fail: bool = False
    coordination: str = "none"  # or a special load, as load_generator names it
    watchers: int = 1
    share_streams: bool = False  # all watches of a connection on one stream, as in the C++ client
    connections: int = 16  # of etcd and of unary calls
    in_go: bool = False  # puts through the store's own Go client, in place of load_generator

    def on_etcd(self) -> "Case":
        connections = max(1, self.connections // self.processes)
        return dataclasses.replace(self, store="etcd", style="events", flags=(),
                                   connections=connections)

    def with_shards(self, shards: int) -> "Case":
        return dataclasses.replace(self, flags=(*self.flags, f"--shards={shards}"))

    def fill(self) -> "Case":
        return dataclasses.replace(self, workload="fill", style="events", rate=0, events=(),
                                   callers=max(1, 1024 // self.fill_batch), may_fail=False,
                                   processes=1)

    def load_arguments(self) -> list[str]:
        names = ("store", "workload", "style", "callers", "rate", "keys", "value_bytes", "warm_up",
                 "seconds", "pending_bytes", "values", "first_key", "ttl", "seed", "fill_batch",
                 "coordination", "watchers", "share_streams", "connections", "operations")
        return [f"--{name.replace('_', '-')}={getattr(self, name)}" for name in names]


def beside_etcd(cases: dict[str, Case], suffix: str = "-etcd") -> dict[str, Case]:
    """Each case, followed by the same on etcd."""
    both: dict[str, Case] = {}
    for name, case in cases.items():
        both |= {name: case, name + suffix: case.on_etcd()}
    return both
