"""Whether the cluster serves, second by second: steady writes to every part of the ring."""

from __future__ import annotations

import pathlib
from collections.abc import Iterable
from typing import Any

from chaos.clusters.reshard_load import ReshardLoad
from chaos.history import Recorder
from chaos.schedule import Episode

# Of what a fault causes, nothing comes later.
_WATCH_NS = 5_000_000_000


class Service:
    """A context manager; the figures are there after finish()."""

    def __init__(self, command: Iterable[str], endpoints: list[str], log: pathlib.Path,
                 recorder: Recorder, per_second: float) -> None:
        self._load = ReshardLoad(endpoints, log, ["--callers=0", f"--per-second={per_second / 32}"],
                                 command)
        self._recorder = recorder

    def __enter__(self) -> Service:
        self._load.__enter__()
        self._load.wait_until_begun()
        return self

    def __exit__(self, *_: object) -> None:
        self._load.__exit__()

    def finish(self) -> dict[str, Any]:
        """Has everything read back; what was acknowledged, lost and repeated."""
        verdict: dict[str, Any] = self._load.finish()
        return verdict

    def gap_ms(self, begin: int, end: int) -> float:
        """The longest time without an answer for some part of the ring; on the recorder's clock."""
        gap: float = self._load.longest_gap_ms(self._recorder.seconds(begin),
                                               self._recorder.seconds(end))
        return gap

    def recoveries(self, episodes: Iterable[Episode]) -> dict[str, list[float]]:
        """How long clients waited where nothing else was broken."""
        gaps: dict[str, list[float]] = {"leader_kill": [], "leader_cut": [], "partition_heal": []}
        for episode in episodes:
            if not episode.alone or not episode.observed:
                continue
            while_broken = (episode.begin, min(episode.begin + _WATCH_NS, episode.end))
            if episode.kinds == ["kill: leader"]:
                gaps["leader_kill"].append(self.gap_ms(*while_broken))
            elif episode.kinds == ["partition: leader"]:
                gaps["leader_cut"].append(self.gap_ms(*while_broken))
            if episode.kinds[0].startswith("partition"):
                # Until the healing, a shard may have lacked its majority.
                gaps["partition_heal"].append(self.wait_ms(episode.end, episode.recovered))
        return gaps

    def wait_ms(self, begin: int, end: int) -> float:
        """Like gap_ms, but the time before `begin` does not count."""
        wait: float = self._load.longest_wait_ms(self._recorder.seconds(begin),
                                                 self._recorder.seconds(end))
        return wait

    def availability(self, episodes: Iterable[Episode]) -> float | None:
        """The share of seconds in which every part of the ring acknowledged something, of those in
        which each shard had a majority that was up and connected."""
        powerless = [(self._recorder.seconds(episode.begin), self._recorder.seconds(episode.end))
                     for episode in episodes if not episode.majorities]
        share: float | None = self._load.served_share(without=powerless)
        return share
