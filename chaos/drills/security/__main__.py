"""The last line is JSON. MEASURE=0 leaves out the figures, which need a quiet machine."""

import os

from chaos.clusters import processes, python_api
from chaos.drills.security import connections, floods, revocations, rights, shares
from chaos.drills.security.house import House
from chaos.drills.stage import last_line, require, scratch


def main() -> int:
    with scratch() as folder:
        python_api.generate(folder)
        with House(folder / "house") as house:
            require(connections.migrate(house), "the way to TLS has cost a call")
            connections.try_certificates(house)
            rotated = connections.rotate(house)
            rights.switch_on(house)
            ada = house.add_user("ada", "shop")
            rights.try_credentials(house, ada)
            rights.try_all_methods(house, ada)
            rights.try_escapes(house, ada)
            rights.try_side_doors(house, ada)
            shares.try_limits(house)
            revocations.try_open_connections(house)
            revocations.check_audit(house)
            revocations.try_a_lone_node(house, ada)
        floods.try_floods(house, folder / "floods")
        figures = {} if os.environ.get("MEASURE") == "0" else shares.measure(folder)
    last_line(cases=house.cases, refused=house.refused, let_in=house.let_in,
              rotated_without_error=rotated, **figures)
    return 0 if rotated and house.refused == house.cases else 1


processes.run_main(main)
