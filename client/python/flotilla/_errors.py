"""The library's exceptions, and how the errors of nodes and of gRPC become them."""

import base64
import contextlib
import enum
import urllib.parse
from typing import Any

from ._codec import decode
from ._schema import REASONS


class Outcome(enum.Enum):
    """What became of a failed call, with all its attempts."""

    NOT_APPLIED = 1
    APPLIED = 2
    UNKNOWN = 3


class FlotillaError(Exception):
    """The base of all errors. `reason` is a stable name, such as "NOT_A_NUMBER"."""

    reason = "INTERNAL"
    # In seconds, if the node has advised a delay.
    retry_after = 0.0
    # The index of the operation that made a batch or transaction fail.
    failed_operation: int | None = None
    # Whether the session had no room for the result of the write.
    session_full = False

    def __init__(self, message: str, reason: str = "",
                 outcome: Outcome = Outcome.NOT_APPLIED) -> None:
        super().__init__(message)
        self.message, self.reason, self.outcome = message, reason or self.reason, outcome

    def __str__(self) -> str:
        return f"{self.message} ({self.reason}, outcome {self.outcome.name})"


class InvalidRequest(FlotillaError, ValueError):
    """An argument or a setting is wrong, or exceeds a limit."""
    reason = "INVALID_REQUEST"


class Unavailable(FlotillaError):
    """No node served the call before its timeout."""
    reason = "UNREACHABLE"


class ResourceExhausted(FlotillaError):
    """A disk is full, a quota is used up, or an overload or rate limit outlasted the timeout."""
    reason = "OVERLOADED"


class Unauthenticated(FlotillaError):
    """The credentials are missing, wrong, expired or revoked."""
    reason = "UNAUTHENTICATED"


class PermissionDenied(FlotillaError):
    """The user lacks the right to a key."""
    reason = "PERMISSION_DENIED"


class Unsupported(FlotillaError):
    """The call needs a newer release or cluster version."""
    reason = "UNSUPPORTED"


class Conflict(FlotillaError):
    """Other transactions changed or locked the keys until the timeout."""
    reason = "CONFLICT"


class ConditionFailed(FlotillaError):
    """A condition given to Tx.require is false."""
    reason = "CONDITION_FAILED"


class SnapshotLost(FlotillaError):
    """The snapshot of a scan is gone. Start the scan again."""
    reason = "SNAPSHOT_LOST"


class Compacted(FlotillaError):
    """The changes after a watch's cursor are no longer stored."""
    reason = "COMPACTED"


class LeaseLost(FlotillaError):
    """A lease, lock or leadership has ended, or may have ended."""
    reason = "LEASE_LOST"


class LockHeld(FlotillaError):
    """Someone else held the lock until the wait ended."""
    reason = "LOCK_HELD"


class ClientClosed(FlotillaError):
    """The client or the handle is closed, or cannot be used in this process."""
    reason = "CLIENT_CLOSED"


_CODES = dict(enumerate("""
    OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS
    PERMISSION_DENIED RESOURCE_EXHAUSTED FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED
    INTERNAL UNAVAILABLE DATA_LOSS UNAUTHENTICATED""".split()))
_BY_HTTP_STATUS: dict[str, type[FlotillaError]] = {"401": Unauthenticated, "403": PermissionDenied}
_BY_REASON: dict[str, type[FlotillaError]] = {
    "TXN_CONFLICT": Conflict, "SNAPSHOT_LOST": SnapshotLost, "COMPACTED": Compacted,
    "LEASE_NOT_FOUND": LeaseLost, "UNSUPPORTED": Unsupported, "REPLICA_FAILED": Unavailable,
    "WRONG_SHARD": Unavailable}
_BY_CODE: dict[str, type[FlotillaError]] = {
    "INVALID_ARGUMENT": InvalidRequest, "UNAVAILABLE": Unavailable, "ABORTED": Unavailable,
    "DEADLINE_EXCEEDED": Unavailable, "RESOURCE_EXHAUSTED": ResourceExhausted,
    "UNAUTHENTICATED": Unauthenticated, "PERMISSION_DENIED": PermissionDenied,
    "UNIMPLEMENTED": Unsupported}


def is_transient(error: FlotillaError) -> bool:
    return (isinstance(error, (Unavailable, ResourceExhausted, Conflict))
            and error.reason not in ("DISK_FULL", "QUOTA_EXCEEDED"))


def with_outcome(error: FlotillaError, outcome: Outcome) -> FlotillaError:
    """A conflict promises that nothing was applied, so it cannot explain any other outcome."""
    if isinstance(error, Conflict) and outcome is not Outcome.NOT_APPLIED:
        return Unavailable(error.message, "DEADLINE_EXCEEDED", outcome)
    error.outcome = outcome
    return error


def from_node(details: Any) -> FlotillaError:
    """Takes a flotilla.v1.Error. A reason of a later release is handled by its code."""
    reason = REASONS.get(details.reason, f"REASON_{details.reason}")
    kind = _BY_REASON.get(reason, _BY_CODE.get(_CODES.get(details.code, ""), FlotillaError))
    outcome = next((each for each in Outcome if each.value == details.outcome), Outcome.UNKNOWN)
    error = kind(details.message, reason, outcome)
    error.retry_after = details.retry_after_ms / 1000
    error.failed_operation = details.failed_operation
    error.session_full = details.session_full
    return error


def from_headers(address: str, headers: dict[str, str]) -> FlotillaError:
    """Takes the headers that have ended a stream."""
    with contextlib.suppress(LookupError, ValueError):
        status = base64.b64decode(headers["grpc-status-details-bin"] + "==")
        for detail in decode("google.rpc.Status", status).details:
            if detail.type_url.endswith("/flotilla.v1.Error"):
                return from_node(decode("Error", detail.value))
    if (http := headers.get(":status", "200")) != "200" and "grpc-status" not in headers:
        return _BY_HTTP_STATUS.get(http, Unavailable)(f"{address}: HTTP status {http}")
    if (code := _CODES.get(int(headers.get("grpc-status", 0)), "UNKNOWN")) == "OK":
        return Unavailable(f"{address} closed the connection")
    # Without details, UNIMPLEMENTED comes from a wrong port or a proxy that has lost its route.
    kind = _BY_CODE.get("UNAVAILABLE" if code == "UNIMPLEMENTED" else code, Unavailable)
    return kind(f"{address}: {urllib.parse.unquote(headers.get('grpc-message', code))}")
