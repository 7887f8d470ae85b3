"""A client's settings, from its arguments or else from the CLI's environment variables."""

import os
import re
from collections.abc import Iterable

from ._errors import InvalidRequest
from ._login import Credentials, Login
from ._timing import Duration, seconds
from ._values import expect

_ENDPOINT = re.compile(r"(?:https?://)?([\w.-]+|\[[\w:.%]+\])(?::([0-9]{1,5}))?/?", re.IGNORECASE)
_UNITS = {"ms": 1e-3, "s": 1, "m": 60, "h": 3600}


def _parse_endpoint(text: str) -> str:
    match = _ENDPOINT.fullmatch(text)
    if not match or not 0 < int(match[2] or 6170) < 65536:
        raise InvalidRequest(f"endpoint {text!r}: expected host:port, with an IPv6 address in "
                             "brackets and commas between endpoints")
    return f"{match[1]}:{match[2] or 6170}"


def _timeout_of_environment() -> float:
    text = os.getenv("FLOTILLA_TIMEOUT", "").strip() or "5s"
    if not (match := re.fullmatch("([0-9]+) ?(ms|s|m|h)", text)):
        raise InvalidRequest(f"FLOTILLA_TIMEOUT={text}: expected a time such as 500ms or 10s")
    return int(match[1]) * _UNITS[match[2]]


class Settings:
    def __init__(self, endpoints: str | Iterable[str] | None, credentials: Credentials | None,
                 timeout: Duration | None, zone: str | None) -> None:
        if endpoints is None:
            endpoints = os.getenv("FLOTILLA_ENDPOINTS") or "localhost:6170"
        text = endpoints if isinstance(endpoints, str) else ",".join(endpoints)
        if "@" in text:  # The other errors quote the endpoint.
            raise InvalidRequest("an endpoint must not have a user or a password; use Credentials")
        parts = [part.strip() for part in re.split("[,\n]", text.removeprefix("\ufeff"))]
        self.endpoints = [_parse_endpoint(part) for part in parts if part]
        if not self.endpoints:
            raise InvalidRequest("the list of endpoints is empty")
        self.timeout = seconds("timeout", _timeout_of_environment() if timeout is None else timeout)
        self.zone = os.getenv("FLOTILLA_ZONE", "").strip() if zone is None else zone
        self.login = Login(expect(Credentials, credentials or Credentials.from_environment()))
        if "https://" in text.lower() and not self.login.identity.tls:
            raise InvalidRequest("an https endpoint needs a CA to verify the nodes; set "
                                 "FLOTILLA_CERTS or FLOTILLA_CA_FILE")
        for endpoint in self.endpoints:
            self.login.warn_if_exposed(endpoint)
