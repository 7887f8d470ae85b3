"""Keeps the caller's settings away from the nodes and clients that a test or demo starts."""

import os

# These configure the tests, and no node or client reads them.
_KEPT = ("FLOTILLA_BUILD_DIR", "FLOTILLA_PICTURES", "FLOTILLA_TAG", "FLOTILLA_UPDATE_GOLDEN")
_proxies: dict[str, str] = {}


def isolate() -> None:
    """Removes Flotilla's variables, and the proxies that would otherwise get loopback traffic."""
    for name in list(os.environ):
        if name.lower().endswith("_proxy"):
            _proxies[name] = os.environ.pop(name)
        elif name.startswith("FLOTILLA_") and name not in _KEPT:
            del os.environ[name]


def for_downloads() -> dict[str, str]:
    return os.environ | _proxies
