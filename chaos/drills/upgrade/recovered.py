"""A recovery by this build leaves the way back to the release open."""

import pathlib

from chaos.clusters import processes
from chaos.clusters.python_api import api
from chaos.drills.stage import Stage, require
from chaos.drills.upgrade.fleet import FLAGS


def require_release_opens_recovered_folder(folder: pathlib.Path, released: pathlib.Path) -> None:
    with Stage(folder, redis=False) as stage:
        stage.start_all(*FLAGS, programs=released)
        stage.run("put", "kept", "value")
        stage.cli_endpoints = stage.nodes[1].client
        # The CLI would ask the leader, and a node answers a stale read from its own replica.
        stale = api.kv.GetRequest(key=b"kept", consistency=api.kv.READ_CONSISTENCY_STALE)
        processes.wait_until(lambda: stage.nodes[1].kv.Get(stale, timeout=20).HasField("row"),
                             "node 1 has the key", 20, 0.1)
        for number in stage.nodes:
            stage.kill(number)
        stage.run("debug", "recover", stage.nodes[1].folder / "data", "--apply", "--lost=2,3")
        stage.start(1, *FLAGS, programs=released)
        read = stage.attempt("get", "kept", "--timeout=20s")
        require(read.stdout.strip() == "value", stage.last_words(1))
