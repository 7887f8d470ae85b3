"""Stands in for the controllers, the pod network and the DNS of a Kubernetes cluster."""

from __future__ import annotations

import collections
import concurrent.futures
import contextlib
import ipaddress
import json
import os
import pathlib
import subprocess
import threading
import time

from chaos.clusters.name_service import NameServer
from chaos.drills.kubernetes import manifests
from chaos.drills.kubernetes.kubelet import Kubelet
from chaos.drills.kubernetes.manifests import Object
from chaos.drills.kubernetes.store import CLAIM, Store
from chaos.drills.kubernetes.volumes import Volumes
from chaos.drills.stage import require

ZONES = ("east", "north", "west")
# For so long the name of a new pod is unknown, or leads to its predecessor's address.
DNS_DELAY_SECONDS = 10
_PODS_MAX = 32


def _docker_network(*words: str) -> str:
    return subprocess.check_output(["docker", "network", *words], text=True)


class ControlPlane:
    """Runs what the store asks for, on a Docker network without a route to the outside.

    A context manager that leaves no container. Leaving it raises what its threads have raised.
    """

    def __init__(self, store: Store, scratch: pathlib.Path, logs: pathlib.Path) -> None:
        self._store, self._scratch, self._logs = store, scratch, logs
        self._network = f"flotilla-kubernetes-{os.getpid()}"
        self._threads = concurrent.futures.ThreadPoolExecutor(_PODS_MAX)
        self._running: dict[Kubelet, concurrent.futures.Future[None]] = {}
        self._pod_names: dict[str, str] = {}
        self._pending_names: collections.deque[tuple[float, dict[str, str]]] = collections.deque()
        self._stopped = threading.Event()
        # Every pod that has ever run, the newest last.
        self.history: list[Kubelet] = []

    def __enter__(self) -> ControlPlane:
        with contextlib.ExitStack() as stack:
            gateway = self._create_network()
            stack.callback(_docker_network, "rm", self._network)
            self._names = stack.enter_context(contextlib.closing(NameServer(gateway)))
            self._gateway, self._cleanup = gateway, stack.pop_all()
        self._controller = self._threads.submit(self._control)
        return self

    def __exit__(self, *_: object) -> None:
        with self._cleanup:
            self._stopped.set()
            concurrent.futures.wait([self._controller])
            for kubelet in self._running:
                kubelet.abort()
            self._threads.shutdown()
        self._controller.result()

    def kubelet(self, name: str) -> Kubelet:
        return [kubelet for kubelet in self.history if kubelet.name == name][-1]

    def _create_network(self) -> str:
        """Docker accepts --ip only in a subnet that was asked for, so it first picks a free one."""
        _docker_network("create", "--internal", self._network)
        config, = json.loads(_docker_network("inspect", self._network))[0]["IPAM"]["Config"]
        _docker_network("rm", self._network)
        self._subnet = ipaddress.ip_network(config["Subnet"])
        gateway = str(self._subnet[1])
        _docker_network("create", "--internal", f"--subnet={self._subnet}", f"--gateway={gateway}",
                        self._network)
        return gateway

    def _control(self) -> None:
        while not self._stopped.wait(0.2):
            self._end_deleted_pods()
            self._control_stateful_set()
            for job in self._store.all("Job"):
                if not self._store.find("Pod", name := job["metadata"]["name"]):
                    template = job["spec"]["template"]
                    self._store.put(manifests.pod_of(template, name, self._store.namespace))
            for pod in self._store.all("Pod"):
                if not self._is_running(pod["metadata"]["name"]):
                    self._start(pod)
            self._publish_names()

    def _is_running(self, name: str) -> bool:
        return any(kubelet.name == name for kubelet in self._running)

    def _end_deleted_pods(self) -> None:
        for kubelet, thread in list(self._running.items()):
            if thread.done():
                del self._running[kubelet]
                thread.result()
            elif not self._store.find("Pod", kubelet.name):
                kubelet.delete()

    def _control_stateful_set(self) -> None:
        wanted: dict[str, Object] = {}
        for item in self._store.all("StatefulSet"):
            require(item["spec"].get("podManagementPolicy") == "Parallel",
                    "the first pod cannot become ready alone, so the second would never start")
            members = [manifests.member_of(item, ordinal, self._store.namespace)
                       for ordinal in range(item["spec"]["replicas"])]
            for ordinal, pod in enumerate(members):
                wanted[name := pod["metadata"]["name"]] = pod
                if not self._is_running(name):
                    pod["metadata"]["labels"][manifests.ZONE_LABEL] = ZONES[ordinal % len(ZONES)]
                    self._create_member(item, pod)
            self._update_next(item, list(wanted))
        for pod in self._store.all("Pod"):
            if "subdomain" in pod["spec"] and pod["metadata"]["name"] not in wanted:
                self._store.delete("Pod", pod["metadata"]["name"])

    def _create_member(self, stateful_set: Object, pod: Object) -> None:
        for template in stateful_set["spec"]["volumeClaimTemplates"]:
            name = f"{template['metadata']['name']}-{pod['metadata']['name']}"
            labels = stateful_set["spec"]["selector"]["matchLabels"]
            self._store.put({"kind": CLAIM, "metadata": {"name": name, "labels": labels}})
        self._store.put(pod)
        self._start(pod)

    def _update_next(self, stateful_set: Object, names: list[str]) -> None:
        """Goes on as soon as a pod is ready, as Kubernetes does with Parallel pods."""
        current = {manifests.REVISION_LABEL: manifests.revision(stateful_set)}
        for kubelet in map(self.kubelet, reversed(names)):
            if not manifests.selects(current, kubelet.pod):
                if self._store.find("Pod", kubelet.name):
                    self._store.delete("Pod", kubelet.name)
                return
            if not kubelet.is_ready:
                return

    def _start(self, pod: Object) -> None:
        name, namespace = pod["metadata"]["name"], pod["metadata"]["namespace"]
        # A pod never gets its last address again, but often one that another pod has had.
        taken = [kubelet.address for kubelet in self._running]
        taken += [kubelet.address for kubelet in self.history if kubelet.name == name][-1:]
        address = next(str(self._subnet[number]) for number in range(2, _PODS_MAX)
                       if str(self._subnet[number]) not in taken)
        resolver = self._scratch / f"{pod['metadata']['uid']}.resolv.conf"
        resolver.write_text(f"nameserver {self._gateway}\noptions ndots:5\nsearch "
                            f"{namespace}.svc.cluster.local svc.cluster.local cluster.local\n")
        resolver.chmod(0o644)
        # The nodes get a new secret at different times, and the other pods at once.
        delay = 1 + 2 * int(name.rpartition("-")[2]) if "subdomain" in pod["spec"] else 0
        volumes = Volumes(pod, self._store, self._scratch, delay)
        options = [f"--network={self._network}", f"--volume={resolver}:/etc/resolv.conf:ro"]
        kubelet = Kubelet(pod, self._store, volumes, address, options,
                          self._logs / f"{len(self.history):02}-{name}.log")
        self.history.append(kubelet)
        self._running[kubelet] = self._threads.submit(kubelet.run)

    def _publish_names(self) -> None:
        """A service has no address of its own here: its name leads to one of its ready pods."""
        services, pods = {}, {}
        for service in self._store.all("Service"):
            name, spec = service["metadata"]["name"], service["spec"]
            domain = f"{name}.{self._store.namespace}.svc.cluster.local"
            for kubelet in self._running:
                if not (manifests.selects(spec["selector"], kubelet.pod)
                        and (kubelet.is_ready or spec.get("publishNotReadyAddresses"))):
                    continue
                if spec.get("clusterIP") != "None":
                    services[domain] = kubelet.address
                elif kubelet.pod["spec"].get("subdomain") == name:
                    pods[f"{kubelet.name}.{domain}"] = kubelet.address
        self._pending_names.append((time.monotonic() + DNS_DELAY_SECONDS, pods))
        while self._pending_names[0][0] <= time.monotonic():
            _, self._pod_names = self._pending_names.popleft()
        self._names.addresses = services | self._pod_names
