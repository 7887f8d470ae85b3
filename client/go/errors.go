package flotilla

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"flotilla/internal/wire"
)

// A Reason is the stable name of a kind of failure. Test for one with [errors.Is].
// The cluster has further reasons, which error.proto lists.
type Reason string

func (r Reason) Error() string { return "flotilla: " + string(r) }

// The reasons that programs most often handle.
const (
	ErrNotFound         Reason = "KEY_NOT_FOUND"     // the key is absent
	ErrConditionFailed  Reason = "CONDITION_FAILED"  // a condition is false
	ErrConflict         Reason = "CONFLICT"          // Transact lost every race for its keys
	ErrTxnConflict      Reason = "TXN_CONFLICT"      // other transactions kept the keys locked
	ErrNotANumber       Reason = "NOT_A_NUMBER"      // an increment found no decimal integer
	ErrNumberOverflow   Reason = "NUMBER_OVERFLOW"   // an increment would exceed 64 bits
	ErrValueTooLarge    Reason = "VALUE_TOO_LARGE"   // an append or a result exceeds its limit
	ErrInvalidRequest   Reason = "INVALID_REQUEST"   // an argument or a setting is wrong
	ErrUnsupported      Reason = "UNSUPPORTED"       // the cluster needs an upgrade
	ErrUnreachable      Reason = "UNREACHABLE"       // no node answered
	ErrHandshakeFailed  Reason = "HANDSHAKE_FAILED"  // the TLS settings do not match the cluster's
	ErrUnauthenticated  Reason = "UNAUTHENTICATED"   // the login is missing, wrong or expired
	ErrPermissionDenied Reason = "PERMISSION_DENIED" // the user lacks a permission
	ErrOverloaded       Reason = "OVERLOADED"        // a queue is full
	ErrRateLimited      Reason = "RATE_LIMITED"      // the user exceeds a rate limit
	ErrQuotaExceeded    Reason = "QUOTA_EXCEEDED"    // the user exceeds another limit
	ErrDiskFull         Reason = "DISK_FULL"         // the leader's disk is full
	ErrSessionUnknown   Reason = "SESSION_UNKNOWN"   // a write's result was lost with its session
	ErrSnapshotLost     Reason = "SNAPSHOT_LOST"     // a snapshot scan must start again
	ErrCompacted        Reason = "COMPACTED"         // the changes after a cursor are gone
	ErrLeaseNotFound    Reason = "LEASE_NOT_FOUND"   // the cluster does not have the lease
	ErrLeaseLost        Reason = "LEASE_LOST"        // a lease or lock can no longer be relied on
	ErrLockHeld         Reason = "LOCK_HELD"         // someone else holds the lock
	ErrNotALock         Reason = "NOT_A_LOCK"        // the lock's key has neither a lease nor a TTL
	ErrClosed           Reason = "CLIENT_CLOSED"     // the client was closed

	errDeadline  Reason = "DEADLINE_EXCEEDED"
	errCancelled Reason = "CANCELLED"
)

// ErrMaybeApplied matches every failed write whose [Outcome] is not [NotApplied].
// Repeating such a write may apply it twice.
var ErrMaybeApplied = errors.New("flotilla: the write may have been applied")

// An Outcome says what became of a failed write, over all its attempts.
type Outcome int

const (
	NotApplied Outcome = iota // it has had no effect, and never will; also for all reads
	Unknown                   // it may have been applied, or may still be
	Applied                   // it was applied, but its result was lost
)

// Error is the type of the package's errors. If a call ran out of time or was cancelled, the error
// describes the last failed attempt, and also matches the context's error.
type Error struct {
	Code       codes.Code
	Reason     Reason
	Outcome    Outcome
	Message    string
	RetryAfter time.Duration // the delay that the cluster asks for, if any
	cause      error
	// The shard has no room for the session's results, which a few large ones can cause.
	isSessionFull bool
}

func (e *Error) Error() string {
	text := fmt.Sprintf("%v: %s", e.Reason, e.Message)
	if e.cause != nil {
		text += ": " + e.cause.Error()
	}
	switch e.Outcome {
	case Unknown:
		text += " (the write may have been applied)"
	case Applied:
		text += " (the write was applied)"
	}
	return text
}

// Is matches the error's reason, and [ErrMaybeApplied].
func (e *Error) Is(target error) bool {
	return target == e.Reason || target == ErrMaybeApplied && e.Outcome != NotApplied
}

func (e *Error) Unwrap() error { return e.cause }

func newError(code codes.Code, reason Reason, format string, args ...any) *Error {
	return &Error{Code: code, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func invalid(format string, args ...any) *Error {
	return newError(codes.InvalidArgument, ErrInvalidRequest, format, args...)
}

func unreachable(format string, args ...any) *Error {
	return newError(codes.Unavailable, ErrUnreachable, format, args...)
}

func notFound(key string) *Error {
	return newError(codes.NotFound, ErrNotFound, "there is no key %q", key)
}

func conditionFailed() *Error {
	return newError(codes.FailedPrecondition, ErrConditionFailed, "a condition is false")
}

func clientClosed() *Error { return newError(codes.Canceled, ErrClosed, "the client is closed") }

// interrupted is the error of a call that a context's error has ended. last may be nil.
func interrupted(cause error, last *Error) *Error {
	switch {
	case last != nil:
		return last.withCause(cause)
	case cause == context.Canceled:
		return newError(codes.Canceled, errCancelled, "the call was ended").withCause(cause)
	}
	return newError(codes.DeadlineExceeded, errDeadline, "no answer came in time").withCause(cause)
}

// withCause and withOutcome make copies, because many calls share the error of a connection.
func (e *Error) withCause(cause error) *Error {
	changed := *e
	changed.cause = cause
	return &changed
}

func (e *Error) withOutcome(outcome Outcome) *Error {
	changed := *e
	changed.Outcome = outcome
	// A conflict promises that nothing was applied, so it cannot stand for a write of which another
	// attempt or page may have been. The client retries conflicts until the call's context ends.
	if e.Reason == ErrTxnConflict && outcome != NotApplied {
		ended := interrupted(e.cause, nil)
		changed.Code, changed.Reason = ended.Code, ended.Reason
	}
	return &changed
}

// blamesNode reports whether another node may do better. A node that times out may be cut off.
func (e *Error) blamesNode() bool {
	return e.Code == codes.Unavailable || e.Reason == errDeadline || e.Reason == "REPLICA_FAILED"
}

func (e *Error) isTransient() bool {
	if e.Reason == ErrDiskFull || e.Reason == ErrQuotaExceeded || e.Reason == ErrHandshakeFailed {
		return false
	}
	return e.blamesNode() || e.Code == codes.ResourceExhausted || e.Code == codes.Aborted ||
		e.Code == codes.DeadlineExceeded
}

// isResult reports whether a write ran and failed, which settles its earlier attempts too.
func (e *Error) isResult() bool {
	return e.Reason == ErrNotANumber || e.Reason == ErrNumberOverflow || e.Reason == ErrValueTooLarge
}

// Only this text of gRPC tells a node's --max-message-size.
var messageLimit = regexp.MustCompile(`Received message larger than max \(\d+ vs\. (\d+)\)`)

// ofRequest returns what the failure of a stream means for a request of this size. Repeating one
// that the node cannot receive would only end the next stream too.
func (e *Error) ofRequest(size int) *Error {
	// A request that comes this close to the limit is also far above --max-command-size.
	const headerBytes = 1 << 10
	if match := messageLimit.FindStringSubmatch(e.Message); match != nil {
		if limit, _ := strconv.Atoi(match[1]); size+headerBytes > limit {
			return invalid("the request has %d bytes, and --max-message-size is %d", size, limit)
		}
	}
	return e
}

func decodeError(w *wire.Error) *Error {
	reason := Reason(strings.TrimPrefix(w.Reason.String(), "REASON_"))
	e := &Error{Code: codes.Code(w.Code), Reason: reason, Outcome: Unknown, Message: w.Message,
		RetryAfter: duration(uint64(w.RetryAfterMs)), isSessionFull: w.SessionFull}
	switch w.Outcome {
	case wire.Outcome_OUTCOME_NOT_APPLIED:
		e.Outcome = NotApplied
	case wire.Outcome_OUTCOME_APPLIED:
		e.Outcome = Applied
	}
	if w.FailedOperation != nil {
		e.Message += fmt.Sprintf(" (operation %d)", *w.FailedOperation)
	}
	return e
}

// decodeStatus converts the error of a gRPC call or stream.
func decodeStatus(address string, err error) *Error {
	s := status.Convert(err)
	for _, detail := range s.Proto().GetDetails() {
		var w wire.Error
		isOurs := strings.HasSuffix(detail.TypeUrl, "/flotilla.v1.Error")
		if isOurs && proto.Unmarshal(detail.Value, &w) == nil {
			return decodeError(&w).withOutcome(NotApplied)
		}
	}
	e := unreachable("%s: %s", address, s.Message())
	switch {
	case s.Code() == codes.Unauthenticated:
		e.Code, e.Reason = s.Code(), ErrUnauthenticated
	case s.Code() == codes.Unimplemented:
		e.Message += "; is this the client port of a current release?"
	// gRPC keeps only the text of a connection's error.
	case strings.Contains(s.Message(), "handshake failed: tls: "),
		strings.Contains(s.Message(), "preface: remote error: tls: "):
		e.Reason = ErrHandshakeFailed
	case strings.Contains(s.Message(), "server preface"):
		e.Message += "; the node may require TLS (FLOTILLA_CERTS) or a client certificate"
	}
	return e
}
