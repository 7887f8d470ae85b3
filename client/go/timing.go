package flotilla

import (
	"context"
	"math"
	"math/rand/v2"
	"time"
)

// never is a time of clock that is not reached, and that can be added to without overflow.
const never = time.Duration(math.MaxInt64 / 2)

var processStart = time.Now()

// clock returns a monotonic time that fits an atomic integer.
func clock() time.Duration { return time.Since(processStart) }

// deadlineOf returns the context's deadline as a time of clock, or else the end of the timeout.
func deadlineOf(ctx context.Context, timeout time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(deadline.Sub(processStart), never)
	}
	return clock() + min(timeout, never)
}

func duration(ms uint64) time.Duration {
	return time.Duration(min(ms, uint64(never.Milliseconds()))) * time.Millisecond
}

// milliseconds rounds up, because a TTL of 0 would mean that the key never expires.
func milliseconds(d time.Duration) uint64 { return (uint64(d) + 999_999) / 1_000_000 }

func backoff(failures int, first, longest time.Duration) time.Duration {
	d := min(first<<min(failures, 16), longest)
	return d/2 + rand.N(d/2)
}

// sleep reports false if the context ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// await waits for a signal, and reports false if the context ends first.
func await(ctx context.Context, wake <-chan struct{}) bool {
	select {
	case <-ctx.Done():
		return false
	case <-wake:
		return true
	}
}

// signal wakes the reader of a channel that has room for one element.
func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
