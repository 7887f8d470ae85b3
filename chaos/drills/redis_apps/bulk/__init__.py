"""What job queues do with many jobs at once: enqueue, fall due, depend, list, retry and empty.

Each library has a program, which takes a URL and the number of jobs for one operation. Its queue
gets five times as many. For each operation it prints a line with tabs between these fields: the
name, the jobs that must be found afterwards, the distinct ones that were found, and the seconds.
"""

import dataclasses
import pathlib
import subprocess
import sys

SECONDS_MAX = 600
_HERE = pathlib.Path(__file__).resolve().parent
_ROOT = _HERE.parents[3]
PROGRAMS: dict[str, list[str | pathlib.Path]] = {
    "Celery": [sys.executable, "-B", "-m", f"{__name__}.celery_operations"],
    "RQ": [sys.executable, "-B", "-m", f"{__name__}.rq_operations"],
    "Sidekiq": ["ruby", _HERE / "sidekiq_operations.rb"],
    "Laravel": ["php", "-d", "memory_limit=1G", _HERE / "laravel_operations.php"],
    "asynq": [_ROOT / "build" / "asynq_operations"],
}


@dataclasses.dataclass(frozen=True)
class Operation:
    name: str
    wanted: int
    found: int
    seconds: float


def run(library: str, url: str, jobs: int) -> list[Operation]:
    """Raises RuntimeError if the program fails."""
    ended = subprocess.run([*PROGRAMS[library], url, str(jobs)], cwd=_ROOT, capture_output=True,
                           text=True, timeout=SECONDS_MAX, check=False)
    if ended.returncode != 0 or not ended.stdout:
        raise RuntimeError(ended.stdout + ended.stderr[-2000:])
    lines = (line.split("\t") for line in ended.stdout.splitlines())
    return [Operation(name, int(wanted), int(found), float(seconds))
            for name, wanted, found, seconds in lines]
