"""The faults of `make migration-test`."""

import pathlib
from collections.abc import Callable

import pytest

from chaos.drills.migration.faults import FAULTS, Outcome
from chaos.drills.migration.target import Target


@pytest.mark.parametrize("fault", FAULTS, ids=lambda fault: fault.__name__)
def test_success_means_equal(fault: Callable[[pathlib.Path, Target], Outcome],
                             tmp_path: pathlib.Path, target: Target) -> None:
    outcome = fault(tmp_path, target)
    assert not outcome.is_false_success, outcome
    assert outcome.code == 0 or not FAULTS[fault]
