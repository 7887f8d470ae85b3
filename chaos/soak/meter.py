"""Measures the resources that the nodes use."""

from __future__ import annotations

import collections
import os
import re
import threading
import time

from chaos.clusters.live_files import inspect_files
from chaos.soak import levels
from chaos.soak.cluster import SPARED_NODE, SoakCluster
from chaos.soak.state import Sample, State

_CPU, _REQUESTS = "process_cpu_seconds_total", "flotilla_request_seconds_count"
_RSS, _FILES = "process_resident_memory_bytes", "process_open_fds"
_STARTED = "process_start_time_seconds"
_METRIC = re.compile(rf"^(process_\w+|{_REQUESTS})(?:{{.*}})? (\S+)$", re.MULTILINE)


class Meter:
    """Continues the state's samples. A node that does not answer keeps its last figures."""

    def __init__(self, cluster: SoakCluster, state: State) -> None:
        self._cluster, self._state = cluster, state
        self._began = time.monotonic() - state.seconds
        self._nodes = {number: _parse("") for number in cluster.machines}
        last = state.samples[-1] if state.samples else None
        self._totals = {_CPU: last.cpu_seconds if last else 0,
                        _REQUESTS: last.requests if last else 0}

    def run(self, stop: threading.Event) -> None:
        while not stop.is_set():
            stop.wait(self._state.sample_seconds)
            self._sample()

    def _sample(self) -> None:
        state, disk = self._state, 0
        for number, before in self._nodes.items():
            if now := _parse(self._cluster.metrics(number)):
                has_restarted = now[_STARTED] != before[_STARTED]
                for name in self._totals:
                    self._totals[name] += now[name] - (0 if has_restarted else before[name])
                self._nodes[number] = now
            data = self._cluster.data(number)
            # Checkpoints are hard links. The reserve's fixed size would dilute the growth.
            found = inspect_files(data, "**", os.stat)
            disk += sum({stat.st_ino: stat.st_size for file, stat in found.items()
                         if file.name != "RESERVE"}.values())
            state.level_bytes = max([state.level_bytes, *levels.of_replicas(data)],
                                    key=lambda each: (levels.depth(each), sum(each)))
        rss, files = (sum(node[name] for node in self._nodes.values()) for name in (_RSS, _FILES))
        state.add_sample(Sample(time.monotonic() - self._began, rss, self._nodes[SPARED_NODE][_RSS],
                                files, disk, self._totals[_CPU], self._totals[_REQUESTS]))


def _parse(page: str) -> dict[str, float]:
    sums: dict[str, float] = collections.defaultdict(float)
    for name, value in _METRIC.findall(page):
        sums[name] += float(value)
    return sums
