"""Cuts and losses between nodes, as rules for what each node's own network lets in.

Only ever inside the network namespace of a node. The rules are all that a packet meets: connections
stay open, and nobody is told.
"""

from __future__ import annotations

import dataclasses
import re
import subprocess
import threading
from collections.abc import Callable, Iterable

_TABLE = "table inet chaos"
_PROBE_SECONDS = 0.3


@dataclasses.dataclass
class _Harm:
    """What one fault does to what one node hears or sends."""

    # Nodes go by number, because a container may come back with another address.
    deaf_to: set[int] = dataclasses.field(default_factory=set)
    deaf_to_addresses: set[str] = dataclasses.field(default_factory=set)
    lost_percent: int = 0
    mute_to_address: str = ""


def _script(harms: list[_Harm], address: Callable[[int], str]) -> str:
    deaf_to = sorted({source for harm in harms
                      for source in (*map(address, harm.deaf_to), *harm.deaf_to_addresses)})
    drops = [f"ip saddr {{ {', '.join(deaf_to)} }} drop"] if deaf_to else []
    drops += [f"iif != lo numgen random mod 100 < {harm.lost_percent} counter drop"
              for harm in harms if harm.lost_percent]
    chain = "".join(f"    {drop}\n" for drop in drops)
    if mute_to := {harm.mute_to_address for harm in harms} - {""}:
        chain += ("  }\n  chain postrouting {\n    type filter hook postrouting priority 0;\n"
                  f"    ip daddr {{ {', '.join(sorted(mute_to))} }} drop\n")
    # The first line makes the second one succeed whether there was a table or not.
    return (f"{_TABLE}\ndelete {_TABLE}\n{_TABLE} {{\n  chain input {{\n"
            f"    type filter hook input priority -300;\n{chain}  }}\n}}\n")


class Wires:
    """Several faults may harm the same node; each mends its own harm."""

    def __init__(self, enter: Callable[[int], list[str] | None],
                 address: Callable[[int], str]) -> None:
        """`enter` says how to run a command in a node's network, or None while the node lacks one,
        as a stopped container does. `address` is the node's current one among the nodes."""
        # A flapping partition changes the rules from a thread of its own. Whoever takes a node's
        # network away holds this too.
        self.lock = threading.RLock()
        self._enter, self._address = enter, address
        self._harms: dict[int, dict[object, _Harm]] = {}

    def cut(self, fault: object, sources: Iterable[int], target: int) -> None:
        """One way: the target hears nothing of the sources."""
        self._harm(fault, target).deaf_to = set(sources)
        self.apply(target)

    def cut_addresses(self, fault: object, sources: set[str], target: int) -> None:
        self._harm(fault, target).deaf_to_addresses |= sources
        self.apply(target)

    def mute(self, fault: object, source: int, address: str) -> None:
        """Drops what the node sends to the address."""
        self._harm(fault, source).mute_to_address = address
        self.apply(source)

    def lose(self, fault: object, percent: int, target: int) -> None:
        """So many of the packets that come in."""
        self._harm(fault, target).lost_percent = percent
        self.apply(target)

    def mend(self, fault: object) -> None:
        for target, harms in list(self._harms.items()):
            if harms.pop(fault, None) is not None:
                self.apply(target)

    def apply(self, target: int) -> None:
        """Also to be called when the target has got a new network, which has no rules yet."""
        with self.lock:
            self._run(target, "nft", _script(self._harms_of(target), self._address))

    def packets_lost(self, target: int) -> int:
        """By chance, since the rules were last changed."""
        listed = self._run(target, "nft", "list", *_TABLE.split())
        return sum(map(int, re.findall(r"counter packets (\d+)", listed)))

    def shape(self, target: int, rate: str) -> None:
        """What the node sends; what is too much waits for up to 200 ms and is then dropped, as in a
        router."""
        for device in self._devices(target, r"\w+"):
            self._run(target, "tc", "qdisc", "replace", "dev", device, "root", "tbf", "rate", rate,
                      "burst", "16kb", "latency", "200ms")

    def unshape(self, target: int) -> None:
        for device in self._devices(target, "tbf"):
            self._run(target, "tc", "qdisc", "del", "dev", device, "root")

    def is_shaped(self, target: int) -> bool:
        return bool(self._devices(target, "tbf"))

    def hears(self, source: int, target: int) -> bool:
        """By the rules."""
        return all(source not in harm.deaf_to for harm in self._harms_of(target))

    def reaches(self, source: int, target: int, port: int) -> bool:
        """Whether a connection comes about, tried with real packets."""
        enter = self._enter(source)
        probe = f"exec 3<>/dev/tcp/{self._address(target)}/{port}"
        return enter is not None and subprocess.run(
            [*enter, "timeout", str(_PROBE_SECONDS), "bash", "-c", probe],
            capture_output=True, check=False).returncode == 0

    def _devices(self, target: int, discipline: str) -> list[str]:
        """Those with such a queue. A container gets a new device with each new network."""
        return re.findall(rf"qdisc {discipline} \S+ dev (eth\d+) root",
                          self._run(target, "tc", "qdisc", "show"))

    def _run(self, target: int, *command: str) -> str:
        """What the command prints; empty where the target lacks a network to run it in."""
        enter = self._enter(target)
        if enter is None:
            return ""
        return subprocess.run([*enter, *command], stdout=subprocess.PIPE, text=True,
                              check=True).stdout

    def _harm(self, fault: object, target: int) -> _Harm:
        return self._harms.setdefault(target, {}).setdefault(fault, _Harm())

    def _harms_of(self, target: int) -> list[_Harm]:
        return list(self._harms.get(target, {}).values())
