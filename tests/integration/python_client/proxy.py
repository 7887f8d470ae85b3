"""A gRPC proxy before a real node, which loses or changes the messages that a test chooses."""

import collections
import concurrent.futures
import contextlib
from collections.abc import Callable, Iterator
from typing import Any, Self

import grpc

from chaos.clusters.node import Node
from chaos.clusters.python_api import api


class Proxy(grpc.GenericRpcHandler):
    """It hides the nodes' addresses, so that a client has no way around it."""

    def __init__(self, node: Node) -> None:
        self.node = node
        # By operation: how many results still break the stream, in place of arriving.
        self.losses: collections.Counter[str] = collections.Counter()
        self.is_silent, self.hides_nodes = False, True
        self.change_operation: Callable[[Any], None] = lambda _: None
        self.change_result: Callable[[Any], None] = lambda _: None
        self.is_delivered: Callable[[Any], bool] = lambda _: True
        self.operations: list[Any] = []
        self._server = grpc.server(concurrent.futures.ThreadPoolExecutor(32), [self])
        self.address = f"127.0.0.1:{self._server.add_insecure_port('127.0.0.1:0')}"

    def __enter__(self) -> Self:
        self._server.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.stop(None).wait()

    def headers(self, name: str) -> list[Any]:
        return [getattr(each, name).header for each in self.operations if each.HasField(name)]

    def service(self, details: Any) -> Any:
        return grpc.stream_stream_rpc_method_handler(
            lambda requests, context: self._relay(details.method, requests, context))

    def _relay(self, method: str, requests: Iterator[bytes], context: Any) -> Iterator[bytes]:
        call = self.node.channel.stream_stream(method)(self._forward(method, requests))
        context.add_callback(call.cancel)
        with contextlib.suppress(grpc.RpcError):
            for data in call:
                if method.endswith("GetShardMap") and self.hides_nodes:
                    shard_map = api.cluster.GetShardMapResponse.FromString(data)
                    shard_map.ClearField("nodes")
                    data = shard_map.SerializeToString()
                if method.endswith("Pipeline"):
                    response = api.kv.PipelineResponse.FromString(data)
                    for result in response.results:
                        self.change_result(result)
                        if self.losses[name := result.WhichOneof("result")]:
                            self.losses[name] -= 1
                            return
                    data = response.SerializeToString()
                if not self.is_silent:
                    yield data

    def _forward(self, method: str, requests: Iterator[bytes]) -> Iterator[bytes]:
        with contextlib.suppress(grpc.RpcError):
            for data in requests:
                if method.endswith("Pipeline"):
                    operations = api.kv.PipelineRequest.FromString(data).operations
                    for operation in operations:
                        self.change_operation(operation)
                    self.operations += operations
                    data = api.kv.PipelineRequest(
                        operations=filter(self.is_delivered, operations)).SerializeToString()
                yield data
