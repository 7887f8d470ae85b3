"""What a run is asked for, by the environment as `make chaos NAME=value` gives it."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import time
from collections.abc import Mapping
from typing import TypeVar

from chaos.faults import KINDS
from chaos.faults.clocks import CLOCK_FAULTS
from chaos.schedule import FaultKind
from chaos.workloads import WORKLOADS
from chaos.workloads.workload import Workload

TARGETS = ("netns", "compose")
ROOT = pathlib.Path(__file__).resolve().parents[1]
_MAX_OUTAGE = "--expiry.max-outage"


_Kind = TypeVar("_Kind")


class BadOption(ValueError):
    """Says which, and what it may be."""


@dataclasses.dataclass(frozen=True)
class Options:
    """One run."""

    target: str = "netns"
    seconds: float = 300.0
    seed: int = 0
    nodes: int = 5
    rate: float = 500.0  # operations a second, of all callers together
    faults: tuple[FaultKind, ...] = tuple(KINDS.values())
    workloads: tuple[type[Workload], ...] = tuple(WORKLOADS.values())
    flags: tuple[str, ...] = ()  # of each node
    flags_after_restart: tuple[str, ...] = ()
    folder: pathlib.Path = ROOT / "build" / "chaos"

    def node_flags(self) -> tuple[str, ...]:
        """A majority of wrong wall clocks may expire keys early, unless the outage limit is 0s."""
        is_given = any(flag.startswith(_MAX_OUTAGE) for flag in self.flags)
        if is_given or not any(kind in self.faults for kind in CLOCK_FAULTS):
            return self.flags
        return (*self.flags, f"{_MAX_OUTAGE}=0s")

    @staticmethod
    def read(environment: Mapping[str, str] = os.environ) -> Options:
        """Raises BadOption."""
        target = environment.get("TARGET") or "netns"
        if target not in TARGETS:
            raise BadOption(f"TARGET={target}: it is one of {', '.join(TARGETS)}")
        for name in ("NODES", "FLAGS"):
            if target == "compose" and environment.get(name):
                raise BadOption(f"{name}= is for TARGET=netns: containers are as their compose "
                                "file says")
        nodes = int(read_number(environment, "NODES", 5 if target == "netns" else 3))
        if nodes < 3:
            raise BadOption(f"NODES={nodes}: it takes 3 to survive a fault")
        return Options(
            target=target,
            seconds=60 * read_number(environment, "MINUTES", 5),
            seed=int(read_number(environment, "SEED", time.time_ns() // 10**6 % 10**9)),
            nodes=nodes,
            flags=tuple(environment.get("FLAGS", "").split()),
            rate=read_number(environment, "RATE", 500),
            faults=_chosen(environment, "FAULTS", KINDS),
            workloads=_chosen(environment, "WORKLOADS", WORKLOADS),
            folder=pathlib.Path(environment.get("REPORTS") or ROOT / "build" / "chaos"))


def read_number(environment: Mapping[str, str], name: str, default: float) -> float:
    text = environment.get(name)
    try:
        number = float(text) if text else default
    except ValueError:
        number = 0
    if number <= 0:
        raise BadOption(f"{name}={text}: it is a number above 0")
    return number


def _chosen(environment: Mapping[str, str], name: str, known: Mapping[str, type[_Kind]]
            ) -> tuple[type[_Kind], ...]:
    text = environment.get(name)
    if not text:
        return tuple(known.values())
    chosen = [part.strip() for part in text.split(",")]
    for part in chosen:
        if part not in known:
            raise BadOption(f"{name}={part}: it is one of {', '.join(known)}")
    return tuple(known[part] for part in chosen)
