"""The Python library with large values, on slow links, and with more calls than it can send."""

import asyncio
import concurrent.futures
import contextlib
import functools
import os
import signal
import time
from collections.abc import Callable

import pytest

import flotilla
from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from flotilla import AsyncClient, Client, Outcome
from python_client.link import Link

MEGABYTE = bytes(1_000_000)


@pytest.fixture
def make_link(shared_node: Node, monkeypatch: pytest.MonkeyPatch) -> Callable[[float], Link]:
    """Clients have no way around these links."""
    monkeypatch.setattr(flotilla._nodes.Nodes, "_candidates", lambda self: self._settings.endpoints)
    return functools.partial(Link, shared_node)


def freeze(node: Node) -> None:
    node.process.send_signal(signal.SIGSTOP)
    os.waitpid(node.process.pid, os.WUNTRACED)


def test_one_call_reads_more_than_fits_into_a_message(client: Client) -> None:
    keys = [f"file/{number}" for number in range(18)]
    for key in keys:
        client.put(key, MEGABYTE)
    wanted = ["none", *keys, keys[0]]
    assert [entry and entry.key.decode() for entry in client.get_many(wanted)] == [
        None, *wanted[1:]]
    # Two reads would not see the slot at one instant.
    for number in range(5):
        client.put(f"{{slot}}{number}", MEGABYTE)
    with pytest.raises(flotilla.InvalidRequest, match="too large"):
        client.get_many(f"{{slot}}{number}" for number in range(5))


def test_a_frozen_node_is_left_in_the_middle_of_uploads(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    async def main() -> None:
        async with AsyncClient(node.client, timeout=15) as aio:
            await aio.put("k", "v")
            freeze(node)
            await asyncio.gather(*(aio.put("large", MEGABYTE) for _ in range(16)), aio.get("k"))

    cluster = make_cluster(flags=ONE_SHARD).start()
    node = cluster.followers()[0]
    wait_until(lambda: len(node.admin.GetShardMap(api.cluster.GetShardMapRequest()).nodes) == 3,
               "the node knows the others")
    asyncio.run(main())


def test_a_slow_link_is_kept_and_delays_no_renewal(
        client: Client, make_link: Callable[[float], Link]) -> None:
    client.put("down", MEGABYTE)
    with (make_link(250_000) as link, Client(link.address, timeout=30) as slow,
          concurrent.futures.ThreadPoolExecutor() as pool, slow.lock("l", ttl=3) as lock):
        download = pool.submit(slow.get, "down")
        slow.put("up", MEGABYTE)
        assert download.result().value == MEGABYTE and not lock.lost
        assert link.uploaded < 1_500_000, "the value was sent again"


def test_a_call_that_has_given_up_before_its_turn_is_never_sent(
        client: Client, shared_node: Node) -> None:
    async def main() -> None:
        async with AsyncClient(shared_node.client, timeout=30) as aio:
            await aio.delete("opens a session")
            freeze(shared_node)
            try:
                calls = [aio.put(f"k{each:02}", MEGABYTE, timeout=0.5) for each in range(30)]
                errors = await asyncio.gather(*calls, return_exceptions=True)
            finally:
                shared_node.process.send_signal(signal.SIGCONT)
            await aio.delete("comes after all that was sent")
            assert errors[-1].outcome is Outcome.NOT_APPLIED and not client.get("k29")

    asyncio.run(main())


def test_calls_keep_succeeding_under_a_lasting_overload(make_link: Callable[[float], Link]) -> None:
    async def put(aio: AsyncClient) -> bool:
        with contextlib.suppress(flotilla.FlotillaError):
            return bool(await aio.put("k", bytes(100_000), timeout=0.8))
        return False

    async def main() -> list[bool]:
        async with AsyncClient(link.address, timeout=30) as aio:
            calls, began = [], time.monotonic()
            for number in range(900):
                await asyncio.sleep(began + number / 300 - time.monotonic())
                calls.append(asyncio.create_task(put(aio)))
            return await asyncio.gather(*calls)

    # The link takes at most a third of the calls. The first half began with an empty queue.
    with make_link(10e6) as link:
        assert sum(asyncio.run(main())[450:]) > link.uploaded / 100_000 / 5
