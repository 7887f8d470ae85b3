//go:build cluster

package flotilla

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestKeysAreReadAndWritten(t *testing.T) {
	c, key := connect(t, Config{}), "binary\x00\xff"
	matches(t, errorOf(c.Get(ctx, key)), ErrNotFound)
	first := must(c.CompareAndSwap(ctx, Absent(key), []byte("1")))
	equal(t, must(c.Get(ctx, key)), Entry{Key: key, Value: []byte("1"), Version: first, CreatedVersion: first})
	must(c.Append(ctx, key, []byte("0")))
	equal(t, must(c.Increment(ctx, key, -3)), 7)
	matches(t, errorOf(c.CompareAndSwap(ctx, Version(key, Equal, first), nil)), ErrConditionFailed)
	matches(t, c.CompareAndDelete(ctx, Number(key, Less, 7)), ErrConditionFailed)
	check(c.CompareAndDelete(ctx, Value(key, Equal, []byte("7"))))
	equal(t, must(c.Delete(ctx, key)), false)
	must(c.Put(ctx, key, []byte("text"), TTL(time.Hour)))
	matches(t, errorOf(c.Increment(ctx, key, 1)), ErrNotANumber)
	equal(t, time.Until(must(c.Get(ctx, key)).Expires).Round(time.Minute), time.Hour)
	lag := time.Hour
	eventually(t, "a replica has the key", func() bool { return errorOf(c.Get(ctx, key, Stale(&lag))) == nil })
	equal(t, lag < time.Minute, true)
	equal(t, must(c.Expire(ctx, key, time.Microsecond)), true)
	eventually(t, "the key expires", func() bool { return text(c, key) == "" })
}

func TestKeysRefuseBadInput(t *testing.T) {
	c := connect(t, Config{})
	for _, err := range []error{
		errorOf(c.Put(ctx, "", nil)),
		errorOf(c.Put(ctx, strings.Repeat("k", 5000), nil)),
		errorOf(c.Put(ctx, "k", make([]byte, 3<<20))),
		errorOf(c.Put(ctx, "k", make([]byte, 17<<20))),
		errorOf(c.Batch(ctx, OpPut("k", nil, TTL(-1)))),
		errorOf(c.Batch(ctx, Op{})),
		errorOf(c.CompareAndSwap(ctx, Condition{}, nil)),
		errorOf(c.DeleteRange(ctx, Prefix(""))),
		errorOf(c.Grant(ctx, "k", 10)),
		errorOf(c.Lock(ctx, "", LockOptions{})),
		errorOf(c.GetMany(ctx, []string{"k"}, Snapshot(), Stale(nil))),
		errorOf(pull(t, c.Scan(ctx, Range{"b", "a"}))()),
		errorOf(pull(t, c.Watch(ctx, Key("k"), WatchOptions{Cursor: []byte("?")}))()),
	} {
		matches(t, err, ErrInvalidRequest)
	}
}

func TestKeysGoStraightToTheirLeaders(t *testing.T) {
	c := connect(t, Config{})
	eventually(t, "no write is forwarded", func() bool {
		before := metric("flotilla_router_writes_forwarded_total")
		fill(c, "routed/", 100, 1)
		return metric("flotilla_router_writes_forwarded_total") == before
	})
}

func TestKeysOfARangeSpanPagesAndShards(t *testing.T) {
	c, all := connect(t, Config{}), Prefix("range/")
	keys := fill(c, all.Start, 5000, 1) // more callers than one session has room for
	equal(t, len(must(c.GetMany(ctx, append(keys, "absent")))), len(keys))
	equal(t, len(must(c.GetMany(ctx, keys[:50], Snapshot()))), 50)
	for _, kind := range []ReadOption{KeysOnly(), Snapshot()} {
		equal(t, keysOf(c.Scan(ctx, all, kind)), keys)
		equal(t, keysOf(c.Scan(ctx, all, kind, Limit(1500))), keys[:1500])
		equal(t, keysOf(c.Scan(ctx, all, kind, Limit(2), Reverse())), []string{keys[4999], keys[4998]})
		equal(t, keysOf(c.Scan(ctx, Prefix("absent"), kind)), nil)
	}
	var seen []string
	for entry, err := range c.Scan(ctx, all, Snapshot()) {
		if seen = append(seen, must(entry, err).Key); len(seen) == 1 {
			equal(t, must(c.DeleteRange(ctx, all)), len(keys))
		}
	}
	equal(t, seen, keys)
	eventually(t, "all snapshots are closed", func() bool { return metric("flotilla_snapshot_read_views") == 0 })
}

func TestKeysBeyondOneAnswerAreReadInParts(t *testing.T) {
	c := connect(t, Config{})
	keys := fill(c, "file/", 8, 1<<20)
	equal(t, len(must(c.GetMany(ctx, keys))), len(keys))
	matches(t, errorOf(c.GetMany(ctx, []string{keys[0], ""})), ErrInvalidRequest)
	matches(t, errorOf(c.GetMany(ctx, slices.Repeat(keys[:1], 5))), ErrInvalidRequest) // a slot stays whole
}

func TestKeysOfAPageEndWithTheContext(t *testing.T) {
	c := connect(t, Config{})
	fill(c, "page/", 2, 0)
	for _, kind := range []ReadOption{KeysOnly(), Snapshot()} {
		scanning, cancel := context.WithCancel(ctx)
		next := pull(t, c.Scan(scanning, Prefix("page/"), kind))
		must(next())
		cancel()
		matches(t, errorOf(next()), context.Canceled)
	}
}

func TestKeysOfASnapshotAreKeptWhileTheLoopIsBusy(t *testing.T) {
	defer func(usual time.Duration) { snapshotKeepAlive = usual }(snapshotKeepAlive)
	snapshotKeepAlive = 50 * time.Millisecond
	c := connect(t, Config{})
	keys := fill(c, "busy/", 3, 600<<10)
	next := pull(t, c.Scan(ctx, Prefix("busy/"), Snapshot()))
	must(next())
	must(c.Delete(ctx, keys[2]))
	const pages = `flotilla_request_seconds_count{op="snapshot_scan`
	before := metric(pages)
	eventually(t, "the snapshot is used", func() bool { return metric(pages) > before+1 })
	equal(t, []string{must(next()).Key, must(next()).Key}, keys[1:])
}

func TestTxnResultsBehindAStuckWriteBlockNoOthers(t *testing.T) {
	c := connect(t, Config{})
	key, r := fill(c, "{large}", 1, 1<<20)[0], c.retrier(ctx)
	equal(t, c.sessions.join(&r, new(call), key), nil) // like a write to a shard that is down
	for i := range int64(12) {
		results, err := c.Batch(within(t, 10*time.Second), OpIncrement("{large}reads", 1), OpGet(key))
		if err != nil {
			t.Fatal(err)
		}
		equal(t, results[0].Number, i+1)
	}
}

func TestTxnReturnsTheResultsOfItsBranch(t *testing.T) {
	c := connect(t, Config{})
	sale := Txn{If: []Condition{Exists("stock"), Number("stock", GreaterOrEqual, 3)},
		Then: []Op{OpIncrement("stock", -3)}, Else: []Op{OpGet("stock")}}
	equal(t, must(c.Batch(ctx, OpPut("stock", []byte("5")), OpExpire("absent", time.Hour)))[1].NotFound, true)
	equal(t, must(c.Txn(ctx, sale)).Results[0].Number, 2)
	refused := must(c.Txn(ctx, sale))
	equal(t, refused.Succeeded, false)
	equal(t, string(refused.Results[0].Value), "2")
}

func TestTxnFunctionsAreSerializable(t *testing.T) {
	clients := []*Client{connect(t, Config{}), connect(t, Config{})}
	parallel(24, func(i int) {
		check(clients[i%2].Transact(ctx, func(tx *Tx) error {
			if seats := must(tx.Scan(Prefix("seat/"))); len(seats) < 5 {
				tx.Put(fmt.Sprint("seat/", i), nil)
			}
			return nil
		}))
		check(clients[i%2].Transact(ctx, func(tx *Tx) error {
			entry, _ := tx.Get("guests")
			guests, _ := strconv.Atoi(string(entry.Value))
			tx.Put("guests", fmt.Append(nil, guests+1))
			return nil
		}))
	})
	equal(t, len(keysOf(clients[0].Scan(ctx, Prefix("seat/")))), 5)
	equal(t, text(clients[0], "guests"), "24")
}

func TestTxnFunctionsSeeTheirOwnWrites(t *testing.T) {
	c := connect(t, Config{})
	keys, attempts := fill(c, "own/", 6, 0), 0
	check(c.Transact(ctx, func(tx *Tx) error {
		if attempts++; attempts > 1 {
			return errors.New("a write beyond the limit has caused a conflict")
		}
		tx.Delete(keys[0])
		tx.Append(keys[1], []byte("4"))
		tx.Increment(keys[1], 1)
		tx.Increment("own/", 7)
		equal(t, must(tx.Scan(Prefix("own/"), Limit(2))),
			[]Entry{{Key: "own/", Value: []byte("7")}, {Key: keys[1], Value: []byte("5")}})
		equal(t, must(tx.Scan(Prefix("own/"), Limit(1), Reverse()))[0].Key, keys[5])
		matches(t, errorOf(tx.Get(keys[0])), ErrNotFound)
		return errorOf(c.Delete(ctx, keys[3]))
	}))
	equal(t, keysOf(c.Scan(ctx, Prefix("own/"))), slices.Concat([]string{"own/"}, keys[1:3], keys[4:]))
	equal(t, text(c, keys[1]), "5")
}

func TestTxnFunctionsFailOnlyOnCurrentReads(t *testing.T) {
	c := connect(t, Config{})
	keys, attempts := fill(c, "pair/", 2, 0), 0
	err := c.Transact(ctx, func(tx *Tx) error {
		must(tx.GetMany(keys))
		if attempts++; attempts == 1 {
			must(c.Put(ctx, keys[0], nil))
		}
		tx.Put("unwritten", []byte("x"))
		return fmt.Errorf("attempt %d", attempts)
	})
	equal(t, err.Error(), "attempt 2")
	matches(t, c.Transact(ctx, func(tx *Tx) error {
		tx.Get("")
		tx.Put("unwritten", []byte("x"))
		return nil
	}), ErrInvalidRequest)
	equal(t, text(c, "unwritten"), "")
}

func TestTxnRequirementsFailOnlyOnCurrentReads(t *testing.T) {
	c := connect(t, Config{})
	must(c.Batch(ctx, OpPut("head", []byte("first")), OpPut("first", nil)))
	equal(t, c.Transact(ctx, func(tx *Tx) error {
		head := string(must(tx.Get("head")).Value)
		if head == "first" {
			must(c.Batch(ctx, OpPut("head", []byte("second")), OpPut("second", nil), OpDelete("first")))
		}
		tx.Require(Exists(head)) // true at every moment
		tx.Append(head, []byte("x"))
		return nil
	}), nil)
	equal(t, text(c, "second"), "x")
}

func TestTxnFunctionsMayPanicAndCallTheClient(t *testing.T) {
	c, attempts := connect(t, Config{}), 0
	defer func() {
		equal(t, recover(), "in the second attempt")
		equal(t, text(c, "panic"), "nested")
		equal(t, len(c.turns[int(slotOf("panic"))%len(c.turns)]), 0)
	}()
	c.Transact(ctx, func(tx *Tx) error {
		tx.Get("panic")
		tx.Put("panic", nil)
		if attempts++; attempts == 2 {
			panic("in the second attempt")
		}
		return c.Transact(ctx, func(tx *Tx) error { tx.Put("panic", []byte("nested")); return nil })
	})
}

func TestTxnFunctionsHaveTheirOwnTimeout(t *testing.T) {
	c := connect(t, Config{Timeout: time.Nanosecond})
	equal(t, c.Transact(ctx, func(tx *Tx) error {
		tx.Put("patient", nil)
		return errorOf(tx.Scan(Prefix("patient")))
	}), nil)
}
