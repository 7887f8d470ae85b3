"""Runs the manual's commands. PAGES=a.md[,b.md...] picks pages. The last line is JSON."""

import argparse
import concurrent.futures
import dataclasses
import json
import multiprocessing
import os
import pathlib
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager

from chaos.clusters import processes
from chaos.clusters.local_cluster import temporary_parent
from chaos.clusters.python_api import SOURCE
from tests.docs import runner, setups
from tests.docs.page import Block, shell_blocks
from tests.suite.counts import NOT_HERE


@dataclasses.dataclass(frozen=True)
class Page:
    path: str
    setup: Callable[[pathlib.Path], AbstractContextManager[runner.Shells]]


PAGES = [
    Page("README.md", setups.checkout),
    Page("docs/client.md", setups.checkout),
    Page("docs/three-machines.md", setups.machines),
    Page("docs/cli.md", setups.default_cluster),
    Page("docs/recipes.md", setups.default_cluster),
    Page("docs/coordination.md", setups.default_cluster),
    Page("docs/data-model.md", setups.default_cluster),
    Page("docs/migration.md", setups.cluster_and_redis),
    Page("docs/python.md", setups.default_cluster),
]
# These need the image, whose first build takes minutes, so scripts/compose-test runs them.
DOCKER_PAGES = [
    Page("docs/docker.md", setups.checkout_with_docker),
]


def blocks_to_run(page: Page) -> list[Block]:
    """Lists the blocks that it leaves out."""
    blocks = []
    for block in shell_blocks((SOURCE / page.path).read_text(encoding="utf-8")):
        if block.language != "console" and not block.file:
            print(f"{page.path}:{block.line}: not run: {'; '.join(block.lines)}")
        else:
            blocks.append(block)
    return blocks


def count_failures(page: Page, blocks: Sequence[Block]) -> int:
    failed = 0
    with tempfile.TemporaryDirectory(prefix="flotilla-docs.", dir=temporary_parent()) as scratch:
        directory = pathlib.Path(scratch, "cluster")
        directory.mkdir()
        with page.setup(directory) as shells:
            for failure in runner.failures(page.path, blocks, shells):
                print(f"FAILED: {failure}", flush=True)
                failed += 1
    return failed


def run(pages: Sequence[Page]) -> int:
    totals = {"pages": 0, "blocks": 0, "failed": 0}
    for page in pages:
        began, blocks = time.monotonic(), blocks_to_run(page)
        try:
            # A setup may move its process into another network, so each page gets a process.
            with concurrent.futures.ProcessPoolExecutor(
                    1, multiprocessing.get_context("fork")) as process:
                failed = process.submit(count_failures, page, blocks).result() if blocks else 1
        except setups.CannotRunHere as reason:
            print(f"{page.path}: not run: {reason}")
            continue
        if not blocks:
            print(f"FAILED: {page.path}:1: there is no console block")
        print(f"{page.path}: {len(blocks)} blocks, {failed} failed, "
              f"{time.monotonic() - began:.0f} s", flush=True)
        totals["pages"] += 1
        totals["blocks"] += len(blocks)
        totals["failed"] += failed
    print(json.dumps(totals, separators=(",", ":")))
    if totals["failed"]:
        return 1
    return 0 if totals["pages"] == len(pages) else NOT_HERE


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--docker", action="store_true", help="run the pages that need Docker")
    pages = DOCKER_PAGES if parser.parse_args().docker else PAGES
    wanted = [path for path in os.environ.get("PAGES", "").split(",") if path]
    known = [page.path for page in pages]
    if not set(wanted) <= set(known):
        parser.error(f"PAGES takes some of {','.join(known)}")
    return run([page for page in pages if page.path in (wanted or known)])


if __name__ == "__main__":
    processes.run_main(main)
