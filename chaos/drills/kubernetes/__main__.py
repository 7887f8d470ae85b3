"""Checks the manifests' types, and follows docs/kubernetes.md with stand-ins for Kubernetes.
Usage: python3 -m chaos.drills.kubernetes IMAGE, which make kubernetes-test does

The pods' logs go to out/kubernetes-test. The last line is JSON.
"""

from __future__ import annotations

import contextlib
import json
import pathlib
import shutil
import socket
import ssl
import subprocess
import sys
import time
from typing import Any

from chaos.clusters import processes
from chaos.clusters.node import PROGRAMS, events_in
from chaos.clusters.python_api import SOURCE
from chaos.clusters.reshard_load import ReshardLoad
from chaos.drills import stage
from chaos.drills.kubernetes import api_types, manifests
from chaos.drills.kubernetes.control_plane import DNS_DELAY_SECONDS, ZONES, ControlPlane
from chaos.drills.kubernetes.kubelet import Kubelet
from chaos.drills.kubernetes.reader import Reader
from chaos.drills.kubernetes.store import STATUS, Store
from chaos.drills.stage import require

LOGS = SOURCE / "out" / "kubernetes-test"
SHARDS = 16
# A shard that had to wait for DNS would pause for longer.
PAUSE_MS_MAX = 1000 * DNS_DELAY_SECONDS / 2


class Drill:
    """Each step follows a section of the page, and checks what the section promises."""

    def __init__(self, store: Store, plane: ControlPlane, reader: Reader) -> None:
        self._store, self._plane, self._reader = store, plane, reader
        self._lost: Kubelet | None = None

    def start(self) -> None:
        self._reader.follow("Prepare")
        processes.wait_until(lambda: self._store.find(STATUS, "flotilla-0"), "the first pod starts")
        first = self._plane.kubelet("flotilla-0")
        processes.wait_until(lambda: first.passes("livenessProbe"), "the first pod is alive")
        require(not first.is_ready, "a node is ready before the bootstrap")
        limit = manifests.container_of(first.pod)["resources"]["limits"]["memory"]
        budget, = (event for event in events_in(first.log) if event["event"] == "memory_budget")
        require(2 * budget["bytes"] == int(limit.removesuffix("Gi")) << 30, budget)
        self._reader.follow("Start")
        self._wait_for_nodes(1, 2, 3)

    def application(self) -> ReshardLoad:
        """Writes through the service, from a pod like the backup job's."""
        job = self._store.get("CronJob", "flotilla-backup")["spec"]["jobTemplate"]
        pod = manifests.pod_of(job["spec"]["template"], "application", self._store.namespace)
        manifests.container_of(pod).update(command=["sleep", "infinity"])
        manifests.container_of(pod)["resources"]["limits"]["cpu"] = 0.2
        self._store.put(pod)
        processes.wait_until(lambda: self._flotilla_in("application", "version").returncode == 0,
                             "the application starts", pause=0.5)
        shutil.copy(PROGRAMS / "reshard_load",
                    self._plane.kubelet("application").volumes.paths["scratch"])
        return ReshardLoad([manifests.environment_of(pod)["FLOTILLA_ENDPOINTS"]],
                           LOGS / "load.log", ["--callers", 0, "--per-second", 5],
                           self._reader.kubectl("exec", "-i", "application", "--",
                                                "/var/tmp/reshard_load"))

    def scale(self) -> None:
        # The second round brings the removed nodes back, with the volumes that they have left.
        for _ in range(2):
            self._reader.follow("Scale up")
            self._reader.run("kubectl apply -f kubernetes")
            self._wait_for_nodes(1, 2, 3, 4, 5, 6)
            self._reader.follow("Scale down")
            self._wait_for_nodes(1, 2, 3)
            processes.wait_until(
                lambda: not any(self._store.find(STATUS, f"flotilla-{n}") for n in (3, 4, 5)),
                "the removed pods end")

    def lose_a_volume(self) -> None:
        lost = self._plane.kubelet("flotilla-1")
        lost.signal("KILL")
        processes.wait_until(lambda: lost.exit_codes, "the container ends")
        shutil.rmtree(lost.volumes.paths["data"] / "data")
        processes.wait_until(lambda: any(event.get("event") in ("join_failed", "join_refused")
                                         for event in events_in(lost.log)),
                             "the cluster refuses the empty volume", pause=0.5)
        require(not lost.is_ready, "a node with an empty volume is ready under its old id")
        self._reader.follow("Replace a lost volume")
        self._wait_for_nodes(1, 1002, 3)
        self._lost = lost

    def replace_the_ca(self) -> None:
        authority = self._reader.home / "certs" / "ca.crt"
        former, pods = authority.read_text(), len(self._plane.history)
        self._reader.follow("Renew the certificates")
        require(former not in authority.read_text(), "the former CA is still trusted")
        for ordinal in range(3):
            self._check_ports(f"flotilla-{ordinal}", authority)
        require(len(self._plane.history) == pods, "a pod was replaced")

    def restart(self) -> None:
        pods = len(self._plane.history)
        self._reader.follow("Restart or upgrade")
        require(len(self._plane.history) == pods + 3, "not every pod was replaced once")
        self._wait_for_nodes(1, 1002, 3)

    def back_up_and_restore(self) -> int:
        """Returns the number of keys."""
        self._reader.follow("Back up")
        self._flotilla("put", "last", "in the second restore point")
        self._back_up("second")
        before = self._flotilla("export").splitlines()
        self._flotilla("put", "later", "in no restore point")
        self._reader.follow("Restore")
        require(sorted(self._flotilla("export").splitlines()) == sorted(before),
                "the restored keys differ")
        require("root" in self._flotilla("user", "list"), "the users were not restored")
        self._back_up("after-the-restore")
        return len(before)

    def check_exits(self) -> None:
        """No node has crashed, failed its liveness probe, or outlasted its grace period."""
        for kubelet in self._plane.history:
            is_deleted = self._store.find("Pod", kubelet.name) != kubelet.pod
            if "subdomain" in kubelet.pod["spec"] and kubelet is not self._lost:
                require(kubelet.exit_codes == ([0] if is_deleted else []),
                        f"{kubelet.log}: exit codes {kubelet.exit_codes}")

    def _back_up(self, job: str) -> None:
        self._reader.run(f"kubectl create job {job} --from cronjob/flotilla-backup && "
                         f"kubectl wait job {job} --for condition=complete --timeout 1h")

    def _check_ports(self, pod: str, authority: pathlib.Path) -> None:
        """The clients' ports have a certificate from this CA, for the service and for the pod."""
        kubelet, namespace = self._plane.kubelet(pod), self._store.namespace
        context = ssl.create_default_context(cafile=authority)
        context.load_cert_chain(authority.with_name("client-root.crt"),
                                authority.with_name("client-root.key"))
        context.set_alpn_protocols(["h2", "http/1.1"])
        for service in self._store.all("Service"):
            host = f"{service['metadata']['name']}.{namespace}.svc"
            if service["spec"].get("clusterIP") == "None":
                host = f"{pod}.{host}"
            for port in service["spec"]["ports"]:
                address = kubelet.address, manifests.port_of(kubelet.pod, port["targetPort"])
                with socket.create_connection(address, 10) as connection:
                    context.wrap_socket(connection, server_hostname=host).close()

    def _wait_for_nodes(self, *ids: int) -> None:
        """Until the pods run these nodes in this order, and each zone shares out one copy."""
        zones = {node: ZONES[ordinal % len(ZONES)] for ordinal, node in enumerate(ids)}
        share = SHARDS * len(ZONES) / len(ids)

        def is_settled() -> bool:
            nodes = json.loads(self._flotilla("node", "list", "--json"))["nodes"]
            return ({node["node_id"]: node["zone"] for node in nodes} == zones
                    and all(abs(node["replicas"] - share) <= 1 for node in nodes)
                    and all(sum(node["replicas"] for node in nodes if node["zone"] == zone)
                            == SHARDS for zone in ZONES)
                    and self._flotilla_in("flotilla-0", "cluster", "health").returncode == 0)

        try:
            processes.wait_until(is_settled, f"the nodes {ids} are healthy", pause=1)
        except TimeoutError:
            print(self._flotilla("node", "list"),
                  self._flotilla_in("flotilla-0", "cluster", "health").stdout)
            raise

    def _flotilla(self, *words: str) -> str:
        done = self._flotilla_in("flotilla-0", *words)
        require(done.returncode == 0, f"flotilla {words}: {done.stdout}{done.stderr}")
        return done.stdout

    def _flotilla_in(self, pod: str, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(self._reader.kubectl("exec", pod, "--", "flotilla", *words),
                              text=True, capture_output=True, timeout=120, check=False)


def follow_the_page(drill: Drill) -> dict[str, Any]:
    drill.start()
    pauses = {}
    with drill.application() as load:
        load.wait_until_begun()
        for step in (drill.scale, drill.lose_a_volume, drill.replace_the_ca, drill.restart):
            began = time.monotonic()
            step()
            pauses[step.__name__] = began, time.monotonic()
        verdict = load.finish()
    longest = {name: round(load.longest_gap_ms(*during)) for name, during in pauses.items()}
    require(verdict["acked"] and not any(
        verdict[kind] for kind in ("unknown", "lost", "repeated", "scan_errors")), verdict)
    require(max(longest.values()) < PAUSE_MS_MAX, f"writes paused, in ms: {longest}")
    keys = drill.back_up_and_restore()
    drill.check_exits()
    return {"acked": verdict["acked"], "lost": verdict["lost"], "longest_pause_ms": longest,
            "restored_keys": keys}


def main() -> int:
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir(parents=True)
    types = api_types.check(LOGS)
    with stage.scratch() as scratch:
        store = Store(scratch / "store")
        with (ControlPlane(store, scratch, LOGS) as plane,
              contextlib.closing(Reader(store, scratch, sys.argv[1])) as reader):
            figures = follow_the_page(Drill(store, plane, reader))
            require(not reader.unread, f"these sections were not run: {reader.unread}")
    stage.last_line(**types, **figures)
    return 0


if __name__ == "__main__":
    processes.run_main(main)
