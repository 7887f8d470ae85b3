//go:build cluster

package flotilla

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

func nextEvents(next func() (Changes, error)) Changes {
	for {
		if changes := must(next()); len(changes.Events) > 0 {
			return changes
		}
	}
}

func TestWatchResumesFromACursor(t *testing.T) {
	c := connect(t, Config{})
	cursor := must(pull(t, c.Watch(ctx, Key("color"), WatchOptions{}))()).Cursor
	version := must(c.Put(ctx, "color", []byte("blue")))
	watching, cancel := context.WithCancel(ctx)
	next := pull(t, c.Watch(watching, Key("color"), WatchOptions{Cursor: cursor}))
	equal(t, nextEvents(next).Events[0].Version, version)
	must(c.Delete(ctx, "color"))
	equal(t, nextEvents(next).Events[0].Type, EventDelete)
	cancel()
	matches(t, errorOf(next()), context.Canceled)
}

func TestWatchListsAgainAfterCompaction(t *testing.T) {
	c, keys := connect(t, Config{}), Prefix("{compacted}")
	options := WatchOptions{Cursor: must(pull(t, c.Watch(ctx, keys, WatchOptions{}))()).Cursor}
	eventually(t, "the history is dropped", func() bool {
		fill(c, keys.Start, 2, 200<<10)
		for changes, err := range c.Watch(ctx, keys, options) {
			if err != nil || len(changes.Events) > 0 {
				return errors.Is(err, ErrCompacted)
			}
		}
		return false
	})
	options.InitialState = true
	for next := pull(t, c.Watch(ctx, keys, options)); ; {
		if changes := must(next()); changes.Reset || len(changes.Events) > 0 {
			equal(t, changes.Reset, true)
			break
		}
	}
}

func TestWatchCountIsLimitedBelowThatOfAConnection(t *testing.T) {
	c := connect(t, Config{})
	c.watches.Store(maxWatches - 1)
	must(pull(t, c.Watch(ctx, Key("k"), WatchOptions{}))())
	matches(t, errorOf(pull(t, c.Watch(ctx, Key("k"), WatchOptions{}))()), ErrQuotaExceeded)
}

func TestLeaseIsRenewedUntilItIsRevoked(t *testing.T) {
	c := connect(t, Config{})
	kept, abandoned := must(c.Grant(ctx, "kept", 3*time.Second)), must(c.Grant(ctx, "left", 4*time.Second))
	must(kept.Put(ctx, "kept", []byte("x")))
	must(abandoned.Put(ctx, "left", []byte("x")))
	abandoned.Abandon()
	eventually(t, "the longer lease runs out", func() bool { return text(c, "left") == "" })
	check(kept.Err())
	equal(t, must(c.Get(ctx, "kept")).IsLeased, true)
	check(kept.Revoke(ctx))
	equal(t, text(c, "kept"), "")
	matches(t, errorOf(c.TimeToLive(ctx, kept.ID())), ErrLeaseNotFound)
}

func TestLockHasOneHolder(t *testing.T) {
	c := connect(t, Config{})
	first := must(c.Lock(ctx, "lock", LockOptions{}))
	matches(t, errorOf(c.TryLock(ctx, "lock", LockOptions{})), ErrLockHeld)
	matches(t, errorOf(c.Lock(within(t, 3*time.Second), "lock", LockOptions{TTL: time.Hour})),
		ErrLockHeld, context.DeadlineExceeded)
	eventually(t, "only the holder has a lease", func() bool { return operate("leases") == "1" })
	check(first.Unlock(ctx))
	parallel(8, func(int) {
		lock := must(c.Lock(ctx, "lock", LockOptions{}))
		equal(t, lock.Token() > first.Token(), true)
		must(c.Put(ctx, "tally", fmt.Append(nil, text(c, "tally"), "|")))
		check(lock.Unlock(ctx))
	})
	equal(t, text(c, "tally"), "||||||||")
	matches(t, errorOf(c.Lock(ctx, "tally", LockOptions{})), ErrNotALock)
}

func TestLockIsLostWithItsKey(t *testing.T) {
	c := connect(t, Config{})
	lock := must(c.Lock(ctx, "broken", LockOptions{TTL: 3 * time.Second}))
	must(c.Delete(ctx, "broken"))
	matches(t, c.Transact(ctx, func(tx *Tx) error {
		tx.Require(lock.Fence())
		tx.Put("fenced", nil)
		return nil
	}), ErrConditionFailed)
	eventually(t, "the holder notices", func() bool { return lock.Context().Err() != nil })
	matches(t, lock.Err(), ErrLeaseLost)
}

func TestLockIsLostBeforeAnotherHolderGetsIt(t *testing.T) {
	c, net := connectFaulty(t)
	lock := must(c.Lock(ctx, "cut", LockOptions{TTL: 2 * time.Second}))
	net.losesResponses.Store(true)
	next := must(connect(t, Config{}).Lock(within(t, 30*time.Second), "cut", LockOptions{}))
	matches(t, context.Cause(lock.Context()), ErrLeaseLost)
	check(next.Unlock(ctx))
}

func TestLockOfAnElectionIsObserved(t *testing.T) {
	c := connect(t, Config{})
	next := pull(t, c.Observe(ctx, "chief"))
	equal(t, must(next()), Leader{})
	leader := must(c.Campaign(ctx, "chief", "a", 0))
	standby := background(func() error { return must(c.Campaign(ctx, "chief", "b", 0)).Resign(ctx) })
	check(leader.Proclaim(ctx, "a:80"))
	check(leader.Resign(ctx))
	check(<-standby)
	for _, want := range []Leader{{"a", leader.Token()}, {"a:80", leader.Token()}, {}} {
		equal(t, must(next()), want)
	}
	equal(t, must(next()).Value, "b")
	matches(t, leader.Proclaim(ctx, "late"), ErrLeaseLost)
}
