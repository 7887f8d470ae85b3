//go:build cluster

package flotilla

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"flotilla/internal/wire"
)

// unanswered starts a transaction that increments key, and returns once that has been applied
// without its client knowing.
func unanswered(ctx context.Context, t *testing.T, key string) (*Client, *network, <-chan error) {
	observer := connect(t, Config{})
	c, net := connectFaulty(t)
	net.losesResponses.Store(true)
	done := background(func() error {
		return c.Transact(ctx, func(tx *Tx) error {
			tx.Increment(key, 1)
			tx.Increment(key+" elsewhere", 1)
			return nil
		})
	})
	eventually(t, "the write is applied", func() bool { return text(observer, key) != "" })
	t.Cleanup(func() { equal(t, text(observer, key), "1") })
	return c, net, done
}

func TestFaultOfALostResponseIsRetriedOnce(t *testing.T) {
	_, net, done := unanswered(ctx, t, "lost")
	net.reset()
	check(<-done)
}

func TestFaultOfCancellationHasAnOutcome(t *testing.T) {
	cancelled, cancel := context.WithCancel(ctx)
	c, _, done := unanswered(cancelled, t, "cancelled")
	cancel()
	matches(t, <-done, context.Canceled, ErrMaybeApplied)
	matches(t, errorOf(c.Increment(cancelled, "cancelled", 1)), context.Canceled)
	matches(t, errorOf(c.Get(within(t, 50*time.Millisecond), "k")), context.DeadlineExceeded)
}

func TestFaultAfterAConflictIsNoConflict(t *testing.T) {
	observer := connect(t, Config{})
	c, net := connectFaulty(t)
	net.losesResponses.Store(true)
	cancelled, cancel := context.WithCancel(ctx)
	r := c.retrier(cancelled)
	r.last = decodeError(&wire.Error{Reason: wire.Reason_REASON_TXN_CONFLICT}) // of an earlier attempt
	q := must(Txn{Then: []Op{OpIncrement("contested", 1)}}.request())
	done := background(func() error { _, err := r.do(q); return err })
	eventually(t, "the write is applied", func() bool { return text(observer, "contested") != "" })
	cancel()
	err := <-done
	matches(t, err, context.Canceled, ErrMaybeApplied)
	equal(t, errors.Is(err, ErrTxnConflict), false)
}

func TestFaultOfCloseEndsEverything(t *testing.T) {
	c, _, done := unanswered(ctx, t, "closed")
	c.Close()
	matches(t, <-done, ErrClosed, ErrMaybeApplied)
	matches(t, errorOf(c.Put(ctx, "k", nil)), ErrClosed)

	c = connect(t, Config{})
	lock, next := must(c.Lock(ctx, "closing", LockOptions{})), pull(t, c.Observe(ctx, "closing"))
	must(next())
	observer := background(func() error { return errorOf(next()) })
	waiter := background(func() error { return errorOf(c.Lock(ctx, "closing", LockOptions{})) })
	eventually(t, "the waiter has a lease", func() bool { return operate("leases") == "2" })
	c.Close()
	matches(t, lock.Err(), ErrLeaseLost, ErrClosed)
	matches(t, <-observer, ErrClosed)
	matches(t, <-waiter, ErrClosed)
}

func TestFaultOfCloseFromTheProgramsFunctions(t *testing.T) {
	fill(connect(t, Config{}), "inside/", 2, 0)
	c := connect(t, Config{})
	matches(t, c.Transact(ctx, func(tx *Tx) error { tx.Put("k", nil); return c.Close() }), ErrClosed)
	c = connect(t, Config{})
	for range c.Scan(ctx, Prefix("inside/"), Snapshot()) {
		c.Close()
	}
	c = connect(t, Config{})
	for range c.Watch(ctx, Key("k"), WatchOptions{}) {
		c.Close()
	}
	client, closed := make(chan *Client, 1), make(chan error)
	client <- connect(t, Config{Dial: func(context.Context, string) (net.Conn, error) {
		closed <- (<-client).Close()
		return nil, net.ErrClosed
	}})
	check(<-closed)
}

func TestFaultDuringAScanLosesNoKey(t *testing.T) {
	c, net := connectFaulty(t)
	keys := fill(c, "long/", 600, 16<<10) // more than gRPC buffers
	for _, kind := range []ReadOption{Limit(600), Snapshot()} {
		var seen []string
		for entry, err := range c.Scan(ctx, Prefix("long/"), kind) {
			if seen = append(seen, must(entry, err).Key); len(seen) == 100 {
				net.reset()
			}
		}
		equal(t, seen, keys)
	}
}

func TestFaultWithinTheEventsOfOneWriteRepeatsNone(t *testing.T) {
	c, net := connectFaulty(t)
	keys := fill(c, "{parts}", 8, 900<<10)
	var appends []Op
	for _, key := range keys {
		appends = append(appends, OpAppend(key, []byte("x")))
	}
	next := pull(t, c.Watch(within(t, 30*time.Second), Prefix("{parts}"), WatchOptions{}))
	must(next())
	net.breaksAfter.Store(6 << 20) // within the second response
	must(c.Batch(ctx, appends...))
	var seen []string
	for _, event := range nextEvents(next).Events {
		seen = append(seen, event.Key)
	}
	equal(t, seen, keys)
}

func TestFaultOfUnreachableLeadersIsBridged(t *testing.T) {
	c := connect(t, Config{Dial: func(ctx context.Context, address string) (net.Conn, error) {
		if address != os.Getenv("FLOTILLA_ENDPOINTS") {
			return nil, errors.New("only the endpoint is reachable")
		}
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}})
	keys := fill(c, "bridged/", 100, 1)
	equal(t, keysOf(c.Scan(ctx, Prefix("bridged/"))), keys)
}

func TestFaultsOfNodesAndSplitsLoseAndRepeatNothing(t *testing.T) {
	c, _ := connectFaulty(t)
	var counts [16]atomic.Int64 // as the watch has reported them
	next := pull(t, c.Watch(ctx, Prefix("count/"), WatchOptions{Progress: 200 * time.Millisecond}))
	must(next())
	watcher := background(func() error {
		for {
			changes, err := next()
			if err != nil {
				return err
			}
			for _, event := range changes.Events {
				count := &counts[must(strconv.Atoi(event.Key[len("count/"):]))]
				equal(t, string(event.Value), fmt.Sprint(count.Add(1)))
			}
		}
	})
	lock := must(c.Lock(ctx, "survivor", LockOptions{}))
	writing, stop := context.WithCancel(t.Context())
	writers := background(func() error {
		parallel(len(counts), func(i int) {
			for want := int64(1); sleep(writing, 5*time.Millisecond); want++ {
				equal(t, must(c.Increment(ctx, fmt.Sprint("count/", i), 1)), want)
			}
		})
		return nil
	})
	// Node 1 is the client's only endpoint.
	for _, fault := range [][]any{{"split", "count/0"}, {"kill", 1}, {"start", 1}, {"pause", 2},
		{"resume", 2}, {"stop", 3}, {"start", 3}} {
		operate(fault...)
		for i := range counts {
			goal := counts[i].Load() + 3
			eventually(t, fmt.Sprint("writes go on after ", fault), func() bool { return counts[i].Load() >= goal })
		}
	}
	stop()
	check(<-writers)
	check(lock.Err())
	c.Close()
	matches(t, <-watcher, ErrClosed)
}

func TestFaultOfAllNodesAppliesNothing(t *testing.T) {
	c, _ := connectFaulty(t)
	operate("kill", 1, 2, 3)
	eventually(t, "the client notices", func() bool { return len(c.topology.Load().links) == 0 })
	matches(t, errorOf(c.Increment(within(t, 200*time.Millisecond), "outage", 1)),
		ErrUnreachable, context.DeadlineExceeded)
	operate("start", 1, 2, 3)
	equal(t, must(c.Increment(ctx, "outage", 1)), 1)
}

func TestOldClusterRefusesWritesUntilItIsUpgraded(t *testing.T) {
	c := connect(t, Config{})
	matches(t, errorOf(c.Get(ctx, "k")), ErrNotFound)
	matches(t, errorOf(c.Put(ctx, "k", nil)), ErrUnsupported)
	operate("cli", "cluster", "upgrade")
	eventually(t, "writes work", func() bool { return errorOf(c.Put(ctx, "k", nil)) == nil })
}

func TestRestoredClusterReplacesOneThatStillRuns(t *testing.T) {
	old, restored := os.Getenv("FLOTILLA_ENDPOINTS"), os.Getenv("EMPTY_CLUSTER")
	var isRestored atomic.Bool
	c := connect(t, Config{Endpoints: []string{old, restored},
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			if address == restored && !isRestored.Load() {
				return nil, errors.New("the node is not reachable yet")
			}
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}})
	must(c.Increment(ctx, "n", 1))
	backup := t.TempDir() + "/backup"
	operate("cli", "backup", "create", backup)
	operate("cli", "backup", "restore", backup, "--endpoints", restored)
	must(c.Increment(ctx, "n", 100))
	lock := must(c.Lock(ctx, "lock", LockOptions{TTL: time.Hour}))
	next := pull(t, c.Observe(within(t, 20*time.Second), "n"))
	equal(t, must(next()).Value, "101")

	isRestored.Store(true)
	eventually(t, "the client moves", func() bool { return text(c, "n") == "1" })
	matches(t, lock.Err(), ErrLeaseLost, ErrLeaseNotFound)
	equal(t, must(next()).Value, "1")
	equal(t, must(c.Increment(ctx, "n", 1)), 2)
	equal(t, must(next()).Value, "2")
}

func TestSmallMessagesFailOnlyTheRequestThatIsTooLarge(t *testing.T) {
	c, large := connect(t, Config{}), make([]byte, 4<<20)
	parallel(50, func(i int) {
		if i == 25 {
			matches(t, errorOf(c.Put(ctx, "beside", large)), ErrInvalidRequest)
		}
		must(c.Increment(ctx, "beside", 1))
	})
	equal(t, text(c, "beside"), "50")
	matches(t, errorOf(pull(t, c.Scan(ctx, Range{Start: string(large)}))()), ErrInvalidRequest)
}

func TestSmallMessagesDoNotStallAWatch(t *testing.T) {
	c := connect(t, Config{})
	var appends []Op
	for _, key := range fill(c, "{large}", 8, 500_000) {
		appends = append(appends, OpAppend(key, []byte("x")))
	}
	next := pull(t, c.Watch(within(t, 30*time.Second), Prefix("{large}"), WatchOptions{}))
	batch := must(next())
	must(c.Batch(ctx, appends...))
	for len(batch.Events) == 0 {
		batch = must(next())
	}
	equal(t, len(batch.Events), len(appends))
}
