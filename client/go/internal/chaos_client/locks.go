package main

import (
	"context"
	"encoding/hex"
	"errors"
	"sync"

	"flotilla"
)

var locks sync.Map // by holder

func (q *question) holder() string { return q.Value.field("holder").text() }

func held(lock any, found bool) *flotilla.Lock {
	if !found {
		check(refusal("NO_SUCH_HOLDER"))
	}
	return lock.(*flotilla.Lock)
}

func acquire(q *question) object {
	ctx, take := q.ctx, q.client.TryLock
	if wait := q.Value.field("wait_ms").duration(); wait > 0 {
		waiting, cancel := context.WithTimeout(context.Background(), wait)
		defer cancel()
		ctx, take = waiting, q.client.Lock
	}
	options := flotilla.LockOptions{TTL: q.Value.field("ttl_ms").duration(), Value: []byte(q.holder())}
	lock, err := take(ctx, q.Key.text(), options)
	if errors.Is(err, flotilla.ErrLockHeld) {
		return ok(nil)
	}
	locks.Store(q.holder(), must(lock, err))
	return ok(lock.Token())
}

func isHeld(q *question) object { return ok(held(locks.Load(q.holder())).Err() == nil) }

func fencedWrite(q *question) object {
	// A former holder has only its token left.
	fence := flotilla.CreatedVersion(q.Key.text(), as[uint64](q.Value.field("token")))
	if lock, found := locks.Load(q.holder()); found {
		fence = held(lock, found).Fence()
	}
	put := flotilla.OpPut(q.Value.field("key").text(), q.Value.field("value").bytes())
	results := commit(q, flotilla.Txn{If: []flotilla.Condition{fence}, Then: []flotilla.Op{put}})
	return okAt(nil, results[0].Version)
}

func release(q *question) object {
	if err := held(locks.LoadAndDelete(q.holder())).Unlock(q.ctx); err != nil {
		// Whatever became of the request, the renewals have stopped.
		return failed(errors.Join(err, flotilla.ErrMaybeApplied))
	}
	return ok(nil)
}

func abandon(q *question) object {
	held(locks.LoadAndDelete(q.holder())).Abandon()
	return ok(nil)
}

func isLeaseAlive(q *question) object {
	_, err := q.client.TimeToLive(q.ctx, must(hex.DecodeString(q.Value.field("lease").text())))
	if !errors.Is(err, flotilla.ErrLeaseNotFound) {
		check(err)
	}
	return ok(err == nil)
}
