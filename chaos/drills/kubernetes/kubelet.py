"""Stands in for the kubelet: runs one pod as a Docker container, probes it, and restarts it."""

from __future__ import annotations

import dataclasses
import http.client
import pathlib
import ssl
import subprocess
import threading
import time
from collections.abc import Sequence

from chaos.clusters import processes
from chaos.drills.kubernetes import manifests
from chaos.drills.kubernetes.manifests import Object
from chaos.drills.kubernetes.store import STATUS, Store
from chaos.drills.kubernetes.volumes import Volumes
from chaos.drills.stage import require

_RESTART_SECONDS = 10
_STEP_SECONDS = 0.2
# A field that is not listed would be ignored, and the drill would prove nothing about it. Only the
# scheduler reads affinity and topologySpreadConstraints.
_POD_FIELDS = {"affinity", "automountServiceAccountToken", "containers", "enableServiceLinks",
               "restartPolicy", "securityContext", "subdomain", "terminationGracePeriodSeconds",
               "topologySpreadConstraints", "volumes"}
_CONTAINER_FIELDS = {"args", "command", "env", "image", "lifecycle", "livenessProbe", "name",
                     "ports", "readinessProbe", "resources", "securityContext",
                     "terminationMessagePolicy", "volumeMounts"}


@dataclasses.dataclass
class Probe:
    spec: Object
    pod: Object
    address: str
    due: float = 0
    has_passed: bool = False
    failures_in_a_row: int = 0

    @property
    def has_failed(self) -> bool:
        return bool(self.failures_in_a_row >= self.spec["failureThreshold"])

    def run_if_due(self) -> None:
        if time.monotonic() < self.due:
            return
        self.due = time.monotonic() + self.spec["periodSeconds"]
        if self._passes():
            self.has_passed, self.failures_in_a_row = True, 0
        else:
            self.failures_in_a_row += 1

    def _passes(self) -> bool:
        """The kubelet neither checks a certificate nor has one."""
        request, seconds = self.spec["httpGet"], self.spec["timeoutSeconds"]
        port = manifests.port_of(self.pod, request["port"])
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        connection = (
            http.client.HTTPSConnection(self.address, port, timeout=seconds, context=context)
            if request.get("scheme") == "HTTPS"
            else http.client.HTTPConnection(self.address, port, timeout=seconds))
        try:
            connection.request("GET", request["path"], headers={"Connection": "close"})
            return 200 <= connection.getresponse().status < 400
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()


class Kubelet:
    """The owner calls `run` on a thread. It returns after `delete` or `abort`."""

    def __init__(self, pod: Object, store: Store, volumes: Volumes, address: str,
                 network_options: Sequence[str], log: pathlib.Path) -> None:
        self._spec, self._container = pod["spec"], manifests.container_of(pod)
        unknown = (self._spec.keys() - _POD_FIELDS) | (self._container.keys() - _CONTAINER_FIELDS)
        require(not unknown, f"the kubelet's stand-in does not know {unknown}")
        require(self._spec.get("enableServiceLinks") is False, "it sets no service variables")
        self.pod, self.volumes, self.address, self.log = pod, volumes, address, log
        self.name: str = pod["metadata"]["name"]
        self._probes: dict[str, Probe] = {}
        self.exit_codes: list[int] = []
        self._store, self._network_options = store, network_options
        self._deleted, self._aborted = threading.Event(), threading.Event()
        self._status: Object = {}

    @property
    def is_ready(self) -> bool:
        return self.passes("readinessProbe") and not self._deleted.is_set()

    @property
    def _docker_name(self) -> str:
        return f"{self.name}-{self.pod['metadata']['uid'][:12]}-{len(self.exit_codes)}"

    def passes(self, kind: str) -> bool:
        probe = self._probes.get(kind)
        return bool(probe and probe.has_passed and not probe.has_failed)

    def delete(self) -> None:
        self._deleted.set()

    def abort(self) -> None:
        """Deletes the pod without a grace period."""
        self._aborted.set()
        self._deleted.set()

    def signal(self, name: str) -> None:
        """Does nothing if the container has not started yet, or has ended."""
        subprocess.run(["docker", "kill", "--signal", name, self._docker_name], check=False,
                       capture_output=True)

    def run(self) -> None:
        restarts = self._spec.get("restartPolicy", "Always") == "Always"
        while True:
            self.exit_codes.append(self._run_container())
            self._report()
            if self._deleted.wait(_RESTART_SECONDS if restarts else None):
                return self._store.delete(STATUS, self.name)

    def _run_container(self) -> int:
        process = processes.start(self._docker_command(), self.log)
        try:
            self._probes = {kind: Probe(spec, self.pod, self.address)
                            for kind, spec in self._container.items() if kind.endswith("Probe")}
            while process.poll() is None and not self._deleted.wait(_STEP_SECONDS):
                self.volumes.refresh()
                for probe in self._probes.values():
                    probe.run_if_due()
                self._report()
                if (liveness := self._probes.get("livenessProbe")) and liveness.has_failed:
                    break
            self._stop_gracefully(process)
        finally:
            self._probes = {}
            while process.poll() is None:
                self.signal("KILL")
                time.sleep(_STEP_SECONDS)
        return int(process.returncode)

    def _stop_gracefully(self, process: subprocess.Popen[bytes]) -> None:
        def wait(deadline: float) -> None:
            while process.poll() is None and time.monotonic() < deadline:
                if self._aborted.wait(_STEP_SECONDS):
                    return

        self._report()
        began = time.monotonic()
        if lifecycle := self._container.get("lifecycle"):
            wait(began + lifecycle["preStop"]["sleep"]["seconds"])
        self.signal("TERM")
        wait(began + self._spec.get("terminationGracePeriodSeconds", 30))

    def _report(self) -> None:
        status = {"pod": self.pod["metadata"]["uid"], "ready": self.is_ready, "log": str(self.log),
                  "container": self._docker_name, "exit_codes": list(self.exit_codes)}
        if status != self._status:
            self._status = status
            self._store.put({"kind": STATUS, "metadata": {"name": self.name}, **status})

    def _docker_command(self) -> list[str]:
        security = self._spec["securityContext"] | self._container["securityContext"]
        limits = self._container["resources"]["limits"]
        # Docker reads 4GiB as Kubernetes reads 4Gi.
        options = [f"--memory={limits['memory']}B", f"--memory-swap={limits['memory']}B",
                   f"--cpus={limits.get('cpu', 0)}",
                   f"--user={security['runAsUser']}:{security['runAsGroup']}",
                   f"--group-add={security.get('fsGroup', security['runAsGroup'])}",
                   f"--read-only={security['readOnlyRootFilesystem']}",
                   f"--security-opt=no-new-privileges={not security['allowPrivilegeEscalation']}",
                   *(f"--cap-drop={name}" for name in security["capabilities"]["drop"])]
        for mount in self._container["volumeMounts"]:
            options.append(f"--volume={self.volumes.paths[mount['name']]}:{mount['mountPath']}:"
                           + ("ro" if mount.get("readOnly") else "rw"))
        for name, value in manifests.environment_of(self.pod).items():
            options.append(f"--env={name}={value}")
        program, *arguments = manifests.command_of(self.pod)
        return ["docker", "run", "--rm", "--pull=never", f"--name={self._docker_name}",
                f"--hostname={self.name}", f"--ip={self.address}", *self._network_options, *options,
                f"--entrypoint={program}", self._container["image"], *arguments]
