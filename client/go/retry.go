package flotilla

import (
	"context"
	"time"
)

const (
	firstPatience = time.Second
	maxPatience   = 30 * time.Second
	timeoutStep   = 50 * time.Millisecond
)

// A retrier paces the attempts of one call or stream, and chooses their nodes.
type retrier struct {
	client   *Client
	ctx      context.Context
	deadline time.Duration // a time of clock
	patience time.Duration // for one attempt; it grows, since a disk or network may just be slow
	failures int
	last     *Error
}

func (c *Client) retrier(ctx context.Context) retrier {
	if !c.wasUsed.Load() {
		c.wasUsed.Store(true)
	}
	return retrier{client: c, ctx: ctx, deadline: deadlineOf(ctx, c.config.Timeout),
		patience: firstPatience}
}

// ended returns why there can be no further attempt, or nil.
func (r *retrier) ended(now time.Duration) *Error {
	switch {
	case r.client.ctx.Err() != nil:
		return clientClosed()
	case r.ctx.Err() != nil:
		return interrupted(r.ctx.Err(), r.last)
	case now >= r.deadline:
		return interrupted(context.DeadlineExceeded, r.last)
	}
	return nil
}

// wait returns after d or the event, or with an error when the call has ended.
func (r *retrier) wait(d time.Duration, event <-chan struct{}) *Error {
	select {
	case <-event:
	case <-r.ctx.Done():
	case <-r.client.ctx.Done():
	case <-time.After(min(d, r.deadline-clock())):
	}
	return r.ended(clock())
}

// link waits until a node is connected.
func (r *retrier) link(slot uint32, stale bool) (*link, *Error) {
	now := clock()
	err := r.ended(now)
	for ; err == nil; now = clock() {
		t := r.client.topology.Load()
		if l := t.choose(slot, stale, now); l != nil {
			return l, nil
		}
		var isFinal bool
		if r.last, isFinal = t.whyDisconnected(); isFinal {
			return nil, r.last
		}
		err = r.wait(never, t.replaced)
	}
	return nil, err
}

// backOff pauses after a transient failure.
func (r *retrier) backOff(failure *Error) *Error {
	if failure.blamesNode() {
		r.client.wantShardMap()
	}
	pause := max(failure.RetryAfter, backoff(r.failures, 4*time.Millisecond, 250*time.Millisecond))
	// An attempt that has no time for its answer would only make the outcome unknown.
	if r.failures > 0 && r.deadline-clock()-pause < timeoutStep {
		pause = never
	}
	r.last = failure
	r.failures++
	return r.wait(pause, nil)
}

func (r *retrier) growPatience() { r.patience = min(2*r.patience, maxPatience) }
