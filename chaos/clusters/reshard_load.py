"""The load of make reshard-demo, and what it was answered when."""

import json
import math
import statistics
import subprocess
import threading
import time

from chaos.clusters import processes
from chaos.clusters.node import PROGRAMS
from chaos.clusters.placement import RING_SLOTS

# Each half of each of 16 shards is watched by itself.
ARCS = 32
# Gaps below are not told of: the paced writes of an arc are 25 ms apart.
SHORTEST_GAP_MS = 30
BEGIN_SECONDS_MAX = 60
VERIFY_SECONDS_MAX = 200
FILL_SECONDS_MAX = 400


def fill(cluster, size_mb, log):
    """Puts so much into the cluster."""
    process = processes.start(
        [PROGRAMS / "reshard_load", "--endpoints", ",".join(cluster.endpoints),
         "--fill", size_mb * 1_000_000], log, text=True, stdout=subprocess.PIPE)
    began = time.monotonic()
    try:
        for line in process.stdout:
            seconds = time.monotonic() - began
            print(f"  {int(line) / 1e6:6.0f} MB after {seconds:4.0f} s", flush=True)
            if seconds > FILL_SECONDS_MAX:
                raise TimeoutError(f"no {size_mb} MB within {FILL_SECONDS_MAX} s")
        if process.wait(30) != 0:
            raise RuntimeError(f"the load failed:\n{processes.tail(log)}")
    finally:
        processes.stop(process)


class ReshardLoad:
    """Runs reshard_load, with `flags`; a context manager that leaves it ended.

    `program`: how to start it, where that is not here.
    """

    def __init__(self, endpoints, log, flags=(), program=(PROGRAMS / "reshard_load",)):
        self._command = [*program, "--endpoints", ",".join(endpoints),
                         "--arcs", ARCS, "--shortest-gap", SHORTEST_GAP_MS, *flags]
        self._log = log
        self._process = None
        self._reader = threading.Thread(target=self._read)
        self._begun = threading.Event()
        self._stopped = threading.Event()
        self._acked = {}   # by second
        self._gaps = []    # arc, from, to, and how long the machine stood still in between
        self._verdict = None

    def __enter__(self):
        self._process = processes.start(self._command, self._log, text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._reader.start()
        return self

    def __exit__(self, *_):
        if self._process.poll() is None:
            self._process.kill()
        self._process.wait()
        self._reader.join()

    def wait_until_begun(self):
        if not self._begun.wait(BEGIN_SECONDS_MAX) or self._process.poll() is not None:
            raise RuntimeError(f"the load did not begin:\n{processes.tail(self._log)}")

    def send_signal(self, number: int) -> None:
        self._process.send_signal(number)

    def wait_for_more(self, acks: int, seconds: float) -> int:
        """Until so many more writes are acknowledged than are now; returns the number of all."""
        now = time.monotonic()

        def has_them() -> bool:
            if self._process.poll() is not None:
                raise RuntimeError(f"the load ended:\n{processes.tail(self._log)}")
            return sum(count for at, count in self._acked.copy().items() if at >= now) >= acks

        processes.wait_until(has_them, f"{acks} more writes are acknowledged", seconds)
        return sum(self._acked.copy().values())

    def stop(self) -> None:
        """Ends the load, and leaves reading it back to `finish`."""
        print(file=self._process.stdin, flush=True)
        if not self._stopped.wait(VERIFY_SECONDS_MAX):
            raise RuntimeError(f"the load did not stop:\n{processes.tail(self._log)}")

    def finish(self):
        """Ends the load and has all of it read back; returns the verdict."""
        self._process.stdin.close()
        self._process.wait(VERIFY_SECONDS_MAX)
        self._reader.join()
        if self._process.returncode != 0 or self._verdict is None:
            raise RuntimeError(f"the load failed with exit status {self._process.returncode}:\n"
                               f"{processes.tail(self._log)}")
        return self._verdict

    @property
    def rate(self):
        """Acknowledged writes in the last whole second."""
        return self._acked.get(int(time.monotonic()) - 1, 0)

    def median_rate(self, windows, without=()):
        """The median of the seconds that are wholly in one of `windows`, and not in `without`."""
        inside = [count for second, count in self._acked.items()
                  if any(begin <= second and second + 1 <= end for begin, end in windows)
                  and not any(begin < second + 1 and second < end for begin, end in without)]
        return statistics.median(inside) if inside else 0

    def longest_gap_ms(self, begin, end, first_slot=0, last_slot=RING_SLOTS - 1, without=(),
                       halts=False):
        """Of any arc that has some of these slots. What only reaches into the time counts whole.

        `without`: gaps that reach into these times have another cause. `halts`: the time in which
        the machine itself stood still (chaos/programs/machine_halts.h) counts, too.
        """
        size = RING_SLOTS // ARCS
        arcs = range(first_slot // size, last_slot // size + 1)
        gaps = [until - since - (0 if halts else halted) for arc, since, until, halted in self._gaps
                if arc in arcs and since < end and until > begin
                and not any(since < other_end and until > other_begin
                            for other_begin, other_end in without)]
        return round(1000 * max(gaps), 1) if gaps else SHORTEST_GAP_MS

    def longest_wait_ms(self, begin: float, end: float) -> float:
        """The longest gap of any arc that reaches into this time, counted from `begin` on."""
        waits = [1000 * (until - max(since, begin)) for _, since, until, _ in self._gaps
                 if since < end and until > begin]
        return round(max([SHORTEST_GAP_MS, *waits]), 1)

    def served_share(self, without=()):
        """Of all whole seconds, those in which every arc acknowledged something; None: there are
        none. Seconds that touch one of the times `without` do not count."""
        silent = {second for _, since, until, _ in self._gaps
                  for second in range(math.ceil(since), math.floor(until))}
        counted = [second for second in self._acked
                   if not any(begin < second + 1 and end > second for begin, end in without)]
        if not counted:
            return None
        return round(sum(second not in silent for second in counted) / len(counted), 4)

    def longest_gaps(self, count):
        """Begin, end and slots of the longest gaps of all."""
        size = RING_SLOTS // ARCS
        longest = sorted(self._gaps, key=lambda gap: gap[1] - gap[2])[:count]
        return [(since, until, f"{arc * size}-{(arc + 1) * size - 1}")
                for arc, since, until, _ in longest]

    def _read(self):
        for line in self._process.stdout:
            if not line.strip():
                (self._stopped if self._begun.is_set() else self._begun).set()
                continue
            event = json.loads(line)
            if "second" in event:
                self._acked[event["second"]] = event["acked"]
            elif "arc" in event:
                self._gaps.append((event["arc"], event["from"], event["to"], event["halted"]))
            else:
                self._verdict = event
        self._begun.set()
