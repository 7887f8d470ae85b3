"""Each release ends with a line of JSON. Exit code 3: the git history here lacks a release."""

import pathlib
import time

from chaos.clusters import processes, python_api
from chaos.drills.stage import last_line, require, scratch
from chaos.drills.upgrade import mixed, raising, recovered, release
from chaos.drills.upgrade.fleet import Fleet
from chaos.drills.upgrade.old_data import OldData


def open_each_others_folders(fleet: Fleet) -> OldData:
    fleet.crash_all_into(new=False)
    data = OldData(fleet)
    raising.require_no_newer_version_offered(fleet)
    for new in (True, False):
        fleet.crash_all_into(new)
        data.verify()
    return data


def roll(fleet: Fleet, new: bool, halfway: bool) -> None:
    for number in fleet.nodes:
        fleet.switch(number, new)
        if halfway and len(fleet.upgraded) == 2:
            mixed.snapshot_and_split(fleet, from_new=new)
            mixed.forward_through_all(fleet)
            if fleet.released.version >= 2:
                mixed.compare_replicas(fleet, shards=1)
            raising.require_older_nodes_in_the_way(fleet)
            raising.require_version_kept(fleet)


def upgrade_from(released: release.Release, folder: pathlib.Path) -> bool:
    folder.mkdir()
    recovered.require_release_opens_recovered_folder(folder / "recovered", released.programs)
    with Fleet(folder / "fleet", released) as fleet:
        data = open_each_others_folders(fleet)
        with fleet.checked_load(callers=4) as load:
            load.wait_until_begun()
            began = time.monotonic()
            roll(fleet, new=True, halfway=True)
            raising.require_version_kept(fleet)
            roll(fleet, new=False, halfway=True)
            roll(fleet, new=True, halfway=False)
            raising.raise_version(fleet)
            raising.require_folder_refused(fleet, 2)
            raising.require_newcomer_refused(fleet)
            ended = time.monotonic()
            verdict = load.finish()
        data.verify()
        mixed.compare_replicas(fleet, shards=len(fleet.holders()))
        mixed.require_no_misunderstanding(fleet)
        fleet.say(f"the load's verdict: {verdict}")
    last_line(**{"from": released.name}, lost=verdict["lost"], repeated=verdict["repeated"],
              unserved_ms_max=load.longest_gap_ms(began, ended))
    require(verdict["acked"] > 0 and verdict["scan_errors"] == 0, verdict)
    return not verdict["lost"] and not verdict["repeated"]


def main() -> int:
    if exit_code := release.build_all():
        return exit_code
    with scratch() as folder:
        python_api.generate(folder)
        passed = all(upgrade_from(each, folder / each.name) for each in release.CHOSEN)
    return 0 if passed else 1


processes.run_main(main)
