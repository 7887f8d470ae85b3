"""Carries faults out in episodes, and waits after each until the cluster has recovered."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Callable, Sequence

from chaos.faults.fault import Fault
from chaos.faults.scene import Scene
from chaos.history import Recorder
from chaos.mixes import draw_mixes

FaultKind = type[Fault]
# Makes a fault when its time has come; a kind of faults is one.
Maker = Callable[[Scene], Fault]
# From the end of one fault to the beginning of the next, at least.
QUIET_SECONDS = 2.0
LASTING_SECONDS = 30.0


@dataclasses.dataclass
class Episode:
    """Some faults at once, until the cluster has got over them. Times are the recorder's."""

    kinds: list[str]
    begin: int
    end: int = 0          # all is mended
    recovered: int = 0    # all nodes and shards serve again
    observed: bool = True
    majorities: bool = True  # every shard had one, up and connected
    healed: bool = True
    lasting: bool = False

    @property
    def alone(self) -> bool:
        return len(self.kinds) == 1


class Schedule:
    """Draws faults and carries them out, one episode after the other."""

    def __init__(self, scene: Scene, recorder: Recorder, kinds: Sequence[FaultKind],
                 say: Callable[[str], None]) -> None:
        self.scene, self._recorder, self._say = scene, recorder, say
        self.skipped = {kind.kind: why for kind in kinds if kind.needs is not None
                        and (why := scene.cluster.why_not(kind.needs)) is not None}
        self._kinds = [kind for kind in kinds if kind.kind not in self.skipped]
        self.episodes: list[Episode] = []
        self._may_lose_data = True

    def run(self, until: float, at_once: int = 3) -> None:
        """New episodes until time.monotonic() says so; the last one is brought to its end."""
        mixes = draw_mixes(self._kinds, at_once, self.scene.random)
        while self._kinds and time.monotonic() < until:
            self.episode(self._survivable(next(mixes)), self.scene.random.uniform(2, 8))

    def _survivable(self, kinds: Sequence[FaultKind]) -> Sequence[FaultKind]:
        """Without those that could take the last copy of something: one node at a time loses what
        it had, and none before the others are whole."""
        losses = [kind for kind in kinds if kind.loses_data]
        are_whole = self._may_lose_data and all(episode.healed for episode in self.episodes[-1:])
        spared = losses[1:] if are_whole else losses
        return [kind for kind in kinds if kind not in spared]

    def episode(self, makers: Sequence[Maker], seconds: float) -> Episode:
        """All of them for so long, unless one is lasting, and then until the cluster is well."""
        faults = [make(self.scene) for make in makers]
        shards = self.scene.shards()
        episode = Episode([fault.kind for fault in faults], self._recorder.now())
        for fault in faults:
            told = fault.begin()
            held = fault.holds()
            episode.observed = episode.observed and held
            self._recorder.note(f"{fault.kind}-start", told, held)
        episode.majorities = self.scene.have_majorities(shards)
        self._say((" + ".join(episode.kinds) or "nothing")
                  + ("" if episode.observed else " (not observed)"))
        episode.lasting = any(fault.is_lasting for fault in faults)
        time.sleep(LASTING_SECONDS if episode.lasting else seconds)
        for fault in reversed(faults):
            fault.end()
        episode.end = self._recorder.now()
        # Replacing a node needs the others: those that were drained serve again first.
        for fault in sorted(faults, key=lambda fault: fault.loses_data):
            fault.recover()
        for fault in faults:
            mended = fault.is_mended()
            self._recorder.note(f"{fault.kind}-stop", None, mended)
            if not mended:
                self._say(f"{fault.kind}: its healing was not observed")
            self._may_lose_data &= mended or not fault.loses_data
        episode.healed = self.scene.wait(self.scene.all_serve)
        # Callers that still back off belong to this episode, and the next fault would hide them.
        time.sleep(max(0.0, self._recorder.seconds(episode.end) + QUIET_SECONDS - time.monotonic()))
        episode.recovered = self._recorder.now()
        self.episodes.append(episode)
        if not episode.healed:
            reason = next(self.scene.problems(), "it recovered only after the time limit")
            self._say(f"the cluster did not get over it: {reason}")
        return episode

    def counts(self) -> dict[str, int]:
        """How often each kind was seen to take hold."""
        counts: dict[str, int] = {}
        for episode in self.episodes:
            if episode.observed:
                for kind in episode.kinds:
                    counts[kind] = counts.get(kind, 0) + 1
        return counts
