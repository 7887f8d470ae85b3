"""The output of the programs that are written in Python."""

import time
from collections.abc import Callable


def report(name: str, wanted: int, operation: Callable[[], object], count: Callable[[], int]
           ) -> None:
    began = time.monotonic()
    operation()
    seconds = time.monotonic() - began
    print(name, wanted, count(), f"{seconds:.2f}", sep="\t", flush=True)
