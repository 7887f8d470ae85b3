package flotilla

import (
	"cmp"
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"

	"flotilla/internal/wire"
)

// A waiter asks again after this time, and keeps its place in the queue.
const lockWait = 2 * time.Second

// LockOptions configure a lock.
type LockOptions struct {
	TTL   time.Duration // how long the lock outlasts a dead holder; 10 seconds by default
	Value []byte        // the value of the lock's key, such as the holder's name
}

// A Lock is a key under a lease, with one holder at a time. [Lease.Context] and [Lease.Err] report
// its loss. A holder can stall at any point, so protect writes with [Lock.Fence] as well.
type Lock struct {
	*Lease
	token uint64
}

// Token returns the fencing token, which is higher than that of every earlier holder.
func (l *Lock) Token() uint64 { return l.token }

// Fence returns a condition that is true only while this holder has the lock.
func (l *Lock) Fence() Condition { return CreatedVersion(l.key, l.token) }

// Unlock frees the lock by revoking its lease.
func (l *Lock) Unlock(ctx context.Context) error { return l.Revoke(ctx) }

// TryLock takes a lock if it is free, and otherwise fails with [ErrLockHeld].
func (c *Client) TryLock(ctx context.Context, key string, options LockOptions) (*Lock, error) {
	return (&candidate{client: c, key: key, options: options}).acquire(ctx)
}

// Lock waits for a lock until ctx ends. The error then also matches [ErrLockHeld] if another holder
// was in the way. Locks are not reentrant, and outlast ctx.
func (c *Client) Lock(ctx context.Context, key string, options LockOptions) (*Lock, error) {
	waiter := candidate{client: c, key: key, options: options, waits: true}
	r := c.retrier(ctx)
	r.deadline = deadlineOf(ctx, never)
	for {
		lock, err := waiter.acquire(ctx)
		failure, ok := errors.AsType[*Error](err)
		// A waiter that has reached the cluster outlasts outages, and the loss of its lease.
		if !ok || !waiter.hadLease || !failure.isTransient() && ctx.Err() == nil {
			return lock, err
		}
		if err := r.backOff(cmp.Or(waiter.held, failure)); err != nil {
			return nil, err
		}
	}
}

type candidate struct {
	client   *Client
	key      string
	options  LockOptions
	waits    bool
	hadLease bool
	held     *Error // names the last holder that was in the way
}

// acquire asks for the lock under one new lease.
func (c *candidate) acquire(ctx context.Context) (*Lock, error) {
	lease, err := c.client.Grant(ctx, c.key, cmp.Or(c.options.TTL, 10*time.Second))
	if err != nil {
		return nil, err
	}
	c.hadLease = true
	token, err := c.ask(ctx, lease)
	if err != nil {
		// A request that is still under way could otherwise take the lock for a whole TTL.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		_ = lease.Revoke(ctx)
		return nil, err
	}
	lock := &Lock{lease, token}
	lease.mu.Lock()
	defer lease.mu.Unlock()
	lease.fence = lock.Fence()
	return lock, nil
}

func (c *candidate) ask(ctx context.Context, lease *Lease) (token uint64, err error) {
	// The first request does not wait, so that the error of a short wait can name the holder.
	message := &wire.LockRequest{LeaseId: lease.id, Key: []byte(c.key), Value: c.options.Value}
	for {
		began, wait := time.Now(), duration(uint64(message.WaitMs))
		r := c.client.retrier(ctx)
		r.deadline += wait
		result, failure := r.do(request{name: "lock", key: c.key, message: message, urgent: true,
			patience: wait + firstPatience})
		if failure != nil {
			if failure.Reason != ErrLeaseNotFound {
				return 0, failure
			}
			lease.endIfGone(failure)
		}
		// The answer may have waited while the process was paused, and the lock may have moved on.
		if err := lease.Err(); err != nil {
			return 0, err
		}
		answer := result.GetLock()
		if answer.GetAcquired() {
			return answer.FencingToken, nil
		}
		if c.held = c.refusal(answer); !c.waits || c.held.Reason == ErrNotALock {
			return 0, c.held
		}
		if wait > 0 {
			// A node that cannot queue the request answers at once.
			sleep(ctx, 20*time.Millisecond-time.Since(began))
		}
		message.WaitMs = uint32(lockWait.Milliseconds())
	}
}

func (c *candidate) refusal(answer *wire.LockResponse) *Error {
	holder := answer.GetHolder()
	switch {
	case holder == nil:
		return newError(codes.Aborted, ErrLockHeld, "another caller has %q, or waits for it", c.key)
	case !holder.IsLeased && holder.ExpireTimeMs == 0:
		return newError(codes.FailedPrecondition, ErrNotALock,
			"%q is an ordinary key: it has no lease, and stays until it is deleted", c.key)
	}
	who := "another caller"
	if answer.HolderUser != "" {
		who = "user " + answer.HolderUser
	}
	return newError(codes.Aborted, ErrLockHeld, "%s holds %q with token %d and value %q",
		who, c.key, holder.CreatedVersion, holder.Value)
}
