"""TLS: the way there, bad certificates at every port, and renewals under load."""

import functools
import socket
import ssl
import subprocess
import time
import warnings
from collections.abc import Callable

from chaos.clusters import processes
from chaos.clusters.hardware import DAY, WallClock
from chaos.clusters.node import PROGRAMS
from chaos.clusters.reshard_load import ReshardLoad
from chaos.drills.security.doors import CLIENT_DOORS, CLOSED, OK, Guest, http, visit_peer
from chaos.drills.security.house import House
from chaos.drills.stage import require

FLAGS = ("--shards=4", "--log.segment-size=4MiB")


def is_flawless(load: ReshardLoad) -> bool:
    verdict = load.finish()
    print("load:", verdict, "longest gap", load.longest_gap_ms(0, time.monotonic()), "ms")
    return bool(verdict.pop("acked") and verdict.pop("scans")) and not any(verdict.values())


def migrate(house: House) -> bool:
    """Follows docs/security.md from plain text to TLS."""
    house.start_all(*FLAGS)
    with house.checked_load() as load:
        load.wait_until_begun()
        for number in house.nodes:
            house.restart(number, *FLAGS, house.tls, "--tls.mode=accept")
        plain_went_well = is_flawless(load)
    house.use_tls()
    house.run("del", "--all")
    with house.checked_load() as load:
        load.wait_until_begun()
        for last in ("--tls.mode=prefer", "--tls.require-client-cert"):
            for number in house.nodes:
                house.restart(number, *FLAGS, house.tls, last)
        return is_flawless(load) and plain_went_well


def shake_hands(house: House, port: int, newest: ssl.TLSVersion) -> str:
    context = Guest(house.trust, house.certs / "node-2").context()
    with warnings.catch_warnings(action="ignore"):
        context.minimum_version, context.maximum_version = ssl.TLSVersion.TLSv1, newest
    context.set_ciphers("ALL:@SECLEVEL=0")
    context.set_alpn_protocols(["h2"])
    try:
        plain = socket.create_connection((house.host, port), timeout=20)
        context.wrap_socket(plain, server_hostname=house.host).close()
        return OK
    except (ssl.SSLError, ConnectionError):
        return CLOSED


def try_certificates(house: House) -> None:
    """Access control is still off, so TLS alone must keep these out."""
    foreign, old = house.folder / "foreign", house.folder / "old"
    house.run("cert", "ca", certs=str(foreign))
    house.run("cert", "node", 2, certs=str(foreign))
    old.mkdir()
    (old / "ca.crt").write_bytes(house.trust.read_bytes())
    past = WallClock(house.folder / "clock-expired", -2 * DAY)
    subprocess.check_output([*past.wrapper, PROGRAMS / "flotilla", "cert", "node", "2",
                             "--ttl=1d", f"--certs={old}", f"--ca-key={house.certs}/ca.key"])
    strangers = {"plain text": Guest(None), "no certificate": Guest(house.trust),
                 "wrong authority": Guest(house.trust, foreign / "node-2"),
                 "expired certificate": Guest(house.trust, old / "node-2")}
    node = house.nodes[1]
    doors: dict[str, Callable[..., str]] = {
        **CLIENT_DOORS, "peer": visit_peer,
        "peer stream": functools.partial(visit_peer, stream=True)}
    for door, visit in doors.items():
        house.admits(door, visit(node, Guest(house.trust, house.certs / "node-2")))
        for name, guest in strangers.items():
            house.refuses(f"{door}, {name}", visit(node, guest), CLOSED)
        for other in ("node-3", "client-root") if "peer" in door else ():
            house.refuses(f"{door}, {other} as node 2",
                          visit(node, Guest(house.trust, house.certs / other)), "PERMISSION_DENIED")
    for door, port in zip(doors, (node.client_port, node.redis_port, node.http_port,
                                  node.peer_port)):
        house.admits(f"{door}, TLS 1.2", shake_hands(house, port, ssl.TLSVersion.TLSv1_2))
        house.refuses(f"{door}, TLS 1.1", shake_hands(house, port, ssl.TLSVersion.TLSv1_1), CLOSED)
    doubting = house.attempt("--timeout=500ms", "--ca-file", foreign / "ca.crt", "put", "k", "v")
    house.refuses("our client, a node of another authority", doubting.returncode, 4)


def await_reload(house: House, *words: object) -> None:
    def loads(number: int) -> int:
        return sum(line["event"] == "certificate_loaded" for line in house.events(number))

    before = {number: loads(number) for number in house.nodes}
    house.cert(*words) if words else house.renew()
    processes.wait_until(lambda: all(loads(number) > count for number, count in before.items()),
                         "all nodes take the new files", 20)


def rotate(house: House) -> bool:
    """Replaces every certificate and the authority, and restarts nothing meanwhile."""
    house.cert("client", "former")
    house.run("del", "--all")
    node = house.nodes[1]
    past = WallClock(house.folder / "clock-expiring", -77 * DAY)
    with house.checked_load() as load:
        load.wait_until_begun()
        subprocess.check_output([*past.wrapper, PROGRAMS / "flotilla", "cert", "node",
                                 "1", house.host, "--ttl=90d", f"--certs={house.certs}"])
        processes.wait_until(
            lambda: "expires within 13 days" in house.attempt("cluster", "health").stdout,
            "the health warns", 20)
        require("certificate_expiry_timestamp" in http(node, house.root, "GET /metrics"), "metric")
        (house.certs / "node-1.key").write_bytes((house.certs / "node-2.key").read_bytes())
        processes.wait_until(lambda: "certificate_refused" in node.log.read_text(),
                             "the node notices the wrong key", 20)
        for door, visit in CLIENT_DOORS.items():
            house.admits(f"{door} after a bad renewal", visit(node, house.root))
        await_reload(house)
        await_reload(house, "ca", "--rotate")
        await_reload(house)
        await_reload(house, "ca", "--retire")
        former = Guest(house.trust, house.certs / "client-former")
        for door, visit in CLIENT_DOORS.items():
            house.admits(f"{door} with the new authority", visit(node, house.root))
            house.refuses(f"{door}, retired authority", visit(node, former), CLOSED)
        # The other nodes and the load must now dial with their new files.
        for number in house.nodes:
            house.restart(number, *FLAGS, house.tls)
        return is_flawless(load)
