"""What make test leaves out, CI runs."""

import pathlib

import pytest

from tests.suite import catalogue
from tests.suite.catalogue import Catalogue
from tests.suite.job import ROOT


def test_ci_runs_every_test_file_and_all_seeds(tmp_path: pathlib.Path,
                                               monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(catalogue, "gtest_binaries",
                        lambda *_: {pathlib.Path("scenarios_test"): "simulation"})
    jobs = Catalogue(tmp_path, None).ci()
    given = {ROOT / word for job in jobs if "pytest" in job.command for word in job.command}
    files = {*(ROOT / "tests").rglob("*_test.py"), *catalogue.INTEGRATION.rglob("test_*.py")}
    assert {file for file in files if given.isdisjoint([file, *file.parents])} == {
        catalogue.FETCH_CONTENT}
    assert {job.environment["FLOTILLA_SIM_SEEDS"] for job in jobs
            if job.part == "simulation"} == {"500"}
    assert {job.name for job in Catalogue(tmp_path, None).test()} < {job.name for job in jobs}
    assert all(path.exists() for path in catalogue.NOT_IN_MAKE_TEST)
