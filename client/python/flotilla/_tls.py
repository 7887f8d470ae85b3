"""TLS contexts from PEM data, which are safe to use in a process that forks."""

import contextlib
import io
import os
import ssl
import tempfile
from collections.abc import Iterator

from ._errors import InvalidRequest
from ._process import between_forks


class _Session(ssl.SSLObject):
    """OpenSSL takes global locks in these calls, while Python lets other threads run and fork."""

    do_handshake = between_forks(ssl.SSLObject.do_handshake)
    read = between_forks(ssl.SSLObject.read)
    write = between_forks(ssl.SSLObject.write)


@contextlib.contextmanager
def _as_file(data: bytes) -> Iterator[str]:
    """The ssl module reads keys only from files. On Linux, this one stays in memory."""
    if os.path.isdir("/proc/self/fd") and hasattr(os, "memfd_create"):
        with io.FileIO(os.memfd_create("flotilla"), "w") as file:
            file.write(data)
            yield f"/proc/self/fd/{file.fileno()}"
        return
    with tempfile.TemporaryDirectory() as directory:
        with io.FileIO(path := os.path.join(directory, "key"), "w") as file:
            file.write(data)
        yield path


@between_forks
def tls_context(authorities: bytes, *key_and_certificate: bytes) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.sslobject_class = _Session
    context.wrap_bio = between_forks(context.wrap_bio)  # type: ignore[assignment]
    # The CA file may hold an intermediate CA without its root.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.set_alpn_protocols(["h2"])
    try:
        context.load_verify_locations(cadata=authorities.decode("ascii", errors="ignore"))
        if key_and_certificate:
            with _as_file(b"\n".join(dict.fromkeys(reversed(key_and_certificate)))) as path:
                context.load_cert_chain(path, password="")
    except ssl.SSLError as error:
        raise InvalidRequest(f"the TLS files are damaged or do not match: {error}") from None
    return context
