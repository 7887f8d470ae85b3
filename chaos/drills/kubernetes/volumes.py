"""A pod's volumes, with the owners, modes and links that the kubelet gives them."""

from __future__ import annotations

import base64
import os
import pathlib
import shutil
import stat
import time
import uuid

from chaos.drills.kubernetes.manifests import Object
from chaos.drills.kubernetes.store import CLAIM, Store


class Volumes:
    """All files belong to root. A changed secret or ConfigMap arrives `delay` seconds late."""

    def __init__(self, pod: Object, store: Store, directory: pathlib.Path, delay: float) -> None:
        self._store, self._delay = store, delay
        self._group = pod["spec"]["securityContext"].get("fsGroup", 0)
        self._projected = [volume for volume in pod["spec"]["volumes"]
                           if "secret" in volume or "configMap" in volume]
        self._delivered: dict[str, dict[str, bytes]] = {}
        self._due: dict[str, float] = {}
        self.paths: dict[str, pathlib.Path] = {}
        for volume in pod["spec"]["volumes"]:
            claim = volume.get("persistentVolumeClaim")
            owner = store.get(CLAIM, claim["claimName"]) if claim else pod
            path = directory / owner["metadata"]["uid"] / ("" if claim else volume["name"])
            self.paths[volume["name"]] = path
            if not path.exists():
                self._make(path, 0o777 if "emptyDir" in volume else 0o755)
                if claim:
                    (path / "lost+found").mkdir(0o700)
        for volume in self._projected:
            self._deliver(volume, self._files_of(volume))

    def refresh(self) -> None:
        for volume in self._projected:
            name, files = volume["name"], self._files_of(volume)
            if files == self._delivered[name]:
                continue
            if time.monotonic() >= self._due.setdefault(name, time.monotonic() + self._delay):
                self._deliver(volume, files)
                del self._due[name]

    def _make(self, path: pathlib.Path, mode: int) -> None:
        path.mkdir(parents=True)
        os.chown(path, 0, self._group)
        path.chmod(mode | (stat.S_ISGID | stat.S_IRWXG if self._group else 0))

    def _files_of(self, volume: Object) -> dict[str, bytes]:
        if "configMap" in volume:
            data = self._store.get("ConfigMap", volume["configMap"]["name"])["data"]
            return {key: value.encode() for key, value in data.items()}
        data = self._store.get("Secret", volume["secret"]["secretName"])["data"]
        items = volume["secret"].get("items", [{"key": key, "path": key} for key in data])
        return {item["path"]: base64.b64decode(data[item["key"]]) for item in items}

    def _deliver(self, volume: Object, files: dict[str, bytes]) -> None:
        """Each name is a link into ..data, which is a link that one rename replaces."""
        root = self.paths[volume["name"]]
        mode = (volume.get("secret") or volume["configMap"]).get("defaultMode", 0o644)
        version = root / f"..{uuid.uuid4().hex}"
        self._make(version, 0o755)
        for name, content in files.items():
            (version / name).write_bytes(content)
            (version / name).chmod(mode | (0o440 if self._group else 0))
        (root / "..data_tmp").symlink_to(version.name)
        (root / "..data_tmp").rename(root / "..data")
        for name in files:
            if not (root / name).is_symlink():
                (root / name).symlink_to(f"..data/{name}")
        for entry in root.iterdir():
            if entry.is_symlink() and not entry.exists():
                entry.unlink()
            elif not entry.is_symlink() and entry != version:
                shutil.rmtree(entry)
        self._delivered[volume["name"]] = files
