"""Namespaces that this process enters for good. Every test file runs in a process of its own."""

import os
import subprocess

import pytest

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="a network of its own needs root")


def run(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def enter(leave_the_machine) -> None:
    """Calls a function that makes namespaces, and skips the test where that is not allowed."""
    try:
        leave_the_machine()
    except OSError as error:
        pytest.skip(str(error))
