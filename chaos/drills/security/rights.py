"""Wrong credentials, and every way out of a granted prefix."""

from typing import Any

import grpc

from chaos.clusters.python_api import api
from chaos.drills.security.doors import CLIENT_DOORS, Guest, Redis, ask, call
from chaos.drills.security.house import House
from chaos.drills.stage import require

DENIED = "PERMISSION_DENIED"
# These two share a slot, so that they may stand in one command.
OWN, FOREIGN = b"shop/{a}", b"bank/{a}"
PUT_OWN, PUT_FOREIGN = {"put": {"key": OWN}}, {"put": {"key": FOREIGN}}
ESCAPES: list[tuple[str, dict[str, Any]]] = [
    *(("Get", {"key": key}) for key in (FOREIGN, b"shop", b"shop0", b"shop.", b"Shop/1",
                                        b"\0shop/1", b"{shop/}1", b"{system}access")),
    *((method, {"key": FOREIGN}) for method in ("Put", "Delete", "Increment", "Append")),
    ("CompareAndSwap", {"condition": {"key": FOREIGN, "exists": True}}),
    ("BatchGet", {"keys": [b"shop/%d" % i for i in range(20)] + [FOREIGN]}),
    ("Batch", {"operations": [PUT_OWN, PUT_FOREIGN]}),
    ("Txn", {"conditions": [{"key": FOREIGN, "exists": True}], "then": [PUT_OWN]}),
    ("Txn", {"then": [PUT_OWN], "otherwise": [PUT_FOREIGN]}),
    ("DeleteRange", {"header": {"shard_id": 1}, "start_key": b"shop/", "end_key": b"z"}),
    ("DeleteRange", {"start_key": b"shop/", "end_key": b"z"}),
    ("CompareAndDelete", {"condition": {"key": FOREIGN, "exists": True}}),
    ("Expire", {"key": FOREIGN, "ttl_ms": 1}),
    *(("Batch", {"operations": [PUT_OWN, {kind: {"key": FOREIGN}}]})
      for kind in ("get", "expire", "set_value")),
    ("Scan", {"start_key": b"shop/"}),
    ("Scan", {"start_key": b"shop/", "end_key": b"shop0\0"}),
    ("Scan", {"end_key": b"shop0", "reverse": True}),
    ("Scan", {"count_only": True}),
    ("Scan", {"header": {"shard_id": 2}, "start_key": b"shop/", "end_key": b"z"}),
]
REDIS_ESCAPES = ("GET bank/{a}", "EXISTS bank/{a}", "TTL bank/{a}", "MGET shop/1 bank/{a}",
                 "MSET shop/{a} x bank/1 x", "RENAME bank/{a} shop/{a}", "RENAME shop/{a} bank/{a}",
                 "HSET bank/h f v", "WATCH bank/{a}", "KEYS *", "KEYS shop*", "SCAN 0", "DBSIZE",
                 "RANDOMKEY", "FLUSHALL")


def switch_on(house: House) -> None:
    house.run("del", "--all")
    for key in ("shop/1", OWN.decode(), FOREIGN.decode()):
        house.run("put", key, "1")
    house.run("role", "add", "shop", "--read", "shop/", "--write", "shop/")
    house.refuses("enable without an administrator", house.attempt("auth", "enable").returncode, 1)
    house.lock()
    for words in ("user remove root", "user revoke root admin", "role remove admin"):
        house.refuses(f"lock-out by {words}", house.attempt(*words.split()).returncode, 1)


def try_credentials(house: House, ada: Guest) -> None:
    expired = house.run("user", "token", "create", "ada", "--ttl=1ms")
    token = house.run("user", "token", "create", "ada")
    house.await_login(Guest(house.trust, secret=token))
    house.cert("client", "nobody")
    trust, node = house.trust, house.nodes[2]
    strangers = {
        "no credentials": Guest(trust), "wrong password": Guest(trust, None, "ada", "guess"),
        "empty password": Guest(trust, None, "root"),
        "unknown user": Guest(trust, None, "eve", ada.secret),
        "the nodes' own name": Guest(trust, None, "(node)", "x"),
        "wrong token": Guest(trust, secret=token[:-1]),
        "expired token": Guest(trust, secret=expired),
        "another's token": Guest(trust, None, "root", token),
        "certificate of no user": Guest(trust, house.certs / "client-nobody"),
        "certificate of a node": Guest(trust, house.certs / "node-1")}
    for door, visit in CLIENT_DOORS.items():
        for guest in (ada, house.root, Guest(trust, secret=token)):
            house.admits(door, visit(node, guest))
        for name, guest in strangers.items():
            house.refuses(f"{door}, {name}", visit(node, guest), "UNAUTHENTICATED")
    for words in ("get k", "put k v", "scan", "cluster health", "shard split 1", "user list"):
        done = house.attempt(*words.split(), ca_file=str(trust))
        house.refuses(f"anonymous flotilla {words}", done.returncode, 5)


def try_all_methods(house: House, ada: Guest) -> None:
    """Takes the methods from the schema, so that a new one is tried too."""
    open_to_users = {"GetClusterStatus", "GetShardMap", "ListOperations", "PlanChanges", "WhoAmI",
                     "GetClusterSettings",
                     "GetAccess"}
    for service in ("kv", "cluster", "auth", "upgrade", "backup"):
        servicer = getattr(getattr(api, f"{service}_service"), f"{service.title()}ServiceServicer")
        for method in (name for name in vars(servicer) if name[0] != "_" and name != "Pipeline"):
            house.refuses(f"anonymous {method}",
                          ask(house.nodes[3], Guest(house.trust), method, service),
                          "UNAUTHENTICATED")
            if service != "kv" and method not in open_to_users:
                house.refuses(f"ada's {method}", ask(house.nodes[3], ada, method, service), DENIED)


def try_escapes(house: House, ada: Guest) -> None:
    """Each goes to all nodes, so that most would have to be forwarded."""
    for number, node in house.nodes.items():
        house.admits("a put", ask(node, ada, "Put", key=b"shop/2"))
        house.admits("a scan", ask(node, ada, "Scan", start_key=b"shop/", end_key=b"shop0"))
        for method, fields in ESCAPES:
            house.refuses(f"node {number}, {method} {str(fields)[-60:]}",
                          ask(node, ada, method, **fields), DENIED)
        redis = Redis(node, ada)
        house.admits("KEYS", redis.ask("KEYS shop/*"))
        for command in REDIS_ESCAPES:
            house.refuses(f"node {number}, {command}", redis.ask(command), "NOPERM")
    replies = redis.pipeline("GET shop/{a}", "GET bank/{a}", "GET bank/absent", "ACL WHOAMI",
                             "MULTI", "DEL bank/{a}")
    require(replies[0] == "1" and replies[1] == replies[2] and replies[3] == "ada", replies)
    house.refuses("a transaction with a foreign key", redis.ask("EXEC"), "EXECABORT")
    redis.ask("RESET")
    house.refuses("after RESET", redis.ask("GET shop/1"), "NOAUTH")
    house.admits("HELLO", redis.ask(f"HELLO 2 AUTH ada {ada.secret}"))
    house.run("role", "add", "onlooker", "--read", "", "--write", "shop/")
    onlooker = Redis(node, house.add_user("olga", "onlooker"))
    house.refuses("FLUSHALL by one who may only read all", onlooker.ask("FLUSHALL"), "NOPERM")
    require(answer_to(house, ada, FOREIGN) == answer_to(house, ada, b"bank/absent"),
            "a refusal tells whether the key exists")
    require(house.run("get", FOREIGN.decode()) == house.run("get", OWN.decode()) == "1",
            "a refused request has changed a key")


def answer_to(house: House, guest: Guest, key: bytes) -> object:
    try:
        return call(house.nodes[1], guest, "Get", key=key)
    except grpc.RpcError as error:
        return error.code(), error.details(), error.trailing_metadata()


def try_side_doors(house: House, ada: Guest) -> None:
    node = house.nodes[1]
    session = call(node, house.root, "OpenSession", header={"shard_id": 1}).session_token
    house.admits("a session", ask(node, house.root, "KeepSessionAlive",
                                  header={"session_token": session}))
    for name, token in (("another's", session), ("a guessed", session[17:])):
        header = {"session_token": token, "sequence": 1}
        house.refuses(f"{name} session", ask(node, ada, "CloseSession", header=header),
                      "SESSION_UNKNOWN")
    house.run("role", "add", "mixed", "--write", "bank/", "--read", "shop/", "--administer", "x/")
    clerk = house.add_user("clerk", "mixed")
    redis = Redis(node, clerk)
    house.admits("a blind write", redis.ask("SET bank/2 1 EX 100"))
    for command in ("GETSET bank/2 1", "SET bank/2 1 get", "GETDEL bank/2", "INCRBY bank/2 0",
                    "GETEX shop/1 EX 1", "EXPIRE shop/1 1"):
        house.refuses(f"half the rights for {command}", redis.ask(command), "NOPERM")
    house.run("role", "grant", "shop", "--read", "x/y", **house.variables_of(clerk))
    for words in ("role grant mixed --read x", "user grant clerk admin", "auth disable",
                  "user token create root", "node drain 1"):
        done = house.attempt(*words.split(), **house.variables_of(clerk))
        house.refuses(f"a prefix's administrator, {words}", done.returncode, 5)
