"""How far away a host is, whatever else is wrong with it.

Asked as any host asks before it sends the first packet: who has this address? The kernel answers
that, not a process, and no rule for packets of IP meets it.
"""

from __future__ import annotations

import socket
import struct
import time

from chaos.clusters.network_cluster import BRIDGE, OWN_HOST

_ARP, _IPV4, _ETHERNET = 0x0806, 0x0800, 1
_REQUEST, _REPLY = 1, 2
_PACKET = struct.Struct(">HHBBH6s4s6s4s")
_NOBODY, _EVERYBODY = bytes(6), b"\xff" * 6
_SECONDS_MAX = 2.0


def round_trips_ms(address: str, count: int = 3) -> list[float]:
    """From this process, which is on the same network; without the questions that got no answer."""
    trips = []
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(_ARP)) as asker:
        asker.bind((BRIDGE, _ARP))
        for _ in range(count):
            began = time.monotonic()
            if _is_answered(asker, socket.inet_aton(address), began + _SECONDS_MAX):
                trips.append(1000 * (time.monotonic() - began))
    return trips


def _is_answered(asker: socket.socket, address: bytes, deadline: float) -> bool:
    own = asker.getsockname()[4]
    question = _PACKET.pack(_ETHERNET, _IPV4, 6, 4, _REQUEST, own, socket.inet_aton(OWN_HOST),
                            _NOBODY, address)
    asker.sendto(question, (BRIDGE, _ARP, 0, 0, _EVERYBODY))
    while (left := deadline - time.monotonic()) > 0:
        asker.settimeout(left)
        try:
            packet = asker.recv(_PACKET.size)
        except TimeoutError:
            return False
        *_, kind, _, source, _, _ = _PACKET.unpack(packet)
        if (kind, source) == (_REPLY, address):
            return True
    return False
