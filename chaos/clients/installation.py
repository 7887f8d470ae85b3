"""Installs the client libraries outside the checkout, from the git URL of its last commit."""

import pathlib
import shutil
import subprocess
import sys

from chaos.clusters import environment
from chaos.clusters.python_api import SOURCE

PYTHON_URL = f"git+{SOURCE.as_uri()}#subdirectory=client/python"
# gRPC and setuptools come from the system, so that no package index is needed.
PIP_OPTIONS = ("--quiet", "--no-index", "--no-build-isolation", "--no-cache-dir")


def install_python(directory: pathlib.Path, requirement: str = PYTHON_URL) -> pathlib.Path:
    """Makes a virtual environment, and returns its interpreter."""
    subprocess.run([sys.executable, "-m", "venv", "--system-site-packages", "--without-pip",
                    directory], check=True)
    python = directory / "bin" / "python"
    subprocess.run([python, "-I", "-m", "pip", "install", *PIP_OPTIONS, requirement], check=True)
    return python


def chaos_clients(directory: pathlib.Path) -> dict[str, list[object]]:
    """Returns the command of each language's chaos_client."""
    subprocess.run([SOURCE / "scripts" / "go-client", "install", directory], check=True,
                   env=environment.for_downloads())
    program = shutil.copy(SOURCE / "chaos" / "programs" / "chaos_client.py", directory)
    return {"go": [directory / "chaos_client"],
            "python": [install_python(directory / "venv"), "-I", program]}
