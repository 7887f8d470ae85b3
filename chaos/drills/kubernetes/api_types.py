"""Checks the manifests against the types of the Kubernetes API, with the program in decode/."""

from __future__ import annotations

import pathlib
import subprocess

from chaos.clusters.environment import for_downloads
from chaos.drills.kubernetes import manifests
from chaos.drills.stage import require

# A text of the StatefulSet, the mistake that replaces it, and what the refusal must name.
_MISTAKES = (
    ("fsGroup: 6170", "fsGroop: 6170", 'unknown field "spec.template.spec.securityContext.fsGroop'),
    ("readinessProbe:", "readinessprobe:", "unknown field"),
    ("readinessProbe:", "livenessProbe:", '"livenessProbe" already set'),
    ("periodSeconds: 2", "periodSeconds: 2s", "cannot unmarshal string"),
    ("limits: {memory: 4Gi}", "limits: {memory: 4GiB}", "quantities must match"),
    ("apiVersion: apps/v1", "apiVersion: apps/v2", "no kind"),
    ("runAsNonRoot: true", "runAsNonRoot: false", "runAsNonRoot != true"),
)


def check(scratch: pathlib.Path) -> dict[str, int]:
    """Every manifest must be accepted, and every planted mistake refused."""
    program = scratch / "decode"
    subprocess.run(["go", "build", "-o", program], cwd=pathlib.Path(__file__).parent / "decode",
                   env=for_downloads(), check=True)
    files = sorted(manifests.DIRECTORY.rglob("*.yaml"))
    decoded = subprocess.check_output([program, *files], text=True).split()
    require(decoded == [item["kind"] for file in files for item in manifests.read(file)], decoded)

    planted = scratch / "planted.yaml"
    for right, wrong, complaint in _MISTAKES:
        text = (manifests.DIRECTORY / "statefulset.yaml").read_text()
        planted.write_text(text.replace(right, wrong))
        done = subprocess.run([program, planted], text=True, capture_output=True, check=False)
        require(done.returncode == 1 and complaint in done.stderr,
                f'"{wrong}" was not refused with "{complaint}": {done.stderr}')
    return {"objects": len(decoded), "mistakes_refused": len(_MISTAKES)}
