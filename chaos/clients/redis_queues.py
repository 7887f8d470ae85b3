"""The caller of queues and channels. It sends each command once."""

from __future__ import annotations

from typing import Any

from chaos.calls import Call, Reply
from chaos.clients.redis_port import Connection, ErrorReply, RedisClient
from chaos.workloads.redis_queues import Queue


class QueueClient(RedisClient):
    _subscription: Connection | None = None

    def close(self) -> None:
        self._unsubscribe()
        super().close()

    def perform(self, call: Call) -> Reply:
        if call.f != "receive":
            return super().perform(call)
        try:
            return Reply("ok", value=self._receive(call))
        except (OSError, ErrorReply) as error:
            self._unsubscribe()
            return Reply("fail", error=type(error).__name__)

    def carry_out(self, connection: Connection, call: Call) -> Any:
        if call.f == "publish":
            connection.ask(["PUBLISH", call.key, call.value])
            return connection.number
        database, waiting, moved = Queue.place(str(call.key))
        connection.ask(["SELECT", database])
        if call.f == "enqueue":
            return connection.ask(["RPUSH", waiting, *call.value])
        if call.f == "dequeue":
            return connection.ask(["BLMOVE", waiting, moved, "LEFT", "RIGHT", call.value])
        return connection.ask(["MULTI"], ["LRANGE", moved, 0, -1], ["LRANGE", waiting, 0, -1],
                              ["EXEC"])

    def _receive(self, call: Call) -> dict[str, Any]:
        if self._subscription is None:
            endpoint = self._random.choice(sorted(self._nodes().values()))
            self._subscription = Connection(endpoint, self._login)
            self._subscription.ask([self._random.choice(("SUBSCRIBE", "PSUBSCRIBE")), call.key])
        messages = []
        reply = self._subscription.ask(["PING"])
        while reply[0] != "pong":
            messages.append(reply[-1])
            reply = self._subscription.read()
        return {"subscription": self._subscription.number, "messages": messages}

    def _unsubscribe(self) -> None:
        if self._subscription is not None:
            self._subscription.close()
        self._subscription = None
