"""Stale reads of a client that knows its zone."""

import re

from chaos.clusters.processes import wait_until
from shell import Shell

KEYS = [f"key{number}" for number in range(40)]


def test_stale_reads_stay_in_the_zone_until_its_node_is_down(make_cluster, program, tmp_path):
    cluster = make_cluster()
    for node in cluster.nodes:
        node.flags.append(f"--zone=zone{node.number}")
    cluster.start()
    first, second, near = cluster.nodes
    shell = Shell(program, first, tmp_path)
    shell.run("flotilla put key0 value")
    read = f"flotilla mget --stale {' '.join(KEYS)} || [ $? = 3 ]"  # 3: some keys are absent

    def reads_elsewhere():
        pages = "".join(node.get_page("/metrics")[1] for node in (first, second))
        return sum(map(float, re.findall(r'^flotilla_request_seconds_count{op="batch_get"} (\S+)$',
                                         pages, re.MULTILINE)))

    def stays_in_the_zone():
        before = reads_elsewhere()
        return "value" in shell.run(read).stdout and reads_elsewhere() == before

    assert not stays_in_the_zone()
    shell.environment["FLOTILLA_ZONE"] = "zone3"
    # The map has the zones once all nodes have registered.
    wait_until(stays_in_the_zone, "all reads go to the client's zone", pause=0.1)
    near.kill()
    before = reads_elsewhere()
    assert "value" in shell.run(read).stdout
    assert reads_elsewhere() > before
