"""What watches, leases and locks have in common: they stay open until somebody ends them."""

import abc
import functools
from collections.abc import Callable, Coroutine, Generator
from typing import Any, ParamSpec, Self, TypeVar


class Handle(abc.ABC):
    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: object, *_: object) -> None:
        self._abandon()

    @abc.abstractmethod
    def _abandon(self) -> None:
        """Ends the handle without waiting. It may have ended already."""


H = TypeVar("H", bound=Handle)
P = ParamSpec("P")


class Opening(Coroutine[Any, Any, H]):
    """A coroutine that returns a handle. Use it with either `await` or `async with`."""

    def __init__(self, coroutine: Coroutine[Any, Any, H]) -> None:
        self._coroutine = coroutine

    def __await__(self) -> Generator[Any, None, H]:
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *error: Any, **_: Any) -> Any:
        return self._coroutine.throw(*error)

    def close(self) -> None:
        self._coroutine.close()

    async def __aenter__(self) -> H:
        self._handle = await self._coroutine
        return self._handle

    async def __aexit__(self, *error: object) -> None:
        await self._handle.__aexit__(*error)


def opens(method: Callable[P, Coroutine[Any, Any, H]]) -> Callable[P, Opening[H]]:
    @functools.wraps(method)
    def call(*args: P.args, **kwargs: P.kwargs) -> Opening[H]:
        return Opening(method(*args, **kwargs))
    return call
