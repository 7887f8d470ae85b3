"""A C++ program may exit at any moment, also while its client shakes hands for TLS."""

import pathlib
import subprocess
from collections.abc import Callable

from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster
from shell import Shell

EXIT_CODE = 3
# The client connects and makes its first calls within this many microseconds.
MOMENTS = range(0, 20_000, 500)


def test_a_program_exits_with_its_own_code_whatever_its_client_does(
        program: pathlib.Path, make_cluster: Callable[..., GrpcCluster],
        tmp_path: pathlib.Path) -> None:
    node = make_cluster(1, [*ONE_SHARD, f"--tls.dir={tmp_path}/certs"]).nodes[0]
    shell = Shell(program, node, tmp_path)
    # What exit does not destroy is no leak.
    shell.environment.update(FLOTILLA_ENDPOINTS=node.client, FLOTILLA_CERTS="certs",
                             LSAN_OPTIONS="detect_leaks=0")
    shell.run("flotilla cert ca && flotilla cert node 1")
    node.start()
    shell.run("flotilla cluster status --wait 60s")
    exiting = program.parents[1] / "tests/integration/exiting_program"
    runs = [(where, moment) for where in ("global", "local") for moment in MOMENTS]
    for where, moment in [*runs, ("callback", 0)]:
        done = subprocess.run([exiting, node.client, where, str(moment)], cwd=tmp_path,
                              env=shell.environment, capture_output=True, timeout=30, check=False)
        assert (done.returncode, done.stderr) == (EXIT_CODE, b""), (where, moment)
