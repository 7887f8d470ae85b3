"""Reads the manifests, and derives from them what Kubernetes would: pods and their commands."""

from __future__ import annotations

import copy
import hashlib
import json
import pathlib
import re
from collections.abc import Mapping
from typing import Any

import yaml

Object = dict[str, Any]

DIRECTORY = pathlib.Path(__file__).resolve().parents[3] / "packaging" / "kubernetes"
ZONE_LABEL = "topology.kubernetes.io/zone"
REVISION_LABEL = "controller-revision-hash"


def read(path: pathlib.Path) -> list[Object]:
    """The objects in a file, or in the files of a directory without its subdirectories."""
    files = sorted(path.glob("*.yaml")) if path.is_dir() else [path]
    return [item for file in files for item in yaml.safe_load_all(file.read_text())]


def selects(selector: Mapping[str, str], item: Object) -> bool:
    return bool(selector.items() <= item["metadata"].get("labels", {}).items())


def revision(stateful_set: Object) -> str:
    return hashlib.sha256(json.dumps(stateful_set["spec"]["template"]).encode()).hexdigest()[:10]


def pod_of(template: Object, name: str, namespace: str) -> Object:
    pod: Object = {"kind": "Pod", **copy.deepcopy(template)}
    pod["metadata"].update(name=name, namespace=namespace)
    return pod


def member_of(stateful_set: Object, ordinal: int, namespace: str) -> Object:
    spec, name = stateful_set["spec"], f"{stateful_set['metadata']['name']}-{ordinal}"
    pod = pod_of(spec["template"], name, namespace)
    pod["metadata"]["labels"][REVISION_LABEL] = revision(stateful_set)
    pod["spec"]["subdomain"] = spec["serviceName"]
    for claim in (template["metadata"]["name"] for template in spec["volumeClaimTemplates"]):
        pod["spec"]["volumes"].append(
            {"name": claim, "persistentVolumeClaim": {"claimName": f"{claim}-{name}"}})
    return pod


def container_of(pod: Object) -> Object:
    container: Object
    container, = pod["spec"]["containers"]
    return container


def port_of(pod: Object, name: str) -> int:
    return int({port["name"]: port["containerPort"] for port in container_of(pod)["ports"]}[name])


def environment_of(pod: Object) -> dict[str, str]:
    variables: dict[str, str] = {}
    for entry in container_of(pod)["env"]:
        variables[entry["name"]] = (_expand(entry["value"], variables) if "value" in entry else
                                    _field(pod, entry["valueFrom"]["fieldRef"]["fieldPath"]))
    return variables


def command_of(pod: Object) -> list[str]:
    container, variables = container_of(pod), environment_of(pod)
    return [_expand(word, variables) for word in container["command"] + container.get("args", [])]


def _field(pod: Object, path: str) -> str:
    if label := re.fullmatch(r"metadata\.labels\['(.*)'\]", path):
        return str(pod["metadata"]["labels"].get(label[1], ""))
    return str(pod["metadata"][path.removeprefix("metadata.")])


def _expand(text: str, variables: Mapping[str, str]) -> str:
    """Kubernetes replaces $(NAME) if NAME is defined, and $$ by $, also inside a shell script."""
    return re.sub(r"\$\$|\$\(([^)]*)\)",
                  lambda use: "$" if use[0] == "$$" else variables.get(use[1], use[0]), text)
