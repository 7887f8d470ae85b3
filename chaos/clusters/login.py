"""How a user reaches a cluster that requires TLS."""

from __future__ import annotations

import dataclasses
import functools
import pathlib
import ssl


@dataclasses.dataclass(frozen=True)
class Login:
    """A user whose certificate `flotilla cert` has written to `certs`."""

    certs: pathlib.Path
    user: str

    @property
    def files(self) -> tuple[pathlib.Path, pathlib.Path, pathlib.Path]:
        """The CA's certificate, the user's key and the user's certificate."""
        return (self.certs / "ca.crt", self.certs / f"client-{self.user}.key",
                self.certs / f"client-{self.user}.crt")

    @functools.cached_property
    def context(self) -> ssl.SSLContext:
        ca, key, certificate = self.files
        context = ssl.create_default_context(cafile=ca)
        context.load_cert_chain(certificate, key)
        return context

    def command(self, program: pathlib.Path) -> list[str]:
        """Runs a program that uses the client library as this user."""
        return ["env", f"FLOTILLA_CERTS={self.certs}", f"FLOTILLA_USER={self.user}", str(program)]
