"""Certificates, passwords and tokens, and their renewal from files."""

from __future__ import annotations

import base64
import codecs
import contextlib
import dataclasses
import io
import ipaddress
import os
import re
import ssl
import warnings
from typing import NamedTuple

from ._errors import InvalidRequest
from ._tls import tls_context

Path = str | os.PathLike[str]
_FILE_BYTES_MAX = 4 << 20
_TLS_FIELDS = ("certs", "ca_file", "cert_file", "key_file")


@dataclasses.dataclass(frozen=True, kw_only=True)
class Credentials:
    """The fields are the CLI's options of the same names. A TLS file may be given as PEM text.

    Credentials with only a login take the TLS files from the environment.
    """

    certs: Path | None = None
    ca_file: Path | None = None
    cert_file: Path | None = dataclasses.field(default=None, repr=False)
    key_file: Path | None = dataclasses.field(default=None, repr=False)
    user: str | None = None
    password: str | None = dataclasses.field(default=None, repr=False)
    password_file: Path | None = None
    token: str | None = dataclasses.field(default=None, repr=False)
    token_file: Path | None = None

    @staticmethod
    def from_environment() -> Credentials:
        # A variable that is filled from a file often keeps that file's last line end.
        return Credentials(**{
            name: os.getenv(f"FLOTILLA_{name.upper()}", "").rstrip("\r\n") or None
            for name in ("certs", "ca_file", "cert_file", "key_file", "user", "password", "token")})


@dataclasses.dataclass(frozen=True)
class Tls:
    pems: tuple[bytes, ...] = dataclasses.field(repr=False)  # the CAs, and any key and certificate
    context: ssl.SSLContext = dataclasses.field(compare=False)


class Identity(NamedTuple):
    tls: Tls | None
    authorization: str


def _read(path: Path) -> bytes:
    try:
        # The builtin `open` is gone when the last finalizers of a program run.
        with io.open(path, "rb") as file:
            return file.read(_FILE_BYTES_MAX).removeprefix(codecs.BOM_UTF8)
    except OSError as error:
        raise InvalidRequest(f"cannot read {path}: {error.strerror}") from None


def _read_pem(source: Path, label: str) -> bytes:
    is_text = "-----BEGIN" in str(source)
    pem = str(source).encode() if is_text else _read(source)
    if not re.search(rf"-----END (RSA |EC )?{label}-----".encode(), pem) or b",ENCRYPTED" in pem:
        name = "the text" if is_text else source
        raise InvalidRequest(f"{name} holds no unencrypted {label.lower()} in PEM format")
    return pem


def _read_secret(path: Path | None, text: str | None) -> bytes:
    if not path:
        return (text or "").encode(errors="surrogateescape")
    line = re.split(b"[\r\n]", _read(path))[0]
    if not line or b"\0" in line:
        raise InvalidRequest(f"{path}: expected a password or token on the first line, in UTF-8")
    return line


def _completed(given: Credentials) -> Credentials:
    """A login of the environment must not replace a certificate that the program has named."""
    if given == Credentials() or any(getattr(given, name) for name in _TLS_FIELDS):
        return given
    environment = Credentials.from_environment()
    has_secret = given.password or given.password_file or given.token or given.token_file
    if not has_secret and given.user != environment.user:
        # The certificate would log in another user.
        environment = dataclasses.replace(environment, cert_file=None, key_file=None)
    return dataclasses.replace(given, **{name: getattr(environment, name) for name in _TLS_FIELDS})


def _is_loopback(address: str) -> bool:
    host = address.rpartition(":")[0].strip("[]").lower().removeprefix("::ffff:")
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host.rstrip(".").rpartition(".")[2] == "localhost"


class Login:
    def __init__(self, given: Credentials) -> None:
        self._given = given = _completed(given)
        self._has_warned = False
        ca, key, certificate = given.ca_file, given.key_file, given.cert_file
        if given.certs:
            ca = ca or os.path.join(given.certs, "ca.crt")
            stem = os.path.join(given.certs, f"client-{given.user}")
            if given.user and not certificate and os.path.exists(f"{stem}.crt"):
                key, certificate = key or f"{stem}.key", f"{stem}.crt"
        if (key or certificate) and not (ca and key and certificate):
            raise InvalidRequest("a client certificate needs cert_file and key_file, and also "
                                 "ca_file or certs")
        self._files = (ca, "CERTIFICATE"), (key, "PRIVATE KEY"), (certificate, "CERTIFICATE")
        self.identity = Identity(self._read_tls(None), self._read_authorization())
        if given.user and not (certificate or self.identity.authorization):
            raise InvalidRequest(f"user {given.user} needs a password, a token or a certificate")

    def warn_if_exposed(self, address: str) -> None:
        is_plain = self.identity.authorization and not self.identity.tls
        if is_plain and not self._has_warned and not _is_loopback(address):
            self._has_warned = True
            warnings.warn(f"the password or token travels to {address} in plain text; to use TLS, "
                          "set FLOTILLA_CERTS or FLOTILLA_CA_FILE")

    def reload_tls(self) -> None:
        # A renewal may be half done.
        with contextlib.suppress(InvalidRequest):
            self.identity = self.identity._replace(tls=self._read_tls(self.identity.tls))

    def renew(self, refused: Identity) -> bool:
        """Returns whether there are other credentials to try.

        A secret is kept until a node refuses it, so its file may hold the next one early.
        """
        if self.identity == refused:
            self.reload_tls()
            with contextlib.suppress(InvalidRequest):
                self.identity = self.identity._replace(authorization=self._read_authorization())
        return self.identity != refused

    def _read_tls(self, known: Tls | None) -> Tls | None:
        pems = tuple(_read_pem(source, label) for source, label in self._files if source)
        return known if pems == (known.pems if known else ()) else Tls(pems, tls_context(*pems))

    def _read_authorization(self) -> str:
        given = self._given
        if token := _read_secret(given.token_file, given.token):
            if not re.fullmatch(b"[!-~]+", token.strip()):
                raise InvalidRequest("the token is malformed")
            return "Bearer " + token.strip().decode()
        if password := _read_secret(given.password_file, given.password):
            if not given.user:
                raise InvalidRequest("a password needs a user")
            return "Basic " + base64.b64encode(given.user.encode() + b":" + password).decode()
        return ""
