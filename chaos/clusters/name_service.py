"""A hosts file and a name server of one's own, for processes in a mount namespace of their own."""

from __future__ import annotations

import contextlib
import enum
import pathlib
import socket
import struct
import subprocess
import threading
import time

# Kinds of questions: for addresses of IPv4 and of IPv6.
A, AAAA = 1, 28
_PORT = 53
_HEADER = ">HHHHHH"
# Flags of an answer, whose last four bits say how the question was taken.
_ANSWER, _UNKNOWN, _REFUSED = 0x8180, 3, 5
_PACKET_BYTES_MAX = 512
_SLOW_SECONDS = 3.0


class Names:
    """What /etc/hosts and the name servers say, to all processes of this mount namespace. Nobody
    else is asked, such as multicast DNS where it is installed."""

    _FILES = ("hosts", "resolv.conf", "nsswitch.conf")

    def __init__(self, folder: pathlib.Path) -> None:
        self._hosts, self._servers, order = (folder / name for name in self._FILES)
        order.write_text("hosts: files dns\n")
        self.hosts("127.0.0.1 localhost")
        self.servers("127.0.0.1")
        for file in (self._hosts, self._servers, order):
            subprocess.run(["mount", "--bind", file, f"/etc/{file.name}"], check=True)

    def hosts(self, *lines: str) -> None:
        self._hosts.write_text("".join(f"{line}\n" for line in lines))

    def servers(self, *addresses: str) -> None:
        self._servers.write_text("".join(f"nameserver {address}\n" for address in addresses))

    def close(self) -> None:
        """The machine's own are back, also where somebody still reads these."""
        for name in self._FILES:
            subprocess.run(["umount", "--lazy", f"/etc/{name}"], check=True)


class Manner(enum.Enum):
    """How a name server takes questions."""

    WELL = "well"
    SILENT = "silent"
    SLOW = "slow"
    REFUSING = "refusing"
    DEAF_TO_IPV6 = "deaf to questions for IPv6"


class NameServer:
    """Answers with what stands in `addresses`, in the `manner` that it is told."""

    def __init__(self, at: str = "127.0.0.1") -> None:
        self.addresses: dict[str, str] = {}
        self.manner = Manner.WELL
        self.questions: list[str] = []
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.bind((at, _PORT))
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def close(self) -> None:
        # An empty question is the last one.
        self._socket.sendto(b"", self._socket.getsockname())
        self._thread.join()
        self._socket.close()

    def is_well(self, name: str, seconds: float = 1.0) -> bool:
        """Whether it answers both kinds of questions in time, asked as any host would."""
        host = self._socket.getsockname()[0]
        return all(_is_answered(host, name, kind, seconds) for kind in (A, AAAA))

    def _run(self) -> None:
        while True:
            question, client = self._socket.recvfrom(_PACKET_BYTES_MAX)
            if not question:
                return
            # In a busy process, starting a thread takes so long that the socket would overflow.
            arguments = question, client, self.manner
            if arguments[-1] is Manner.SLOW:
                threading.Thread(target=self._answer, args=arguments, daemon=True).start()
            else:
                self._answer(*arguments)

    def _answer(self, question: bytes, client: tuple[str, int], manner: Manner) -> None:
        labels, at = [], struct.calcsize(_HEADER)
        while question[at]:
            labels.append(question[at + 1:at + 1 + question[at]].decode())
            at += 1 + question[at]
        kind = struct.unpack(">H", question[at + 1:at + 3])[0]
        name = ".".join(labels)
        self.questions.append(name)
        if manner is Manner.SILENT or (manner is Manner.DEAF_TO_IPV6 and kind == AAAA):
            return
        if manner is Manner.SLOW:
            time.sleep(_SLOW_SECONDS)
        address = self.addresses.get(name)
        records = b""
        if manner is Manner.REFUSING:
            flags = _ANSWER | _REFUSED
        elif address is None:
            flags = _ANSWER | _UNKNOWN
        else:
            flags = _ANSWER
            if kind == A:
                # The name is the question's; class IN, a minute, four bytes.
                records = struct.pack(">HHHIH", 0xc00c, A, 1, 60, 4) + socket.inet_aton(address)
        header = question[:2] + struct.pack(">HHHHH", flags, 1, 1 if records else 0, 0, 0)
        with contextlib.suppress(OSError):  # the server was closed meanwhile
            self._socket.sendto(header + question[12:at + 5] + records, client)


def _is_answered(server: str, name: str, kind: int, seconds: float) -> bool:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    header = struct.pack(_HEADER, 1, 0x0100, 1, 0, 0, 0)
    question = header + labels + struct.pack(">BHH", 0, kind, 1)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asker:
        asker.settimeout(seconds)
        asker.connect((server, _PORT))
        asker.send(question)
        try:
            answer = asker.recv(_PACKET_BYTES_MAX)
        except OSError:
            return False
    return answer[3] & 15 == 0
