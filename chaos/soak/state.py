"""What a soak has done and found over all its runs, and the verdict that follows."""

from __future__ import annotations

import collections
import dataclasses
import json
import pathlib
import statistics
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from chaos import judge
from chaos.soak import levels
from chaos.soak.model import Difference

FILE = "soak.json"
GROWTH_MAX = 1.2
# Caches and logs are still filling for this long.
FILLING_MINUTES = 30
# A shorter soak has too little time between that and its last quarter.
GROWTH_MINUTES_MIN = 80
LEVELS_MIN = 3
COUNTS = ("ok", "faults", "lost", "revived", "diverged", "crashes")
_SAMPLES_MAX = 4000
_EXAMPLES_MAX = 10


class Sample(NamedTuple):
    """Of all nodes together. Seconds and requests count from the start of the soak."""

    seconds: float
    rss: float
    spared_rss: float  # of the node that faults do not restart
    files: float
    disk: float
    cpu_seconds: float
    requests: float


@dataclasses.dataclass
class State:
    seed: int
    groups: int
    rounds: int = 0
    counts: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    # By activity or workload: how often it was attempted, and how often it was completed.
    attempts: dict[str, list[int]] = dataclasses.field(default_factory=dict)
    # Pairs of a verdict and its reason.
    findings: list[list[str]] = dataclasses.field(default_factory=list)
    servers: list[str] = dataclasses.field(default_factory=list)
    # The bytes in each level of the deepest replica that was seen.
    level_bytes: list[int] = dataclasses.field(default_factory=list)
    samples: list[Sample] = dataclasses.field(default_factory=list)
    sample_seconds: float = 5
    trees_from: int | None = None  # as in the model

    @staticmethod
    def load(folder: pathlib.Path) -> State:
        state = State(**json.loads((folder / FILE).read_text()))
        state.counts = collections.Counter(state.counts)
        state.samples = [Sample(*sample) for sample in state.samples]
        return state

    def save(self, folder: pathlib.Path) -> None:
        replace_file(folder / FILE, json.dumps(vars(self)))

    @property
    def seconds(self) -> float:
        return self.samples[-1].seconds if self.samples else 0

    @property
    def is_invalid(self) -> bool:
        return any(verdict == "invalid" for verdict, _ in self.findings)

    def add_sample(self, sample: Sample) -> None:
        if len(self.samples) >= _SAMPLES_MAX:
            self.samples = self.samples[::2]
            self.sample_seconds *= 2
        self.samples.append(sample)

    def add_attempt(self, name: str, completed: bool) -> None:
        attempts = self.attempts.setdefault(name, [0, 0])
        attempts[0] += 1
        attempts[1] += completed

    def add_finding(self, verdict: str, reason: str) -> None:
        self.findings.append([verdict, f"round {self.rounds}: {reason}"])

    def add_differences(self, differences: Iterable[Difference]) -> None:
        for each in differences:
            self.counts[each.kind] += 1
            if self.counts[each.kind] <= _EXAMPLES_MAX:
                self.add_finding("invalid", f"{each.kind}: {each.key}: {each.detail}")

    def growths(self) -> dict[str, float | None]:
        """None where a quarter has too few samples."""
        def of_mean(field: str) -> float | None:
            return self._growth(lambda part: statistics.fmean(getattr(s, field) for s in part))

        memory = filter(None, (of_mean("rss"), of_mean("spared_rss")))
        return {"rss_growth": max(memory, default=None), "disk_growth": of_mean("disk"),
                "cpu_growth": self._growth(cpu_per_request)}

    def objections(self) -> Iterator[Sequence[str]]:
        """The findings, and whatever else keeps the soak from being valid."""
        yield from self.findings
        for name, growth in self.growths().items():
            if self.seconds >= 60 * GROWTH_MINUTES_MIN and (growth is None or growth > GROWTH_MAX):
                yield "invalid", f"{name} is {growth}, and may be {GROWTH_MAX} at most"
        for name, (attempted, completed) in self.attempts.items():
            if 2 * completed < attempted:
                yield "void", f"{name}: only {completed} of {attempted} attempts were completed"
        if (depth := levels.depth(self.level_bytes)) < LEVELS_MIN:
            yield "void", f"LevelDB reached only {depth} of {LEVELS_MIN} levels"

    def last_line(self) -> dict[str, Any]:
        return {"minutes": int(self.seconds / 60),
                "verdict": judge.worst(["valid", *(verdict for verdict, _ in self.objections())]),
                **{name: self.counts[name] for name in COUNTS}, **self.growths()}

    def _growth(self, measure: Callable[[Sequence[Sample]], float]) -> float | None:
        quarter = self.seconds / 4
        is_judged = self.seconds >= 60 * GROWTH_MINUTES_MIN
        early = max(quarter, 60 * FILLING_MINUTES) if is_judged else quarter
        second, last = ([sample for sample in self.samples
                         if start <= sample.seconds <= start + quarter]
                        for start in (early, 3 * quarter))
        if min(len(second), len(last)) < 2 or not measure(second):
            return None
        return round(measure(last) / measure(second), 3)


def cpu_per_request(samples: Sequence[Sample]) -> float:
    first, last = samples[0], samples[-1]
    return (last.cpu_seconds - first.cpu_seconds) / max(last.requests - first.requests, 1)


def replace_file(file: pathlib.Path, text: str) -> None:
    """A soak that is killed leaves the old text or the new one."""
    draft = file.with_suffix(".new")
    draft.write_text(text)
    draft.replace(file)
