"""The Python library in programs that fork, end, run under gevent, or misbehave in a callback."""

import pytest

from flotilla import Client
from python_client.conftest import Run

pytestmark = pytest.mark.usefixtures("client")


def test_a_child_writes_in_its_own_session_and_leaves_the_parent_alone(run: Run) -> None:
    assert run("""
        import os, sys, flotilla

        def refusal(call):
            try:
                call()
            except flotilla.ClientClosed as error:
                return error.reason

        def sockets():
            paths = (f"/proc/self/fd/{name}" for name in os.listdir("/proc/self/fd"))
            tcp = {f"socket:[{line.split()[9]}]" for line in open("/proc/net/tcp")}
            return sum(os.path.exists(path) and os.readlink(path) in tcp for path in paths)

        with flotilla.Client() as client, client.lock("l") as lock, client.watch("n") as watch:
            client.increment("n")
            if not os.fork():
                print(sockets(), lock.lost, refusal(lock.release), refusal(watch.next))
                print(client.increment("n"), flotilla.Client().increment("n"))
                client.lock("the child's", ttl=600)
                sys.exit()
            assert os.wait()[1] == 0
            print(client.increment("n"), client.txn([lock.fence]).succeeded)
            print(client.get("the child's"))
            next(each for batch in watch for each in batch.events if each.entry.value == b"4")
        """).split() == "0 True FORKED FORKED 2 3 4 True None".split()


def test_a_pool_is_served_while_its_parent_is_busy(run: Run) -> None:
    assert run("""
        import multiprocessing, threading, flotilla
        client, is_done = flotilla.Client(), threading.Event()

        def count(_):
            return client.increment("n")

        def keep_busy():
            while not is_done.is_set():
                client.put("k", "v")

        threading.Thread(target=keep_busy).start()
        try:
            with client.lock("l"), multiprocessing.get_context("fork").Pool(2, None, (), 1) as pool:
                print(sorted(pool.map(count, range(8), 1)))
        finally:
            is_done.set()
        """) == str(list(range(1, 9)))


def test_a_child_uses_an_async_client_in_a_loop_of_its_own(run: Run) -> None:
    assert run("""
        import asyncio, multiprocessing, flotilla
        client = flotilla.AsyncClient()

        async def work(lock):
            async with lock:
                print(await client.increment("n"))
            await client.close()

        async def main():
            async with client, client.lock("l") as lock:
                await client.increment("n")
                child = multiprocessing.get_context("fork").Process(
                    target=lambda: asyncio.run(work(lock)))
                child.start()
                child.join()
                print(await client.increment("n"), (await client.txn([lock.fence])).succeeded)

        asyncio.run(main())
        """).split() == ["2", "3", "True"]


def test_a_client_works_until_the_program_has_ended(run: Run, client: Client) -> None:
    assert run("""
        import atexit, threading
        atexit.register(lambda: print(client.txn([lock.fence]).succeeded, client.increment("n")))
        import flotilla

        class Last:
            def __del__(self):
                lock.release()
                with client.lock("l", wait=0):
                    print(client.increment("n"), unused.increment("n"))

        def outlive():
            threading.main_thread().join()
            print(flotilla.Client().increment("n"))

        client, unused = flotilla.Client(traceparent=lambda: None), flotilla.Client()
        lock, watch, last = client.lock("l", ttl=600), client.watch("n"), Last()
        threading.Thread(target=outlive).start()
        """).split() == ["1", "True", "2", "3", "4"]


def test_a_lock_that_an_exit_handler_takes_is_released(run: Run, client: Client) -> None:
    assert run("""
        import atexit, flotilla
        client = flotilla.Client()
        atexit.register(lambda: print(client.lock("l", ttl=600).lost))
        """) == "False"
    assert client.get("l") is None


def test_a_program_ends_quietly_with_calls_under_way(run: Run) -> None:
    run("""
        import threading, flotilla
        client, busy = flotilla.Client(), threading.Barrier(9)

        def write():
            client.put("k", "v")
            busy.wait()
            while True:
                client.put("k", bytes(10_000))

        for _ in range(8):
            threading.Thread(target=write, daemon=True).start()
        busy.wait()
        """)


def test_gevent(run: Run, client: Client) -> None:
    assert run("""
        from gevent import monkey
        monkey.patch_all()
        import asyncio, os, gevent, flotilla
        first, second = flotilla.Client(), flotilla.Client()
        with first.lock("g", ttl=600):
            waiter = gevent.spawn(second.lock, "g", ttl=600)
            calls = [gevent.spawn(each.increment, "n") for each in (first, second) * 20]
            print(max(call.get() for call in calls), waiter.ready())
        # Django refuses its database calls on a thread with a running loop.
        print(waiter.get().lost, asyncio._get_running_loop(), flush=True)
        if not os.fork():
            print(first.increment("n"), flush=True)
            os._exit(0)
        os.wait()
        gevent.spawn(first.lock, "g").join(0.01)
        """).split() == ["40", "False", "False", "None", "41"]
    assert client.get("g") is None


def test_a_callback_may_exit_fail_call_or_close(run: Run, client: Client) -> None:
    assert run("""
        import sys, flotilla
        client = flotilla.Client(traceparent=lambda: callback())

        def outcome(action):
            global callback
            callback = lambda: None
            with client.lock("l", ttl=600, wait=0):
                callback = action
                try:
                    client.get("k")
                except BaseException as error:
                    return getattr(error, "reason", type(error).__name__)

        for action in (sys.exit, lambda: 1 / 0, lambda: client.increment("n"), client.close):
            print(outcome(action))
        """).split()[:3] == ["SystemExit", "ZeroDivisionError", "REENTRANT_CALL"]
    # The read and the release have each run the callback once.
    assert client.get("l") is None and int(client.get("n").value) <= 2
