"""Ordinary uses of Redis libraries, with their default settings and without hash tags.

Each can be repeated. It raises Wrong for a wrong result; any other exception is the library's.
"""

import concurrent.futures
import contextlib
import uuid
from collections.abc import Callable
from typing import Any, TypeVar

import django.conf
import django.core.cache
import limits
import redis

THREADS = 8
_Result = TypeVar("_Result")


class Wrong(Exception):
    """The library reported success, but the result is not what Redis would give."""


def _expect(what: str, got: object, wanted: object) -> None:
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
    _expect("the count under the lock", int(store.get(key)), THREADS)
    _expect("locked after the last release", store.lock(name).locked(), False)


class Uses:
    """There is one in a process, because Django's settings are global."""

    def __init__(self, host: str, port: int) -> None:
        self._url = f"redis://{host}:{port}"
        django.conf.settings.configure(CACHES={
            "default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": self._url}})
        self._cache = django.core.cache.cache
        self._redis = redis.Redis.from_url(self._url)

    def of_plain_clients(self) -> dict[str, Callable[[], None]]:
        return {"redis-py lock": lambda: _count_under_lock(self._redis),
                "redis-py default pipeline": self._pipeline,
                "django-redis incr": self._incr,
                "django-redis set_many": self._set_many,
                "django-redis lock": lambda: _count_under_lock(self._cache),
                "limits fixed window": self._fixed_window}

    def cluster_scan(self) -> None:
        prefix = _new_key()
        keys = sorted(f"{prefix}:{number}".encode() for number in range(200))
        self._redis.mset(dict.fromkeys(keys, 1))
        with contextlib.closing(redis.RedisCluster.from_url(self._url)) as cluster:
            scanned = sorted(cluster.scan_iter(match=f"{prefix}:*"))
            _expect("the number of keys scanned", len(scanned), len(keys))
            _expect("the keys scanned", scanned, keys)
            _expect("the sum of DBSIZE", cluster.dbsize(target_nodes=cluster.PRIMARIES),
                    self._redis.dbsize())

    def _pipeline(self) -> None:
        keys = [_new_key() for _ in range(500)]
        pipeline = self._redis.pipeline()
        for key in keys * 2:
            pipeline.incr(key)
        _expect("the replies", pipeline.execute(), [1] * len(keys) + [2] * len(keys))
        _expect("the values", self._redis.mget(keys), [b"2"] * len(keys))
        self._redis.delete(*keys)

    def _incr(self) -> None:
        key = _new_key()
        self._cache.set(key, 0)
        counts = _in_threads(lambda: int(self._cache.incr(key)), 50)
        _expect("the count", self._cache.get(key), len(counts))
        _expect("the replies", sorted(counts), list(range(1, len(counts) + 1)))

    def _set_many(self) -> None:
        values = {_new_key(): {"number": number} for number in range(50)}
        self._cache.set_many(values, timeout=600)
        _expect("the values", dict(self._cache.get_many(values)), values)
        _expect("all expire", all(500 < (self._cache.ttl(key) or 0) <= 601 for key in values), True)
        self._cache.delete_many(values)

    def _fixed_window(self) -> None:
        storage = limits.storage.storage_from_string(self._url)
        limiter = limits.strategies.FixedWindowRateLimiter(storage)
        limit, user = limits.parse("100/hour"), _new_key()
        _expect("the hits allowed", sum(_in_threads(lambda: limiter.hit(limit, user), 20)), 100)
        _expect("the hits counted", storage.get(limit.key_for(user)), THREADS * 20)
        _expect("the window ends", 3500 < self._redis.ttl(limit.key_for(user)) <= 3601, True)
