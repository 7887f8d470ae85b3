"""The last line is JSON. Exit code 3: the git history here lacks the release."""

import sys
import time

from chaos.clusters import processes, python_api
from chaos.drills.stage import last_line, require, scratch
from chaos.drills.upgrade import mixed, raising, recovered, release
from chaos.drills.upgrade.fleet import Fleet
from chaos.drills.upgrade.old_data import OldData

NOT_HERE = 3


def open_each_others_folders(fleet: Fleet) -> OldData:
    fleet.crash_all_into(new=False)
    data = OldData(fleet)
    raising.require_older_nodes_in_the_way(fleet)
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
            raising.require_older_nodes_in_the_way(fleet)
            raising.require_gate_closed(fleet)


def main() -> int:
    try:
        released = release.programs()
    except release.NotInHistory as error:
        print(f"upgrade-test: {error}", file=sys.stderr)
        return NOT_HERE
    with scratch() as folder, Fleet(folder / "fleet", released) as fleet:
        python_api.generate(folder)
        recovered.require_release_opens_recovered_folder(folder / "recovered", released)
        data = open_each_others_folders(fleet)
        with fleet.checked_load(callers=4) as load:
            load.wait_until_begun()
            began = time.monotonic()
            roll(fleet, new=True, halfway=True)
            raising.require_gate_closed(fleet)
            roll(fleet, new=False, halfway=True)
            roll(fleet, new=True, halfway=False)
            raising.raise_version(fleet)
            raising.require_folder_refused(fleet, 2)
            raising.require_newcomer_refused(fleet)
            ended = time.monotonic()
            verdict = load.finish()
        data.verify()
        mixed.require_no_misunderstanding(fleet)
        fleet.say(f"the load's verdict: {verdict}")
    last_line(**{"from": release.NAME}, lost=verdict["lost"], repeated=verdict["repeated"],
              unserved_ms_max=load.longest_gap_ms(began, ended))
    require(verdict["acked"] > 0 and verdict["scan_errors"] == 0, verdict)
    return 1 if verdict["lost"] or verdict["repeated"] else 0


processes.run_main(main)
