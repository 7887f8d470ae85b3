"""Ordinary uses of Redis libraries, with their default settings and without hash tags.

Each can be repeated. It raises Wrong for a wrong result; any other exception is the library's.
"""

import asyncio
import concurrent.futures
import contextlib
import uuid
from collections.abc import Callable
from typing import Any, TypeVar

import channels_redis.core
import channels_redis.pubsub
import django.conf
import django.core.cache
import limits
import redis

THREADS = 8
_Result = TypeVar("_Result")


class Wrong(Exception):
    """The library reported success, but the result is not what Redis would give."""


def expect(what: str, got: object, wanted: object) -> None:
    if got != wanted:
        raise Wrong(f"{what}: {got!r:.200} instead of {wanted!r:.200}")


def _in_threads(work: Callable[[], _Result], times_each: int) -> list[_Result]:
    with concurrent.futures.ThreadPoolExecutor(THREADS) as pool:
        return list(pool.map(lambda _: work(), range(THREADS * times_each)))


def _new_key() -> str:
    """Each repetition meets other shards."""
    return uuid.uuid4().hex


def _count_under_lock(store: Any) -> None:
    """A read and a write lose updates unless the lock excludes the other threads."""
    name, key = _new_key(), _new_key()

    def increment() -> None:
        with store.lock(name, timeout=60, blocking_timeout=20) as lock:
            count = int(store.get(key) or 0)
            lock.extend(1)
            store.set(key, count + 1)

    _in_threads(increment, 1)
    expect("the count under the lock", int(store.get(key)), THREADS)
    expect("locked after the last release", store.lock(name).locked(), False)


class Uses:
    """There is one in a process, because Django's settings are global."""

    def __init__(self, url: str, other_url: str) -> None:
        """Channel layers send through the node of `other_url`."""
        self._url, self._other_url = url, other_url
        django.conf.settings.configure(CACHES={
            "default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": url},
            "on /1": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"{url}/1"}})
        self._cache = django.core.cache.cache
        self._redis = redis.Redis.from_url(self._url)

    def of_plain_clients(self) -> dict[str, Callable[[], None]]:
        return {"redis-py lock": lambda: _count_under_lock(self._redis),
                "redis-py default pipeline": self._pipeline,
                "django-redis incr": self._incr,
                "django-redis set_many": self._set_many,
                "django-redis lock": lambda: _count_under_lock(self._cache),
                "django-redis on /1": self._other_database,
                "limits fixed window": self._fixed_window,
                "limits moving window": self._moving_window,
                "channels-redis": lambda: asyncio.run(
                    self._group_chat(channels_redis.core.RedisChannelLayer)),
                "channels-redis pub/sub": lambda: asyncio.run(
                    self._group_chat(channels_redis.pubsub.RedisPubSubChannelLayer))}

    def cluster_scan(self) -> None:
        prefix = _new_key()
        keys = sorted(f"{prefix}:{number}".encode() for number in range(200))
        self._redis.mset(dict.fromkeys(keys, 1))
        with contextlib.closing(redis.RedisCluster.from_url(self._url)) as cluster:
            scanned = sorted(cluster.scan_iter(match=f"{prefix}:*"))
            expect("the number of keys scanned", len(scanned), len(keys))
            expect("the keys scanned", scanned, keys)
            # Idle workers create keys, and others expire.
            before, after = 0, self._redis.dbsize()
            while before != after:
                total = cluster.dbsize(target_nodes=cluster.PRIMARIES)
                before, after = after, self._redis.dbsize()
            expect("the sum of DBSIZE", total, after)

    def _pipeline(self) -> None:
        keys = [_new_key() for _ in range(500)]
        pipeline = self._redis.pipeline()
        for key in keys * 2:
            pipeline.incr(key)
        expect("the replies", pipeline.execute(), [1] * len(keys) + [2] * len(keys))
        expect("the values", self._redis.mget(keys), [b"2"] * len(keys))
        self._redis.delete(*keys)

    def _incr(self) -> None:
        key = _new_key()
        self._cache.set(key, 0)
        counts = _in_threads(lambda: int(self._cache.incr(key)), 50)
        expect("the count", self._cache.get(key), len(counts))
        expect("the replies", sorted(counts), list(range(1, len(counts) + 1)))

    def _set_many(self) -> None:
        values = {_new_key(): {"number": number} for number in range(50)}
        self._cache.set_many(values, timeout=600)
        expect("the values", dict(self._cache.get_many(values)), values)
        expect("all expire", all(500 < (self._cache.ttl(key) or 0) <= 601 for key in values), True)
        self._cache.delete_many(values)

    def _fixed_window(self) -> None:
        storage = limits.storage.storage_from_string(self._url)
        limiter = limits.strategies.FixedWindowRateLimiter(storage)
        limit, user = limits.parse("100/hour"), _new_key()
        expect("the hits allowed", sum(_in_threads(lambda: limiter.hit(limit, user), 20)), 100)
        expect("the hits counted", storage.get(limit.key_for(user)), THREADS * 20)
        expect("the window ends", 3500 < self._redis.ttl(limit.key_for(user)) <= 3601, True)

    def _moving_window(self) -> None:
        storage = limits.storage.storage_from_string(self._url)
        limiter = limits.strategies.MovingWindowRateLimiter(storage)
        limit, user = limits.parse("100/hour"), _new_key()
        expect("the hits allowed", sum(_in_threads(lambda: limiter.hit(limit, user), 20)), 100)
        expect("the hits left", limiter.get_window_stats(limit, user)[1], 0)

    def _other_database(self) -> None:
        other, key = django.core.cache.caches["on /1"], _new_key()
        self._cache.set(key, 0)
        other.set(key, 1)
        expect("the values", (other.incr(key), self._cache.get(key)), (2, 0))
        other.clear()
        expect("the values after clear()", (other.get(key), self._cache.get(key)), (None, 0))
        self._cache.delete(key)

    async def _group_chat(self, layer_class: Any) -> None:
        prefix = _new_key()
        here, there = (layer_class([url], prefix) for url in (self._url, self._other_url))
        async with asyncio.timeout(60):
            members = [await here.new_channel() for _ in range(2)]
            for member in members:
                await here.group_add("room", member)
            # The pub/sub layer does not wait for the confirmation of its subscription.
            while (layer_class is channels_redis.pubsub.RedisPubSubChannelLayer
                   and not self._redis.pubsub_channels(f"{prefix}*room")):
                await asyncio.sleep(0.01)
            for number in range(10):
                message = {"type": "chat", "number": number}
                *received, _ = await asyncio.gather(*map(here.receive, members),
                                                    there.group_send("room", message))
                expect("the messages", received, [message] * len(members))
            await here.flush()
            await there.flush()
