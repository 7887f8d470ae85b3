"""Scripts, MULTI and WATCH through the Redis port.

In a call, `key#field` names a field of a hash, and any other key a string.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Sequence
from typing import Any

from chaos.calls import Call, Reply
from chaos.clients.client import LIST_END, Client, elements_of
from chaos.clients.redis_port import Connection, ErrorReply, RedisClient, Words

# The scripts write what they have computed from a read, so a stale read loses an update.
# ARGV has the field of each key, and then the script's own arguments.
_PRELUDE = """
local function get(i)
  if ARGV[i] == '' then return redis.call('get', KEYS[i]) end
  return redis.call('hget', KEYS[i], ARGV[i])
end
local function set(i, value)
  if ARGV[i] == '' then return redis.call('set', KEYS[i], value) end
  return redis.call('hset', KEYS[i], ARGV[i], value)
end
"""
_LISTS = _PRELUDE + """
local texts = {}
for i = 1, #KEYS do
  local suffix = ARGV[#KEYS + i]
  texts[i] = (get(i) or '') .. suffix
  if suffix ~= '' then set(i, texts[i]) end
end
return texts
"""
_TRANSFER = _PRELUDE + """
local rest = get(1) - ARGV[4]
if rest < 0 then return redis.error_reply('INSUFFICIENT funds') end
set(1, rest)
set(2, get(2) + ARGV[4])
return redis.call('incr', KEYS[3])
"""
_INCREMENT = _PRELUDE + """
local count = (get(1) or 0) + ARGV[2]
set(1, count)
return count
"""


class RedisTxnClient(RedisClient):
    """Makes one attempt at each transaction."""

    def perform(self, call: Call) -> Reply:
        reply = super().perform(call)
        if reply.type != "ok":
            # The connection may still watch keys, or be inside MULTI.
            self._hang_up(str(reply.node))
        return reply

    def carry_out(self, connection: Connection, call: Call) -> Any:
        return self._random.choice(_WAYS[call.f])(connection, call)


class BesideLibrary:
    """Leaves native calls to the library, so that both kinds of transaction meet on the keys."""

    def __init__(self, redis: RedisTxnClient, library: Client) -> None:
        self._redis, self._library = redis, library

    def close(self) -> None:
        self._redis.close()

    def perform(self, call: Call) -> Reply:
        return (self._redis if call.f in _WAYS else self._library).perform(call)


def _on(command: str, place: str | None, *arguments: object) -> Words:
    """The command for a string, or its counterpart for a field."""
    key, _, field = str(place).partition("#")
    return [f"H{command}", key, field, *arguments] if field else [command, key, *arguments]


def _eval(script: str, places: Sequence[str], *arguments: object) -> Words:
    keys, _, fields = zip(*(place.partition("#") for place in places))
    return ["EVAL", script, len(keys), *keys, *fields, *arguments]


def _run(connection: Connection, script: str, places: Sequence[str], *arguments: object) -> Any:
    """Sends the source only to a node that lacks it, as libraries do."""
    words = _eval(script, places, *arguments)
    try:
        return connection.ask(["EVALSHA", hashlib.sha1(script.encode()).hexdigest(), *words[2:]])
    except ErrorReply as error:
        if not str(error).startswith("NOSCRIPT"):
            raise
    return connection.ask(words)


def _watch(connection: Connection, places: Sequence[str]) -> dict[str, str]:
    connection.ask(["WATCH", *(place.partition("#")[0] for place in places)])
    return {place: connection.ask(_on("GET", place)) or "" for place in places}


def _exec(connection: Connection, commands: Sequence[Words]) -> Any:
    # If MULTI were refused in a pipeline, the commands would run one by one.
    connection.ask(["MULTI"])
    replies = connection.ask(*commands, ["EXEC"])
    if replies is None:
        raise ErrorReply("WATCHED_KEY_CHANGED")
    for reply in replies:
        if isinstance(reply, ErrorReply):
            raise ErrorReply(f"UNKNOWN because a part of the transaction failed: {reply}")
    return replies


def _append(place: str, element: str) -> Words:
    """No command appends to a field."""
    suffix = element + LIST_END
    return _eval(_LISTS, [place], suffix) if "#" in place else ["APPEND", place, suffix]


def _suffixes(call: Call) -> list[str]:
    return [element + LIST_END if f == "append" else "" for f, _, element in call.value]


def _with_lists(call: Call, texts: Sequence[str | None]) -> Any:
    return [[f, place, elements_of(text) if f == "read" else element]
            for (f, place, element), text in zip(call.value, texts, strict=True)]


def _script_lists(connection: Connection, call: Call) -> Any:
    places = [place for _, place, _ in call.value]
    return _with_lists(call, _run(connection, _LISTS, places, *_suffixes(call)))


def _multi_lists(connection: Connection, call: Call) -> Any:
    return _with_lists(call, _exec(connection, [
        _on("GET", place) if f == "read" else _append(place, element)
        for f, place, element in call.value]))


def _watch_lists(connection: Connection, call: Call) -> Any:
    places = [place for _, place, _ in call.value]
    current, texts, writes = _watch(connection, places), [], []
    for place, suffix in zip(places, _suffixes(call)):
        current[place] += suffix
        texts.append(current[place])
        if suffix:
            writes.append(_on("SET", place, current[place]))
    _exec(connection, writes)
    return _with_lists(call, texts)


def _plain_append(connection: Connection, call: Call) -> None:
    connection.ask(_append(str(call.key), call.value))


def _plain_read(connection: Connection, call: Call) -> Any:
    text = connection.ask(_on("GET", call.key))
    return elements_of(text) if call.f == "read-list" else text


def _multi_snapshot(connection: Connection, call: Call) -> Any:
    return dict(zip(call.value, _exec(connection, [_on("GET", place) for place in call.value])))


def _script_snapshot(connection: Connection, call: Call) -> Any:
    texts = _run(connection, _LISTS, call.value, *[""] * len(call.value))
    return {place: text or None for place, text in zip(call.value, texts)}


def _script_transfer(connection: Connection, call: Call) -> Any:
    source, target, amount, receipt = call.value
    _run(connection, _TRANSFER, [source, target, receipt], amount)
    return {"attempts": 1}


def _watch_transfer(connection: Connection, call: Call) -> Any:
    source, target, amount, receipt = call.value
    # The target is not watched, so the node must resolve conflicts on it by itself.
    rest = int(_watch(connection, [source])[source]) - amount
    if rest < 0:
        raise ErrorReply("INSUFFICIENT funds")
    _exec(connection, [["SET", source, rest], ["INCRBY", target, amount], ["INCR", receipt]])
    return {"attempts": 1}


def _script_increment(connection: Connection, call: Call) -> Any:
    return _run(connection, _INCREMENT, [str(call.key)], call.value)


def _plain_increment(connection: Connection, call: Call) -> Any:
    return connection.ask(_on("INCRBY", call.key, call.value))


# Each call takes one of its ways at random.
_WAYS: dict[str, list[Callable[[Connection, Call], Any]]] = {
    "script-lists": [_script_lists], "multi-lists": [_multi_lists], "watch-lists": [_watch_lists],
    "append": [_plain_append], "read-list": [_plain_read], "read": [_plain_read],
    "snapshot-get": [_multi_snapshot, _script_snapshot],
    "script-transfer": [_script_transfer], "watch-transfer": [_watch_transfer],
    "increment": [_script_increment] * 3 + [_plain_increment]}
