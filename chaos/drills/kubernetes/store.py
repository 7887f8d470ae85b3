"""Stands in for the API server: one file for each object, shared with the kubectl processes."""

from __future__ import annotations

import json
import pathlib
import uuid

from chaos.drills.kubernetes.manifests import Object

CLAIM = "PersistentVolumeClaim"
# Only a pod's kubelet writes this kind. It outlives a deleted pod until the container has ended.
STATUS = "PodStatus"


class Store:
    """Readers see whole objects. Each object has one writer at a time, so there are no locks."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.directory = directory
        directory.mkdir(exist_ok=True)

    @property
    def namespace(self) -> str:
        namespace, = self.all("Namespace")
        return str(namespace["metadata"]["name"])

    def find(self, kind: str, name: str) -> Object | None:
        try:
            found: Object = json.loads((self.directory / f"{kind}.{name}").read_text())
        except FileNotFoundError:
            return None
        return found

    def get(self, kind: str, name: str) -> Object:
        if found := self.find(kind, name):
            return found
        raise RuntimeError(f"there is no {kind} {name}")

    def all(self, kind: str) -> list[Object]:
        names = sorted(file.name.partition(".")[2] for file in self.directory.glob(f"{kind}.*"))
        return [found for name in names if (found := self.find(kind, name))]

    def put(self, item: Object) -> None:
        """An object keeps its uid until it is deleted."""
        kind, name = item["kind"], item["metadata"]["name"]
        known = self.find(kind, name) or item
        item["metadata"]["uid"] = known["metadata"].get("uid", uuid.uuid4().hex)
        draft = self.directory / uuid.uuid4().hex
        draft.write_text(json.dumps(item))
        draft.rename(self.directory / f"{kind}.{name}")

    def delete(self, kind: str, name: str) -> None:
        (self.directory / f"{kind}.{name}").unlink()
