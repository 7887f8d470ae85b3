"""A run meets the faults that it names, in the shape that their names promise."""

import itertools
import random
from unittest import mock

import pytest

from chaos.clusters.wires import Wires
from chaos.faults import KINDS
from chaos.faults.partitions import Ring
from chaos.faults.scene import Scene
from chaos.mixes import draw_mixes


@pytest.mark.parametrize("seed", range(10))
def test_a_short_run_meets_every_fault_and_times_both_recoveries(seed: int) -> None:
    mixes = list(itertools.islice(draw_mixes(list(KINDS.values()), 3, random.Random(seed)), 36))
    assert {kind for mix in mixes for kind in mix} == set(KINDS.values())
    assert {len(mix) for mix in mixes} == {1, 2, 3}
    for timed in ("kill: leader", "partition: leader"):
        assert mixes.count([KINDS[timed]]) >= 4


def test_only_the_faults_that_were_asked_for_come() -> None:
    only = [KINDS["pause"]]
    assert list(itertools.islice(draw_mixes(only, 3, random.Random(1)), 9)) == [only] * 9


def test_lasting_faults_come_alone_and_in_turn() -> None:
    lasting = [kind for kind in KINDS.values() if kind.is_lasting]
    for kinds, count in ((list(KINDS.values()), 27), (lasting, 3)):
        mixes = list(itertools.islice(draw_mixes(kinds, 3, random.Random(1)), count))
        assert all([mix for mix in mixes if kind in mix] == [[kind]] for kind in lasting)


@pytest.mark.parametrize("count", range(4, 10))
def test_each_node_of_a_ring_hears_a_majority_of_its_own(count: int) -> None:
    nodes = range(1, count + 1)
    cuts, _ = Ring(Scene(mock.Mock(machines=dict.fromkeys(nodes)), 1)).choose()
    heard = {frozenset(source for source in nodes if (source, target) not in cuts)
             for target in nodes}
    assert len(heard) == count
    assert all(count // 2 < len(sources) < count for sources in heard)


def test_a_cut_waits_for_a_stopped_container_and_follows_a_new_address() -> None:
    networks: dict[int, list[str]] = {}
    addresses = {1: "127.0.0.1"}
    wires = Wires(networks.get, addresses.__getitem__)
    with mock.patch("subprocess.run") as run:
        wires.cut("fault", [1], 2)
        run.assert_not_called()
        networks[2], addresses[1] = ["enter"], "127.0.0.9"
        wires.apply(2)
    assert "ip saddr { 127.0.0.9 } drop" in run.call_args.args[0][-1]
