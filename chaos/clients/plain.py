"""A caller with nothing but stubs of the API: asks once, and believes what it is told."""

from __future__ import annotations

import random
import threading
from collections.abc import Callable, Mapping
from typing import Any

import grpc
from chaos.calls import Call, Reply
from chaos.clients import messages
from chaos.clients.client import PATIENCE_SECONDS, account_key, account_of
from chaos.clusters.login import Login
from chaos.clusters.python_api import api, error_of

_CONNECT_SECONDS_MAX = 1.0
_OPTIONS = [
    # A library that repeats writes behind our back would make a liar of the store.
    ("grpc.enable_http_proxy", 0),
    ("grpc.enable_retries", 0),
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.min_reconnect_backoff_ms", 1000),  # the time limit of an attempt
    ("grpc.max_reconnect_backoff_ms", 500),
]


def open_channel(endpoint: str, login: Login | None) -> Any:
    if login is None:
        return grpc.insecure_channel(endpoint, options=_OPTIONS)
    credentials = grpc.ssl_channel_credentials(*(file.read_bytes() for file in login.files))
    return grpc.secure_channel(endpoint, credentials, options=_OPTIONS)


class Line:
    """The connection to one node."""

    def __init__(self, name: str, endpoint: str, login: Login | None) -> None:
        self.name = name
        self._channel = open_channel(endpoint, login)
        self._ready = threading.Event()
        self._channel.subscribe(self._on_state, try_to_connect=True)
        self.kv = api.kv_service.KvServiceStub(self._channel)
        self.leases = api.lease_service.LeaseServiceStub(self._channel)
        self.watches = api.watch_service.WatchServiceStub(self._channel)
        self.snapshots = api.snapshot_service.SnapshotServiceStub(self._channel)
        self.cluster = api.cluster_service.ClusterServiceStub(self._channel)

    def is_up(self) -> bool:
        """Waits a moment. What is asked of a node without a connection is certainly not done."""
        if self._ready.is_set():
            return True
        # A channel that has lost its connection stays idle until it is asked for a new one.
        attempt = grpc.channel_ready_future(self._channel)
        try:
            return self._ready.wait(_CONNECT_SECONDS_MAX)
        finally:
            attempt.cancel()

    def close(self) -> None:
        self._channel.unsubscribe(self._on_state)
        self._channel.close()

    def _on_state(self, state: Any) -> None:
        if state is grpc.ChannelConnectivity.READY:
            self._ready.set()
        else:
            self._ready.clear()


class Refused(Exception):
    """A call that ended without an answer, as the history tells of it."""

    def __init__(self, reply: Reply, detail: Any = None) -> None:
        super().__init__(reply.error)
        self.reply = reply
        self.detail = detail  # flotilla.v1.Error, where there was one


class PlainClient:
    """Asks the node `home`; without one, or when that has gone for good, a different one each time.

    `nodes` tells the endpoints of those that there are now, by name.
    """

    def __init__(self, nodes: Callable[[], Mapping[str, str]], home: str | None, seed: int,
                 login: Login | None = None) -> None:
        self._random = random.Random(seed)
        self._nodes, self._home, self._login = nodes, home, login
        self._lines: dict[str, Line] = {}

    def close(self) -> None:
        for line in self._lines.values():
            line.close()

    def disconnect_from_removed_nodes(self) -> None:
        """Each connection has a thread that polls, and a long run replaces dozens of nodes."""
        for name in self._lines.keys() - self._nodes().keys():
            self._lines.pop(name).close()

    def line(self) -> Line:
        """To whom the next request goes."""
        nodes = self._nodes()
        name = self._home
        if name is None or name not in nodes:
            name = self._random.choice(sorted(nodes))
        if name not in self._lines:
            self._lines[name] = Line(name, nodes[name], self._login)
        return self._lines[name]

    def perform(self, call: Call) -> Reply:
        self.disconnect_from_removed_nodes()
        line = self.line()
        try:
            if not line.is_up():
                return Reply("fail", error="NOT_CONNECTED", node=line.name)
            return self.carry_out(line, call)
        except Refused as refused:
            return refused.reply

    def carry_out(self, line: Line, call: Call) -> Reply:
        """All requests of a call; Refused when one fails."""
        return _STEPS.get(call.f, PlainClient.ask)(self, line, call)

    def ask(self, line: Line, call: Call, header: Any = None, **more: Any) -> Reply:
        """One request; Refused when it fails."""
        method, request = messages.request(call)
        if header is not None:
            request.header.CopyFrom(header)
        answer = self.send(line, method, request, writes=call.f in messages.WRITES)
        return messages.reply(call, answer, node=line.name, **more)

    def send(self, line: Line, method: str, request: Any, writes: bool) -> Any:
        try:
            return getattr(line.kv, method)(request, timeout=PATIENCE_SECONDS)
        except grpc.RpcError as error:
            raise refusal(line, error, writes) from None

    def transfer(self, line: Line, call: Call) -> Reply:
        """Only if both accounts are still what they were when it looked."""
        assert call.key is not None
        source, target, amount = call.value
        keys = [account_key(call.key, source), account_key(call.key, target)]
        read = api.kv.BatchGetRequest(keys=[key.encode() for key in keys])
        rows = [item.row for item in self.send(line, "BatchGet", read, writes=False).items]
        balances = [int(row.value or b"0") for row in rows]
        if balances[0] < amount:
            return Reply("fail", error="INSUFFICIENT", node=line.name)
        message = api.kv.TxnRequest()
        for row, key, balance in zip(rows, keys, (balances[0] - amount, balances[1] + amount)):
            message.conditions.add(key=key.encode(), version=row.version)
            put = message.then.add().put
            put.key, put.value = key.encode(), str(balance).encode()
        answer = self.send(line, "Txn", message, writes=True)
        if not answer.succeeded:
            return Reply.mismatch(node=line.name)
        return Reply("ok", value=call.value, versions=messages.versions_written(answer),
                     node=line.name)

    def read_accounts(self, line: Line, call: Call) -> Reply:
        assert call.key is not None
        keys = [account_key(call.key, account) for account in call.value]
        seen = self.ask(line, Call(call.workload, "read-many", call.key, keys, call.read))
        balances = {account_of(key): None if text is None else int(text)
                    for key, text in seen.value.items()}
        return Reply("ok", value=balances, versions=seen.versions, node=line.name)

    def scan(self, line: Line, call: Call) -> Reply:
        """All pages of a range, or of one prefix; a scan that breaks has told nothing."""
        if call.f == "read-all":
            begin, end, limit = account_key(str(call.key), ""), account_key(str(call.key), "~"), 0
        else:
            begin, end, limit = call.value["from"], call.value["to"], call.value["limit"] or 0
        request = api.kv.ScanRequest(start_key=begin.encode(), end_key=end.encode(), limit=limit)
        rows = []
        try:
            for page in line.kv.Scan(request, timeout=2 * PATIENCE_SECONDS):
                rows += [[row.key.decode(), messages.row_text(row)] for row in page.rows]
        except grpc.RpcError as error:
            raise refusal(line, error, writes=False) from None
        value = [account_of(key) for key, _ in rows] if call.f == "read-all" else rows
        return Reply("ok", value=value, node=line.name)


_STEPS: dict[str, Callable[[PlainClient, Line, Call], Reply]] = {
    "transfer": PlainClient.transfer, "read-accounts": PlainClient.read_accounts,
    "scan": PlainClient.scan, "read-all": PlainClient.scan}


def refusal(line: Line, error: Any, writes: bool) -> Refused:
    detail = error_of(error)
    code = error.code().name
    reason = "" if detail is None else api.error.Reason.Name(detail.reason).removeprefix("REASON_")
    certain = not writes or (detail is not None
                             and detail.outcome == api.error.OUTCOME_NOT_APPLIED)
    text = f"{code} {reason}".strip()
    return Refused(Reply("fail" if certain else "info", error=text, node=line.name), detail)
