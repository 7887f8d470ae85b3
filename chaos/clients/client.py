"""What every client does, however it speaks to the store."""

from __future__ import annotations

from typing import Protocol

from chaos.calls import Call, Reply

# A list is text: its elements, with this behind each. Accounts and members of a set are keys.
LIST_END = ","
# Of a call, all its tries together.
PATIENCE_SECONDS = 5.0


class Client(Protocol):
    """Does one call at a time."""

    def perform(self, call: Call) -> Reply:
        """Never raises for what the store does; whatever it does not understand is an info."""

    def close(self) -> None:
        """Nothing is under way then."""


def elements_of(text: str | None) -> list[str]:
    return (text or "").split(LIST_END)[:-1]


def account_key(tag: str, account: str) -> str:
    return f"{{{tag}}}/{account}"


def account_of(key: str) -> str:
    return key.partition("}/")[2]
