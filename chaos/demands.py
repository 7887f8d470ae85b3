"""What a run must have done and shown besides true answers: traffic, faults, and recovery."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from chaos.checkers.finding import Finding, Verdict
from chaos.checkers.traffic import Period
from chaos.schedule import Episode

# The workload of the steady writes, which is about the service as a whole.
STEADY = "steady"
# The cluster has this long to work around a lasting fault. It must then make progress in each
# further period of this length.
PROGRESS_NS = 10_000_000_000
STEADY_WAIT_MS_MAX = 5000


def periods(episodes: Sequence[Episode], end: int) -> list[Period]:
    """Before, during and after the faults; in each of them somebody must have got answers."""
    if not episodes:
        return [Period("in the whole run", 0, end)]
    begin, recovered = episodes[0].begin, episodes[-1].recovered
    return [Period("before the first fault", 0, begin),
            Period("between the first fault and the last recovery", begin, recovered),
            Period("after the last recovery", recovered, end)]


def progress_periods(episodes: Iterable[Episode]) -> list[Period]:
    """The times in which something was broken, and every workload had to make progress anyway."""
    return [Period(f"during {' + '.join(episode.kinds)}", end - PROGRESS_NS, end)
            for episode in episodes if episode.lasting and episode.majorities
            for end in range(episode.begin + 2 * PROGRESS_NS, episode.end + 1, PROGRESS_NS)]


def steady_progress(during: Iterable[Period], wait_ms: Callable[[int, int], float]
                    ) -> Iterator[Finding]:
    """The workloads could make progress without some shard. The steady writes reach them all."""
    for period in during:
        if (wait := wait_ms(period.begin, period.end)) > STEADY_WAIT_MS_MAX:
            yield _found("progress", "invalid", f"some slots took no write for {wait:.0f} ms "
                         f"{period.name}", period.begin, period.end)


def findings(episodes: Iterable[Episode], steady: dict[str, Any], end: int, unanswered: int = 0
             ) -> Iterator[Finding]:
    """All that speaks against the service, or against the run. `unanswered` counts the callers
    without a success after the faults."""
    if unanswered:
        yield _found("callers", "void", f"{unanswered} callers got no answer any more after the "
                     "faults", 0, end)
    observed = False
    for episode in episodes:
        observed = observed or episode.observed
        if not episode.healed:
            yield _found("recovery", "invalid", f"after {' + '.join(episode.kinds)} some node or "
                         "shard did not come back", episode.end, episode.recovered)
    if not observed:
        yield _found("faults", "void", "no fault took hold", 0, end)
    for wrong in ("lost", "repeated"):
        if steady[wrong]:
            yield _found("writes", "invalid", f"{steady[wrong]} steady writes were {wrong}", 0, end)


def leftovers(left: Mapping[str, int], end: int) -> Iterator[Finding]:
    """`left` has the locks and records that remained after the faults (chaos/leftovers.py)."""
    for name, number in left.items():
        yield _found("leftovers", "invalid", f"after the last transaction, {name}: {number}", end,
                     end)


def equal_replicas(replicas: str, end: int) -> Iterator[Finding]:
    """`replicas` is the result of the scrub that ends the run."""
    if replicas != "equal":
        yield _found("replicas", "invalid", f"the last scrub of all shards says: {replicas}", end,
                     end)


def _found(checker: str, verdict: Verdict, reason: str, begin: int, end: int) -> Finding:
    return Finding(STEADY, checker, verdict, None, reason, (), begin, end)
