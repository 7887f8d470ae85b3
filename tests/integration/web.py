"""Calls a node's HTTP port as curl would, and starts clusters with users for that."""

import base64
import dataclasses
import http.client
import json
import os
import ssl
import subprocess
import urllib.parse
from typing import Any

from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until

ROOT_PASSWORD = "a password of root"
ADA_PASSWORD = "ädä's: password"


@dataclasses.dataclass
class Reply:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def json(self) -> Any:
        assert self.headers["Content-Type"] == "application/json", self.body
        return json.loads(self.body)

    @property
    def failure(self) -> tuple[int, str, str | None]:
        error = self.json["error"]
        assert error["message"]
        return self.status, error["reason"], error.get("outcome")


def call(node: Node, method: str, path: str, body: bytes | None = None,
         headers: dict[str, str] | None = None, tls: ssl.SSLContext | None = None) -> Reply:
    connection = (http.client.HTTPSConnection(node.http, timeout=30, context=tls) if tls
                  else http.client.HTTPConnection(node.http, timeout=30))
    try:
        connection.request(method, path, body, headers or {})
        reply = connection.getresponse()
        return Reply(reply.status, reply.headers, reply.read())
    finally:
        connection.close()


def path_of(key: bytes) -> str:
    return "/v1/keys/" + urllib.parse.quote(key, safe="")


def bytes_of(field: str | dict[str, str]) -> bytes:
    return field.encode() if isinstance(field, str) else base64.b64decode(field["base64"])


def basic(user: str, password: str) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


def tool(node: Node, *words: object, stdin: str = "", **environment: str) -> str:
    """Runs `flotilla` against the node."""
    done = subprocess.run(
        [node.program.with_name("flotilla"), *map(str, words)], input=stdin,
        env=dict(os.environ, FLOTILLA_ENDPOINTS=node.client, **environment),
        capture_output=True, encoding="utf-8", timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def as_root(node: Node, *words: object, stdin: str = "") -> str:
    return tool(node, *words, stdin=stdin, FLOTILLA_USER="root", FLOTILLA_PASSWORD=ROOT_PASSWORD)


def add_users(node: Node) -> None:
    """Switches access control on. Ada may read and write shop/, and read prices/."""
    tool(node, "role", "add", "shop", "--read", "shop/", "--write", "shop/", "--read", "prices/")
    tool(node, "user", "add", "ada", "--role", "shop", stdin=ADA_PASSWORD)
    tool(node, "user", "add", "root", "--role", "admin", stdin=ROOT_PASSWORD)
    as_root(node, "auth", "enable")
    wait_until(lambda: call(node, "GET", "/v1/slow-requests").status == 401, "a user is needed")


def healthy_view(node: Node) -> Any:
    def view() -> Any:
        cluster = call(node, "GET", "/v1/cluster").json
        return cluster["health"]["state"] == "healthy" and cluster
    return wait_until(view, "the cluster is healthy")
