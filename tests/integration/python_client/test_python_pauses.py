"""What the Python library must avoid so that many waiting threads do not stall its event loop."""

import contextlib
import gc
import resource
import socket
import threading
import weakref
from collections.abc import Iterator

import pytest

from chaos.clusters import addresses
from flotilla import Client, Unavailable


@pytest.fixture(params=["silent", "refusing"])
def unserved(request: pytest.FixtureRequest) -> Iterator[Client]:
    """A client whose calls all time out."""
    with socket.socket() as port:
        port.bind((addresses.LOOPBACK, 0))
        if request.param == "silent":
            port.listen()
        with Client("%s:%d" % port.getsockname()) as client:
            yield client


def test_a_failed_call_leaves_nothing_to_the_garbage_collector(unserved: Client) -> None:
    def fail() -> weakref.ref[Unavailable]:
        try:
            unserved.put("k", "v", timeout=0.2)
        except Unavailable as error:
            return weakref.ref(error)
        pytest.fail("the call has succeeded")

    gc.disable()
    try:
        error = fail()
        fail()  # The client's thread has now finished with the first call.
        assert error() is None
    finally:
        gc.enable()


@pytest.mark.parametrize("unserved", ["silent"], indirect=True)
def test_a_waiting_thread_sleeps_until_its_call_ends(unserved: Client) -> None:
    sleeps = []

    def wait() -> None:
        before = resource.getrusage(resource.RUSAGE_THREAD).ru_nvcsw
        with contextlib.suppress(Unavailable):
            unserved.get("k", timeout=5.5)
        sleeps.append(resource.getrusage(resource.RUSAGE_THREAD).ru_nvcsw - before)

    # Contention adds to the count, so only the lowest one tells.
    threads = [threading.Timer(0.05 * number, wait) for number in range(10)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert min(sleeps) < 6
