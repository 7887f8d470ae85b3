"""Draws which faults come next: alone, or several at a time."""

from __future__ import annotations

import itertools
import random
from collections.abc import Iterator, Sequence

from chaos.faults.fault import Fault
from chaos.faults.partitions import Leader
from chaos.faults.processes import KillLeader

# Recovery is timed where one of these comes alone, which chance would bring twice an hour.
_TIMED = (KillLeader, Leader)
_MIXES_BETWEEN_TIMED = 3
_BRIEF_BETWEEN_LASTING = 8


def draw_mixes(kinds: Sequence[type[Fault]], at_once: int, chance: random.Random
               ) -> Iterator[list[type[Fault]]]:
    """Yields the faults of one episode after the other, without end."""
    lasting = [kind for kind in kinds if kind.is_lasting]
    in_turn = itertools.cycle(chance.sample(lasting, len(lasting)))
    brief = _draw_brief_mixes([kind for kind in kinds if not kind.is_lasting], at_once, chance)
    while True:
        yield from ([kind] for kind in itertools.islice(in_turn, 1))
        yield from itertools.islice(brief, _BRIEF_BETWEEN_LASTING)


def _draw_brief_mixes(kinds: Sequence[type[Fault]], at_once: int, chance: random.Random
                      ) -> Iterator[list[type[Fault]]]:
    timed = itertools.cycle(kind for kind in kinds if kind in _TIMED)
    deck = _shuffled_again_and_again(kinds, chance)
    while kinds:
        yield from ([kind] for kind in itertools.islice(timed, 1))
        for _ in range(_MIXES_BETWEEN_TIMED):
            yield list(dict.fromkeys(itertools.islice(deck, chance.randint(1, at_once))))


def _shuffled_again_and_again(kinds: Sequence[type[Fault]], chance: random.Random
                              ) -> Iterator[type[Fault]]:
    """Every kind comes once before any comes twice, so a short run meets most of them."""
    while True:
        yield from chance.sample(kinds, len(kinds))
