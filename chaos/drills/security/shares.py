"""A user's limits, and what a greedy user and TLS cost the others."""

import contextlib
import pathlib
import statistics
import time

import grpc

from chaos.clusters import processes
from chaos.clusters.python_api import error_of
from chaos.drills.security.doors import OK, Redis, ask, call
from chaos.drills.security.house import House
from chaos.drills.stage import require

ROUNDS = 7
SECONDS = 3


def try_limits(house: House) -> None:
    house.run("role", "add", "attic", "--read", "attic/", "--write", "attic/")
    guest, node = house.add_user("dan", "attic"), house.nodes[1]
    redis = Redis(node, guest)
    house.run("user", "limit", "dan", "--connections=1")
    house.admits("the first connection", redis.ask("PING"))
    house.refuses("a second Redis connection", Redis(node, guest).login, "QUOTA")
    house.refuses("a second connection", ask(node, guest, "Get", key=b"attic/1"), "QUOTA_EXCEEDED")

    house.run("user", "limit", "dan", "--connections=0", "--requests=10", "--burst=2s")
    began = time.monotonic()
    replies = redis.pipeline(*(f"GET attic/{i}" for i in range(200)))
    require(20 <= replies.count("$-1") <= 21 + 10 * (time.monotonic() - began), replies)
    house.refuses("too many requests", replies[-1].split()[0], "-RATELIMIT")

    # A new limit begins without debt. The command has far more parts than the burst allows.
    house.run("user", "limit", "dan", "--requests=11")
    keys = [f"attic/part{i}" for i in range(200)]
    house.admits("one wide MSET", redis.ask("MSET " + " ".join(f"{key} v" for key in keys)))
    house.refuses("the next MSET", redis.ask("MSET attic/a v attic/b v"), "RATELIMIT")

    house.run("user", "limit", "dan", "--requests=0", "--bytes=1kB")
    house.admits("a large put", ask(node, guest, "Put", key=b"attic/1", value=b"x" * 60_000))
    house.refuses("too many bytes", ask(node, guest, "Get", key=b"attic/1"), "RATE_LIMITED")
    try:
        call(node, guest, "Get", key=b"attic/1")
    except grpc.RpcError as error:
        require(error.code() == grpc.StatusCode.RESOURCE_EXHAUSTED
                and 30_000 < error_of(error).retry_after_ms < 60_000, error)

    house.run("user", "limit", "dan", "--bytes=0", "--stored=50kB")
    with contextlib.suppress(TimeoutError):
        processes.wait_until(lambda: redis.ask("SET attic/2 x") != OK, "the node measures", 20)
    house.refuses("too much stored", ask(node, guest, "Put", key=b"attic/2"), "QUOTA_EXCEEDED")
    require(redis.pipeline("GET attic/1", "DEL attic/1") == ["x" * 60_000, ":1"], "still served")
    processes.wait_until(lambda: redis.ask("SET attic/2 x") == OK, "the space is back", 20)


def measure(folder: pathlib.Path) -> dict[str, float]:
    """Returns the medians of interleaved rounds. The greedy user has 256 callers too."""
    slowdowns, costs = [], []
    with House(folder / "plain") as plain, House(folder / "secure") as secure:
        plain.start_all()
        secure.use_tls()
        secure.start_all(secure.tls)
        secure.lock()
        greedy = secure.variables_of(secure.add_user("greedy", "admin"))
        secure.run("user", "limit", "greedy", "--requests=300")
        for number in range(ROUNDS):
            rates = {}
            for kind in ("plain", "TLS", "beside greedy")[::-1 if number % 2 else 1]:
                with contextlib.ExitStack() as stack:
                    if kind == "beside greedy":
                        other = processes.start(secure.generator(60, **greedy), folder / "greedy")
                        stack.callback(processes.stop, other)
                        stack.callback(lambda: require(other.poll() is None, "greed has ended"))
                    rates[kind] = (plain if kind == "plain" else secure).puts_per_second(SECONDS)
            print("puts/s:", {kind: round(rate) for kind, rate in rates.items()}, flush=True)
            slowdowns.append(1 - rates["beside greedy"] / rates["TLS"])
            costs.append(1 - rates["TLS"] / rates["plain"])
    return {"greedy_slowdown": round(statistics.median(slowdowns), 3),
            "tls_cost": round(statistics.median(costs), 3)}
