"""Stands in for kubectl, with the commands that docs/kubernetes.md uses.

KUBECONFIG names the store. It prints results, but none of kubectl's confirmations.
"""

from __future__ import annotations

import base64
import json
import os
import pathlib
import sys
import time

from chaos.clusters import processes
from chaos.drills.kubernetes import manifests
from chaos.drills.kubernetes.manifests import Object
from chaos.drills.kubernetes.store import CLAIM, STATUS, Store

_WAIT_SECONDS_MAX = 110


class Kubectl:
    def __init__(self, store: Store) -> None:
        self._store = store

    def run(self, words: list[str]) -> None:
        store = self._store
        match words:
            case ["create", "namespace", name]:
                store.put({"kind": "Namespace", "metadata": {"name": name}})
            case ["config", "set-context", "--current", "--namespace", name]:
                store.get("Namespace", name)
            case ["create", "configmap", name]:
                store.put({"kind": "ConfigMap", "metadata": {"name": name}, "data": {}})
            case ["patch", "configmap", name, "--patch", patch]:
                item = store.get("ConfigMap", name)
                store.put(item | {"data": item["data"] | json.loads(patch)["data"]})
            case ["create", "secret", "generic", name, "--from-file", path, "--dry-run=client",
                  "-o", "json"]:
                data = {file.name: base64.b64encode(file.read_bytes()).decode()
                        for file in pathlib.Path(path).iterdir()}
                print(json.dumps({"kind": "Secret", "metadata": {"name": name}, "data": data}))
            case ["apply", "--server-side", "-f", "-"]:
                store.put(json.load(sys.stdin))
            case ["apply" | "create", "-f", path]:
                for item in manifests.read(pathlib.Path(path)):
                    self._apply(item)
            case ["scale", "statefulset", name, "--replicas", count]:
                item = store.get("StatefulSet", name)
                item["spec"]["replicas"] = int(count)
                store.put(item)
            case ["rollout", "restart", "statefulset", name]:
                item = store.get("StatefulSet", name)
                item["spec"]["template"]["metadata"]["annotations"] = {"restartedAt": time.ctime()}
                store.put(item)
            case ["rollout", "status", "statefulset", name]:
                processes.wait_until(lambda: self._is_rolled_out(name), "the rollout ends",
                                     _WAIT_SECONDS_MAX, 0.2)
            case ["create", "job", name, "--from", source] if source.startswith("cronjob/"):
                template = store.get("CronJob", source.partition("/")[2])["spec"]["jobTemplate"]
                store.put({"kind": "Job", "metadata": {"name": name}, "spec": template["spec"]})
            case ["wait", "job", name, "--for", "condition=complete", "--timeout", _]:
                self._wait_for_job(name)
            case ["logs", job] if job.startswith("job/"):
                print(self._log_of(job.partition("/")[2]), end="")
            case ["get", "pods", "-o", "name", "--selector", selector]:
                for pod in self._selected("Pod", selector):
                    print(f"pod/{pod['metadata']['name']}")
            case ["exec", "-i", name, "--", *command]:
                self._exec(["-i"], name, command)
            case ["exec", name, "--", *command]:
                self._exec([], name, command)
            case ["delete", *what]:
                self._delete(what)
            case _:
                raise RuntimeError(f"this stand-in does not know the command {words}")

    def _apply(self, item: Object) -> None:
        if item["kind"] == "StatefulSet":
            known = self._store.find("StatefulSet", item["metadata"]["name"])
            item["spec"].setdefault("replicas", known["spec"]["replicas"] if known else 1)
        self._store.put(item)

    def _exec(self, options: list[str], pod: str, command: list[str]) -> None:
        container = self._store.get(STATUS, pod.removeprefix("pod/"))["container"]
        os.execvp("docker", ["docker", "exec", *options, container, *command])

    def _delete(self, words: list[str]) -> None:
        match words:
            case ["pod", name]:
                pods = [self._store.get("Pod", name)]
                self._store.delete("Pod", name)
            case ["statefulset", name, "--cascade=foreground"]:
                selector = self._store.get("StatefulSet", name)["spec"]["selector"]["matchLabels"]
                pods = [pod for pod in self._store.all("Pod") if manifests.selects(selector, pod)]
                self._store.delete("StatefulSet", name)
            case ["pvc", name, "--wait=false"]:
                return self._store.delete(CLAIM, name)
            case ["pvc", "--selector", selector]:
                for claim in self._selected(CLAIM, selector):
                    self._store.delete(CLAIM, claim["metadata"]["name"])
                return None
            case _:
                raise RuntimeError(f"this stand-in cannot delete {words}")
        processes.wait_until(lambda: not any(map(self._status_of, pods)), "the pods end",
                             _WAIT_SECONDS_MAX, 0.2)

    def _selected(self, kind: str, selector: str) -> list[Object]:
        labels = dict(label.split("=") for label in selector.split(","))
        return [item for item in self._store.all(kind) if manifests.selects(labels, item)]

    def _status_of(self, pod: Object) -> Object:
        """Empty unless it is of this very pod, and not of another one with its name."""
        status = self._store.find(STATUS, pod["metadata"]["name"])
        return status if status and status["pod"] == pod["metadata"]["uid"] else {}

    def _is_rolled_out(self, name: str) -> bool:
        item = self._store.get("StatefulSet", name)
        current = {manifests.REVISION_LABEL: manifests.revision(item)}
        pods = (self._store.find("Pod", f"{name}-{n}") for n in range(item["spec"]["replicas"]))
        return all(pod and manifests.selects(current, pod) and self._status_of(pod).get("ready")
                   for pod in pods)

    def _wait_for_job(self, name: str) -> None:
        exit_codes = processes.wait_until(
            lambda: (self._store.find(STATUS, name) or {}).get("exit_codes"), f"job {name} ends",
            _WAIT_SECONDS_MAX, 0.2)
        if exit_codes != [0]:
            raise RuntimeError(f"job {name} failed:\n{self._log_of(name)}")

    def _log_of(self, pod: str) -> str:
        return pathlib.Path(self._store.get(STATUS, pod)["log"]).read_text()


if __name__ == "__main__":
    processes.run_main(
        lambda: Kubectl(Store(pathlib.Path(os.environ["KUBECONFIG"]))).run(sys.argv[1:]))
