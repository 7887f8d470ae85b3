"""What the programs of a demo inherit from its caller."""

import subprocess
import sys

from chaos.clusters.python_api import SOURCE

DEMO = """
import subprocess
from chaos.clusters import environment, processes
show = ["sh", "-c", "echo $FLOTILLA_USER $FLOTILLA_TAG $HTTPS_PROXY"]
processes.run_main(
    lambda: subprocess.call(show) or subprocess.call(show, env=environment.for_downloads()))
"""


def test_credentials_reach_no_program_and_a_proxy_only_downloads() -> None:
    shown = subprocess.check_output([sys.executable, "-B", "-c", DEMO], cwd=SOURCE, text=True, env={
        "FLOTILLA_USER": "user", "FLOTILLA_TAG": "tag", "HTTPS_PROXY": "proxy"})
    assert shown == "tag\ntag proxy\n"
