package flotilla

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	"flotilla/internal/wire"
)

// A Lease deletes its keys when it ends. The client renews it until it is revoked, abandoned or
// lost. Its methods are safe for concurrent use.
type Lease struct {
	client *Client
	id     []byte
	key    string
	ttl    time.Duration
	ctx    context.Context
	end    context.CancelCauseFunc

	cluster uint64 // the id of the one that granted it

	mu        sync.Mutex
	renewedAt time.Time // when the last successful renewal was sent
	fence     Condition // a lock's renewals also check its key
}

// Grant creates a lease for keys in the hash slot of key. The TTL is from a second to a day.
// The lease outlasts ctx.
func (c *Client) Grant(ctx context.Context, key string, ttl time.Duration) (*Lease, error) {
	if ttl < time.Second || ttl > 24*time.Hour {
		return nil, invalid("the TTL of a lease must be from 1s to 24h, not %v", ttl)
	}
	r := c.retrier(ctx)
	for {
		l := &Lease{client: c, key: key, ttl: ttl, renewedAt: time.Now()}
		// It needs no session: if an attempt leaves a lease behind, that has no keys and runs out.
		result, err := r.do(request{name: "grant_lease", key: key, urgent: true,
			message: &wire.GrantLeaseRequest{Key: []byte(key), TtlMs: milliseconds(ttl)}})
		if err != nil {
			return nil, err
		}
		if l.age() > ttl/2 {
			r.last = leaseLost("granting the lease took more than half of its TTL")
			continue
		}
		l.id, l.cluster = result.GetGrantLease().GetLeaseId(), c.clusterID()
		l.ctx, l.end = context.WithCancelCause(context.Background())
		if !c.spawn(l.keepAlive) {
			return nil, clientClosed()
		}
		return l, nil
	}
}

// ID returns the id by which the cluster knows the lease.
func (l *Lease) ID() []byte { return slices.Clone(l.id) }

// Context returns a context that ends when the lease can no longer be relied on.
// Its [context.Cause] is that of [Lease.Err].
func (l *Lease) Context() context.Context { return l.ctx }

// Err returns nil while the lease is held, and from then on an error that matches [ErrLeaseLost].
// The lease counts as lost after nine tenths of its TTL without a renewal, which is before the
// cluster ends it. Err reads the clock, so it is right even just after a pause of the process.
func (l *Lease) Err() error {
	if l.timeLeft() <= 0 {
		l.end(leaseLost("the lease was not renewed in time"))
	}
	// A restored cluster has no leases, and gives their locks to others at once.
	if l.cluster != l.client.clusterID() {
		l.endIfGone(ErrLeaseNotFound)
	}
	return context.Cause(l.ctx)
}

// Put stores a key of the lease's hash slot, attaches it to the lease, and returns its version.
func (l *Lease) Put(ctx context.Context, key string, value []byte) (uint64, error) {
	if err := l.Err(); err != nil {
		return 0, err
	}
	result, err := l.client.write(ctx, "lease_put", key,
		&wire.LeasePutRequest{LeaseId: l.id, Key: []byte(key), Value: value})
	l.endIfGone(err)
	return result.GetLeasePut().GetVersion(), err
}

// Revoke ends the lease and deletes its keys. It may be repeated. If it fails, the lease runs out.
func (l *Lease) Revoke(ctx context.Context) error {
	l.end(leaseLost("the holder has revoked the lease"))
	_, err := l.client.do(ctx, request{name: "revoke_lease", key: l.key, effect: idempotent, urgent: true,
		message: &wire.RevokeLeaseRequest{LeaseId: l.id}})
	return err
}

// Abandon stops the renewals, and leaves the lease to run out.
func (l *Lease) Abandon() { l.end(leaseLost("the holder has abandoned the lease")) }

// TimeToLive returns how long the lease with this id lasts without another renewal, or fails with
// [ErrLeaseNotFound].
func (c *Client) TimeToLive(ctx context.Context, id []byte) (time.Duration, error) {
	result, err := c.do(ctx, request{name: "get_lease", message: &wire.GetLeaseRequest{LeaseId: id}})
	return duration(result.GetGetLease().GetRemainingMs()), err
}

func leaseLost(why string) *Error { return newError(codes.Aborted, ErrLeaseLost, "%s", why) }

func (l *Lease) endIfGone(err error) {
	if errors.Is(err, ErrLeaseNotFound) {
		l.end(leaseLost("the cluster has ended the lease").withCause(ErrLeaseNotFound))
	}
}

// age also consults the wall clock, because Go's monotonic clock stops while a machine is suspended.
func (l *Lease) age() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(time.Since(l.renewedAt), time.Since(l.renewedAt.Round(0)))
}

func (l *Lease) timeLeft() time.Duration { return l.ttl*9/10 - l.age() }

func (l *Lease) keepAlive() {
	for l.Err() == nil {
		pause := l.ttl/3 - l.age()
		if pause <= 0 {
			l.renew()
			pause = l.ttl / 20
		}
		select {
		case <-time.After(min(pause, l.timeLeft(), time.Second)): // short, to notice a suspension
		case <-l.ctx.Done():
		case <-l.client.ctx.Done():
			l.end(leaseLost("the lease is no longer renewed").withCause(ErrClosed))
		}
	}
}

func (l *Lease) renew() {
	ctx, cancel := context.WithTimeout(l.ctx, l.timeLeft())
	defer cancel()
	l.mu.Lock()
	message := &wire.RenewLeaseRequest{LeaseId: l.id, Condition: l.fence.message}
	l.mu.Unlock()
	sentAt := time.Now()
	result, err := l.client.do(ctx, request{name: "renew_lease", key: l.key, message: message, urgent: true,
		patience: min(firstPatience, l.ttl/6)})
	switch {
	case err != nil && l.timeLeft() <= 0:
		l.end(leaseLost("the lease was not renewed in time").withCause(err))
	case err != nil:
		l.endIfGone(err)
	case !result.GetRenewLease().GetSucceeded():
		l.end(leaseLost("the lock's key was deleted or overwritten"))
	case l.Err() == nil: // a loss is final
		l.mu.Lock()
		l.renewedAt = sentAt
		l.mu.Unlock()
	}
}
