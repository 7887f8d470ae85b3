"""Another project takes the client from a git URL."""

import os
import pathlib
import subprocess
from collections.abc import Callable

from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster
from chaos.clusters.python_api import SOURCE

ONLY_FOR_PROGRAMS = ("leveldb", "CLI11", "yaml-cpp", "nlohmann_json", "GTest", "benchmark")


def run(*command: object) -> str:
    done = subprocess.run(list(map(str, command)), text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, check=False)
    assert done.returncode == 0, done.stdout[-4000:]
    return done.stdout


def publish(repository: pathlib.Path) -> str:
    """Commits the tree as it is, with changes that its own repository has yet to see."""
    run("git", "init", "--bare", "--initial-branch=main", repository)
    git = ("git", "-C", SOURCE, f"--git-dir={repository}", f"--work-tree={SOURCE}",
           "-c", "user.name=test", "-c", "user.email=")
    run(*git, "add", "--all")
    run(*git, "commit", "--no-gpg-sign", "--no-verify", "--message=all")
    return repository.as_uri()


def test_fetch_content_builds_the_client_alone(
        tmp_path: pathlib.Path, make_cluster: Callable[..., GrpcCluster]) -> None:
    build = tmp_path / "build"
    run("cmake", "-G", "Ninja", "-S", SOURCE / "tests/consumer", "-B", build,
        f"-DFLOTILLA_URL={publish(tmp_path / 'flotilla.git')}",
        f"-DQUICKSTART={SOURCE / 'client/examples/quickstart.cc'}",
        *(f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON" for name in ONLY_FOR_PROGRAMS))
    built = run("cmake", "--build", build, "--parallel", len(os.sched_getaffinity(0)))

    for part in "/raft/", "/storage/", "/server/", "/cli/", "/planner/", "peer.proto":
        assert part not in built
    assert "0 tests failed out of 1" in run("ctest", "--test-dir", build)
    node = make_cluster(1, ONE_SHARD).start().nodes[0]
    assert "ship/1 = Grace" in run(build / "quickstart", node.client)
