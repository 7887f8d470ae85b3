"""The Python client of Flotilla. Use Client, or AsyncClient with asyncio."""

import pkgutil

from ._async_client import AsyncClient
from ._client import Client, Leadership, Lease, Lock, Tx, Watch
from ._errors import (ClientClosed, Compacted, ConditionFailed, Conflict, FlotillaError,
                      InvalidRequest, LeaseLost, LockHeld, Outcome, PermissionDenied,
                      ResourceExhausted, SnapshotLost, Unauthenticated, Unavailable, Unsupported)
from ._leases import AsyncLeadership, AsyncLease, AsyncLock
from ._login import Credentials
from ._transact import AsyncTx
from ._values import Condition, Entry, Op, OpResult, SwapResult, TxnResult
from ._watches import AsyncWatch, Event, EventType, Leader, WatchBatch

# Programs may have stubs from protoc in a directory flotilla/v1, which this package would hide.
__path__ = pkgutil.extend_path(__path__, __name__)

__all__ = [
    "AsyncClient", "AsyncLeadership", "AsyncLease", "AsyncLock", "AsyncTx", "AsyncWatch", "Client",
    "ClientClosed", "Compacted", "Condition", "ConditionFailed", "Conflict", "Credentials", "Entry",
    "Event", "EventType", "FlotillaError", "InvalidRequest", "Leader", "Leadership", "Lease",
    "LeaseLost", "Lock", "LockHeld", "Op", "OpResult", "Outcome", "PermissionDenied",
    "ResourceExhausted", "SnapshotLost", "SwapResult", "Tx", "TxnResult", "Unauthenticated",
    "Unavailable", "Unsupported", "Watch", "WatchBatch",
]
