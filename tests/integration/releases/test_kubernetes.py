"""The StatefulSet's command line, as flotillad reads it. make kubernetes-test runs it."""

import pathlib
import subprocess
from collections.abc import Callable

import pytest
import yaml

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.processes import wait_until
from chaos.drills.kubernetes import manifests


def run_pod(program: pathlib.Path, etc: pathlib.Path, ordinal: int, action: str,
            zone: str = "") -> subprocess.CompletedProcess[str]:
    [stateful_set] = manifests.read(manifests.DIRECTORY / "statefulset.yaml")
    pod = manifests.member_of(stateful_set, ordinal, "shop")
    pod["metadata"]["labels"][manifests.ZONE_LABEL] = zone
    command = [word.replace("/etc/flotilla", str(etc)) for word in manifests.command_of(pod)]
    environment = manifests.environment_of(pod) | {"PATH": f"{program.parent}:/usr/bin:/bin"}
    return subprocess.run([*command, action], env=environment, text=True, capture_output=True,
                          timeout=60, check=False)


def test_a_pod_starts_with_a_certificate_for_the_headless_service(
        program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    for words in (["ca"], ["node", "1", "*.flotilla-nodes.shop.svc"]):
        subprocess.run([program.with_name("flotilla"), "cert", *words], cwd=tmp_path, check=True)
    done = run_pod(program, tmp_path, 0, "--check-config")
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize("ordinal, zone, node_id", [(0, "", 1), (1, "east", 1002), (10, "", 11)])
def test_the_id_comes_from_the_ordinal_unless_the_pod_was_given_another(
        program: pathlib.Path, tmp_path: pathlib.Path, ordinal: int, zone: str,
        node_id: int) -> None:
    (tmp_path / "node-ids").mkdir()
    (tmp_path / "node-ids" / "flotilla-1").write_text("1002")
    settings = yaml.safe_load(run_pod(program, tmp_path, ordinal, "--print-config", zone).stdout)
    assert (settings["node-id"], settings.get("zone", "")) == (node_id, zone)
    assert settings["advertise-peer"] == f"flotilla-{ordinal}.flotilla-nodes.shop.svc:6171"


def test_a_pod_serves_both_address_families_under_every_name_of_the_service(
        program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    settings = yaml.safe_load(run_pod(program, tmp_path, 0, "--print-config").stdout)
    assert {address.rpartition(":")[0] for name, address in settings.items()
            if name.startswith("listen-")} == {"[::]"}
    assert set(settings["http.hosts"].split(",")) >= {
        "flotilla", "flotilla.shop", "flotilla.shop.svc", "flotilla.shop.svc.cluster.local"}


def test_the_readiness_probe_waits_until_the_node_has_caught_up(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    [stateful_set] = manifests.read(manifests.DIRECTORY / "statefulset.yaml")
    probe = manifests.container_of(stateful_set["spec"]["template"])["readinessProbe"]["httpGet"]
    for node in make_cluster().start().nodes:
        wait_until(lambda: "[+]caught_up" in node.get_page(probe["path"] + "&verbose")[1],
                   "the node has caught up")


def test_a_backup_job_that_hangs_makes_way_for_the_next() -> None:
    _, cron_job = manifests.read(manifests.DIRECTORY / "backup.yaml")
    assert cron_job["spec"]["jobTemplate"]["spec"]["activeDeadlineSeconds"] > 0


def test_the_services_and_the_disruption_budget_select_the_nodes_and_no_job() -> None:
    items = [item for file in manifests.DIRECTORY.rglob("*.yaml") for item in manifests.read(file)]
    specs = {item["kind"]: item["spec"] for item in items}
    pods = [specs["StatefulSet"]["template"], specs["Job"]["template"],
            specs["CronJob"]["jobTemplate"]["spec"]["template"]]
    selectors = [item["spec"]["selector"] for item in items if item["kind"] == "Service"]
    for selector in (*selectors, specs["PodDisruptionBudget"]["selector"]["matchLabels"]):
        assert [manifests.selects(selector, pod) for pod in pods] == [True, False, False]


def test_a_node_ignores_the_variables_of_a_service_named_flotilla(program: pathlib.Path) -> None:
    """Manifests of the user's own may lack enableServiceLinks: false."""
    names = ["PORT", "SERVICE_HOST", "SERVICE_PORT", "SERVICE_PORT_CLIENT", "PORT_6170_TCP",
             *(f"PORT_6170_TCP_{part}" for part in ("ADDR", "PORT", "PROTO"))]
    subprocess.run([program, "--node-id=1", "--data-dir=data", "--check-config"], check=True,
                   env={f"FLOTILLA_{name}": "tcp://service:6170" for name in names}, timeout=60)
